package kubernetes

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/internal/responsetest"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/snapshottest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// testNetwork disables TLS so that the proxy can recognise individual requests.
func testNetwork(t *testing.T, server *testserver.Kubernetes) {
	u, err := url.Parse(server.URL())
	if err != nil {
		t.Fatal(err)
	}
	through := httputil.NewSingleHostReverseProxy(u)
	through.Transport = &http.Transport{TLSClientConfig: driver.Open(t, "kubernetes://default").TLS}
	plain := httptest.NewServer(through)
	defer plain.Close()
	p := testserver.StartProxy(t, plain.Listener.Addr().String())
	useKubeconfig(t, server.Config("http://"+p.Addr(), testserver.AdminUser))
	backendtest.RunNetwork(t, p, "renewTime", fresh)
}

// The example Role grants enough permissions, and kubectl shows a key's holder.
func testRole(t *testing.T, server *testserver.Kubernetes) {
	server.Kubectl("apply", "-f", "../../examples/kubernetes/role.yaml", "-f", "../../examples/kubernetes/cronjob.yaml")
	server.AwaitPermissions("system:serviceaccount:default:order-reconcile")
	useKubeconfig(t, server.Config(server.URL(), server.Account("order-reconcile")))
	s := driver.Open(t, "kubernetes://default")
	l := backendtest.Acquire(t, s, "k.1")
	backendtest.Findings(t, s, `^$`)
	if shown := strings.Fields(server.Kubectl("get", "leases", "-l", "lockrun/folder=k", "--no-headers")); len(shown) != 3 || !strings.HasPrefix(shown[0], "lockrun.k-k-1.") || shown[1] != backendtest.Request("").Holder {
		t.Errorf("kubectl shows %q", shown)
	}
	backendtest.Release(t, l)
	if shown := strings.Fields(server.Kubectl("get", "leases", "-l", "lockrun/folder=k", "--no-headers")); len(shown) != 2 {
		t.Errorf("after the release, kubectl shows %q", shown)
	}
	snapshottest.Lifecycle(t, s, "k.1")
}

// The longest output that lockrun stores fits into one object, even if it is incompressible.
func testLargest(t *testing.T) {
	noise := make([]byte, 64<<10)
	_, _ = rand.Read(noise)
	text := strconv.Quote(string(noise))
	if is, _, err := driver.Open(t, "kubernetes://default").Swap(t.Context(), "o/k/1", "", []byte(text)); err != nil || string(is.Data) != text {
		t.Errorf("%d bytes came back as %d, %v", len(text), len(is.Data), err)
	}
}

// Each misconfiguration or fault is reported promptly, in one line with a remedy, and is never
// mistaken for a held lease.
func testFaults(t *testing.T, server *testserver.Kubernetes) {
	t.Run("role", func(t *testing.T) { testRole(t, server); testLargest(t) })
	server.Kubectl("create", "role", "reader", "--verb=get,list", "--resource=leases")
	server.Kubectl("create", "rolebinding", "reader", "--role=reader", "--user=reader")
	server.Kubectl("create", "rolebinding", "client", "--role=lockrun", "--user=client")
	server.AwaitPermissions("reader")
	server.AwaitPermissions("client")
	useKubeconfig(t, server.Config(server.URL(), fmt.Sprintf(`{"client-certificate": %q, "client-key": %q}`, server.Certs.File, server.Certs.KeyFile)))
	backendtest.Acquire(t, driver.Open(t, "kubernetes://default"), "k")

	renewed := testserver.NewCerts(t)
	useKubeconfig(t, server.Config(server.URL(), fmt.Sprintf(`{"client-certificate": %q, "client-key": %q}`, renewed.File, renewed.KeyFile)))
	s := driver.Open(t, "kubernetes://default")
	backendtest.Refuses(t, s, backendtest.Permanent, "anonymous.*"+renewed.File+".*get a new token or certificate")

	renewed.ReplaceWith(t, server.Certs)
	// Credentials are reloaded at most once a second.
	for ctx := backendtest.Within(t, time.Minute); s.Delete(ctx, "k/none") != nil; {
		if !retry.Sleep(ctx, 100*time.Millisecond) {
			t.Fatal("the new certificate is not used")
		}
	}

	stranger := server.Admin() + "-stranger"
	text, err := os.ReadFile(server.Admin())
	if err == nil {
		err = os.WriteFile(stranger, []byte(strings.ReplaceAll(string(text), server.Certs.File, testserver.NewCerts(t).File)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	at := func(config, namespace string) backends.Store {
		useKubeconfig(t, config)
		return driver.Open(t, "kubernetes://"+namespace)
	}
	backendtest.WrongAddresses(t, func(addr string) backends.Store {
		return at(server.Config("https://"+addr, testserver.AdminUser), "default")
	})
	backendtest.Refuses(t, at(server.Config("http://"+server.Addr(), testserver.AdminUser), "default"), backendtest.Permanent, "HTTP request to an HTTPS server; use TLS")
	backendtest.Refuses(t, at(stranger, "default"), backendtest.Permanent, "correct the server or certificate-authority field in .*-stranger")
	backendtest.Refuses(t, at(server.Config(server.URL(), `{"token": "old"}`), "default"), backendtest.Permanent, "get a new token")
	backendtest.Refuses(t, at(server.Admin(), "nowhere"), backendtest.Permanent, "kubectl create namespace nowhere")
	backendtest.Refuses(t, at(server.Config(server.URL(), `{"token": "nobody"}`), "other"), backendtest.Permanent, `cannot get resource "leases".*create role lockrun -n other`)
	useKubeconfig(t, server.Config(server.URL(), `{"token": "reader"}`))
	reader := driver.Open(t, "kubernetes://default")
	backendtest.Refuses(t, reader, backendtest.Permanent, `cannot create resource "leases"`)
	backendtest.Sees(t, reader, 2)
	backendtest.Findings(t, reader, `failed write: .*\nfailed rights: the account lacks permission to watch leases.*create role`)
	testServerFaults(t, server)
}

func testServerFaults(t *testing.T, server *testserver.Kubernetes) {
	useKubeconfig(t, server.Admin())
	s := driver.Open(t, "kubernetes://default")
	if _, err := s.ask(t.Context(), "POST", "", object{"metadata": object{"name": "lockrun.k.foreign"}}, new(any)); err != nil {
		t.Fatal(err)
	}
	backendtest.Foreign(t, s)
	reopen := driver.Opener(t, "kubernetes://default")
	backendtest.Frozen(t, reopen, server)
	backendtest.LosesData(t, reopen, server.RestartEmpty)

	full := object{"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": 1}
	if _, err := new(httpclient.HTTP).Ask(t.Context(), "POST", server.Etcd.URL()+"/v3/maintenance/alarm", nil, full, new(any)); err != nil {
		t.Fatal(err)
	}
	backendtest.Refuses(t, reopen(), backendtest.Temporary, "database space exceeded")
	backendtest.Fails(t, s.Fail(&httpclient.Answer{Status: 429}), backendtest.Temporary, "a longer --ttl")
}

func TestARefusedPodMentionsKubeconfig(t *testing.T) {
	for warning, pattern := range map[string]string{"": "Forbidden; create this Role and bind it to the account", "set": "ignored KUBECONFIG and used the pod's service account; add .context=NAME.*create this Role and bind it to the account"} {
		s := &Store{}
		s.cluster.Warning, s.Help = warning, s.help

		backendtest.Fails(t, s.Fail(&httpclient.Answer{Status: 403}), backendtest.Permanent, pattern)
	}
}

func TestKubeconfigCreatedAfterOpen(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	useKubeconfig(t, file)
	s := driver.Open(t, "kubernetes://a")
	backendtest.Refuses(t, s, backendtest.Permanent, "no such file")

	const config = `{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: "127.0.0.1:1"}}]}`
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	backendtest.Refuses(t, s, backendtest.Temporary, "connection refused")
}

func TestWrongURLs(t *testing.T) {
	useKubeconfig(t, "/none")
	backendtest.WrongURLs(t, Open, map[string]string{"kubernetes://a/b": "one namespace", "kubernetes://a?context=": "is empty"})

	backendtest.Refuses(t, driver.Open(t, "kubernetes://a"), backendtest.Permanent, "kubernetes://a: .*/none.*set KUBECONFIG")
}

func TestFalseSuccesses(t *testing.T) {
	responsetest.Run(t, func(addr string) backends.Store {
		file := filepath.Join(t.TempDir(), "config")
		config := `{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: "http://` + addr + `"}}]}`
		if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		useKubeconfig(t, file)

		s := driver.Open(t, "kubernetes://a")
		for _, check := range s.Doctor(t.Context()) {
			if check.OK && !strings.HasPrefix(check.Cause, "not checked") {
				t.Errorf("doctor reports %+v", check)
			}
		}
		return s
	}, nil)
}
