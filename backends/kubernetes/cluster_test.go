package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func testLongList(t *testing.T) {
	const n = 260
	s := fresh(t)()
	testutil.Check(t, parallel.Each(n, func(i int) error {
		_, _, err := s.Swap(t.Context(), fmt.Sprint("s/k/", i), "", nil)
		return err
	}))

	if names, err := s.List(t.Context(), "s/k/"); err != nil || len(names) != n {
		t.Errorf("List has %d names, %v", len(names), err)
	}
	if found := fmt.Sprint(s.(backends.Doctor).Doctor(t.Context())); !strings.Contains(found, "namespace: 260") {
		t.Errorf("doctor found %s", found)
	}
}

func testMissingNamespace(t *testing.T) {
	const remedy = "kubectl create namespace mistyped"
	s := driver.OpenWith(t, "kubernetes://mistyped", backends.Options{ReadOnly: true, Timeout: time.Hour})
	backendtest.Findings(t, s, "^failed write: .*"+remedy)

	_, err := s.List(t.Context(), "k/")
	backendtest.Fails(t, err, backendtest.Permanent, remedy)

	_, _, err = s.Load(t.Context(), "k/k")
	backendtest.Fails(t, err, backendtest.Permanent, remedy)
}

func testQuota(t *testing.T, server *testserver.Kubernetes) {
	const resource = "count/leases.coordination.k8s.io"
	s := fresh(t)().(*Store)
	held := backendtest.Acquire(t, s, "k")

	// The test server runs no quota controller, so the test writes the quota's status.
	quotas := server.URL() + "/api/v1/namespaces/" + s.namespace + "/resourcequotas"
	hard := object{resource: "1000"}
	quota := object{"metadata": object{"name": "few"}, "spec": object{"hard": hard}}
	_, err := s.Ask(t.Context(), "POST", quotas, nil, quota, new(any))
	testutil.Check(t, err)

	use := func(n string, finding string) {
		quota["status"] = object{"hard": hard, "used": object{resource: n}}
		_, err := s.Ask(t.Context(), "PUT", quotas+"/few/status", nil, quota, new(any))
		testutil.Check(t, err)

		backendtest.Await(t, finding, func() bool { return strings.Contains(s.Doctor(t.Context())[0].Cause, finding) })
	}

	use("1000", "exceeded quota")
	backendtest.Refuses(t, s, backendtest.Temporary, "exceeded quota.*lockrun prune")
	backendtest.Renew(t, held)

	use("900", "can be acquired")
	backendtest.Findings(t, s, "^advice quota: 900 of the 1000 .*lockrun prune$")
}

func testLogins(t *testing.T, server *testserver.Kubernetes) {
	dir := t.TempDir()
	open := func(t *testing.T, cluster, user string) *Store {
		text := `{current-context: it, contexts: [{name: it, context: {cluster: it, user: it}}],
  clusters: [{name: it, cluster: {` + cluster + `}}], users: [{name: it, user: {` + user + `}}]}`
		testutil.Check(t, os.WriteFile(filepath.Join(dir, "config"), []byte(text), 0o600))
		useKubeconfig(t, filepath.Join(dir, "config"))

		return driver.Open(t, "kubernetes://kube-public")
	}
	plugin := func(t *testing.T, script string) string {
		testutil.Check(t, os.WriteFile(filepath.Join(dir, "plugin"), []byte("#!/bin/sh\n"+script), 0o700))
		return "exec: {command: ./plugin}"
	}
	address := "server: '" + server.URL() + "', "
	trusted := address + "certificate-authority: " + server.Certs.File

	t.Run("a revoked token is fetched again", func(t *testing.T) {
		user := plugin(t, `token=admin; mkdir "$0.ran" && token=revoked; echo '{"status":{"token":"'$token'"}}'`)
		testutil.Check(t, backendtest.Try(t.Context(), open(t, trusted, user), "k"))
	})

	t.Run("a plugin's certificate", func(t *testing.T) {
		cert, _ := os.ReadFile(server.Certs.File)
		key, _ := os.ReadFile(server.Certs.KeyFile)
		user := plugin(t, fmt.Sprintf(`printf %%s '{"status":{"clientCertificateData":%q,"clientKeyData":%q}}'`, cert, key))

		backendtest.Refuses(t, open(t, trusted, user), backendtest.Permanent, `User "client" cannot`)
	})

	t.Run("settings", func(t *testing.T) {
		const admin = "token: admin"
		proxy := "server: 'http://cluster.invalid', proxy-url: 'http://" + backendtest.AnsweringHTTP(t, 403, "proxied") + "'"

		backendtest.Refuses(t, open(t, trusted, admin+", as: guest"), backendtest.Permanent, `User "guest" cannot`)
		backendtest.Refuses(t, open(t, trusted+", tls-server-name: other", admin), backendtest.Permanent, "not other")
		backendtest.Refuses(t, open(t, proxy, admin), backendtest.Permanent, "proxied")
		backendtest.Findings(t, open(t, address+"insecure-skip-tls-verify: true", admin), "^advice tls: .*not verified")
	})

	t.Run("scope", func(t *testing.T) {
		scope, err := open(t, trusted, "").Scope(t.Context())
		if err != nil || !strings.Contains(scope, "kube-public of the cluster at "+server.URL()+" with the CA ") {
			t.Errorf("Scope = %s, %v", scope, err)
		}
	})
}
