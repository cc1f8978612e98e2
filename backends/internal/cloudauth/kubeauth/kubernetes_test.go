package kubeauth

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/authtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

func token(t *testing.T, c Cluster) string {
	t.Helper()
	r, err := authtest.Signed(t, c.Login, false)
	if err != nil {
		t.Fatal(err)
	}
	return r.Header.Get("Authorization")
}

func TestPodAccount(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "fd00::1")
	t.Setenv("KUBERNETES_SERVICE_PORT", "443")
	defer func(was string) { podAccount = was }(podAccount)
	podAccount = t.TempDir() + "/"
	if _, err := Kubernetes(&backends.URL{}); err == nil || !strings.Contains(err.Error(), "automountServiceAccountToken") {
		t.Errorf("without an account: %v", err)
	}
	authtest.Put(t, podAccount+"ca.crt", "")
	c, err := Kubernetes(&backends.URL{})
	if err != nil || c.Server != "https://"+net.JoinHostPort("fd00::1", "443") {
		t.Fatalf("%+v, %v", c, err)
	}

	synctest.Test(t, func(t *testing.T) {
		for _, text := range []string{"first\n", "second"} { // Kubernetes rotates the token hourly
			authtest.Put(t, podAccount+"token", text)
			if got := authtest.SendNow(t, c.Login); got != "Bearer "+strings.TrimSpace(text) {
				t.Errorf("with the token %q: %q", text, got)
			}
			time.Sleep(5 * time.Minute)
		}
	})

	for kubeconfig, warns := range map[string]bool{"": false, "/other": true} {
		t.Setenv("KUBECONFIG", kubeconfig)
		c, err = Kubernetes(&backends.URL{})
		if err != nil || c.From != "the pod's service account" || strings.Contains(c.Warning, "?context=") != warns {
			t.Errorf("with KUBECONFIG=%s: %+v, %v", kubeconfig, c, err)
		}
	}

	t.Setenv("KUBECONFIG", authtest.File(t, oneContext("{server: other}", "{}")))
	c, err = Kubernetes(&backends.URL{Query: map[string][]string{"context": {"it"}}})
	if err != nil || c.Server != "https://other" || c.Warning != "" {
		t.Errorf("with a context: %+v, %v", c, err)
	}
}

func oneContext(cluster, user string) string {
	return `{current-context: it, contexts: [{name: it, context: {cluster: it, user: it}}],
  clusters: [{name: it, cluster: ` + cluster + `}], users: [{name: it, user: ` + user + `}]}`
}

func TestKubeconfig(t *testing.T) {
	dir := t.TempDir()
	plugin := authtest.Put(t, filepath.Join(dir, "plugin"), `#!/bin/sh
case $KUBERNETES_EXEC_INFO in *client.authentication.k8s.io/v1*) ;; *) exit 1 ;; esac
echo x >>"$COUNT"
echo '{"status": {"token": "'"$1"'", "expirationTimestamp": "2099-01-01T00:00:00Z"}}'
`)
	count := filepath.Join(dir, "count")
	config := func(user string) string {
		return authtest.Put(t, filepath.Join(dir, "config"), `apiVersion: v1
kind: Config
current-context: b
contexts:
- {name: a, context: {cluster: none, user: none}}
- {name: b, context: {cluster: one, namespace: x, user: me}}
clusters:
- name: one
  cluster:
    server: https://kube.example:6443/
users:
- name: me
  user: `+user+"\n")
	}
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for user, want := range map[string]string{
		`{token: secret}`: "Bearer secret",
		fmt.Sprintf("{exec: {apiVersion: client.authentication.k8s.io/v1, command: %s, args: [made], env: [{name: COUNT, value: %s}]}}", plugin, count): "Bearer made",
	} {
		t.Setenv("KUBECONFIG", config(user))
		c, err := Kubernetes(&backends.URL{})
		if err != nil || c.Server != "https://kube.example:6443" {
			t.Fatalf("%s: %+v, %v", user, c, err)
		}
		for range 2 {
			if got := token(t, c); got != want {
				t.Errorf("%s: %q", user, got)
			}
		}
	}
	if text, _ := os.ReadFile(count); string(text) != "x\n" {
		t.Errorf("the plugin wrote %q, want one line from a single run", text)
	}
	for file, want := range map[string]string{
		filepath.Join(dir, "none"):                                  "no such file or directory; set KUBECONFIG",
		authtest.Put(t, filepath.Join(dir, "empty"), "{}"):          "has no server",
		authtest.Put(t, filepath.Join(dir, "wrong"), "contexts: 7"): "cannot unmarshal",
	} {
		t.Setenv("KUBECONFIG", file)
		if _, err := Kubernetes(&backends.URL{}); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// As in kubectl, the first file that defines something wins, and a path is relative to its file.
func TestSeveralKubeconfigs(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	authtest.Put(t, b+"/token", "secret")
	authtest.Put(t, a+"/config", "{current-context: c, clusters: [{name: one, cluster: {server: 'https://first'}}]}")
	authtest.Put(t, b+"/config", `{current-context: other, contexts: [{name: c, context: {cluster: one, user: me}}],
  clusters: [{name: one, cluster: {server: 'https://second'}}], users: [{name: me, user: {tokenFile: token}}]}`)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBECONFIG", ":/none:"+a+"/config:"+b+"/config")
	if c, err := Kubernetes(&backends.URL{}); err != nil || c.Server != "https://first" || token(t, c) != "Bearer secret" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestKubeconfigUsers(t *testing.T) {
	const cluster = "{server: there, extensions: [{name: client.authentication.k8s.io/exec, extension: {a: b}}]}"
	const showInfo = "command: sh, args: [-c, 'echo $KUBERNETES_EXEC_INFO >&2; false']"

	for user, want := range map[string]string{
		"{exec: {command: 'false'}}":                                    "plugin false failed: exit status 1",
		"{exec: {command: 'true'}}":                                     "the output contains no token or certificate; test the plugin by running it manually",
		"{exec: {command: no-such, installHint: get it}}":               "not found.*; get it",
		"{exec: {provideClusterInfo: true, " + showInfo + "}}":          `"config":{"a":"b"}.*"server":"https://there"`,
		"{client-certificate: /none, client-key: /none}":                "open /none",
		"{auth-provider: {name: gcp}}":                                  "auth-provider gcp.*exec plugin",
		"{username: u, password: p}":                                    "Basic dTpw",
		"{as: u, as-uid: i, as-groups: [g], as-user-extra: {a/b: [c]}}": `Extra-A%2fb:.c.*Group:.g.*Uid:.i.*User:.u`,
	} {
		t.Setenv("KUBECONFIG", authtest.File(t, oneContext(cluster, user)))
		c, err := Kubernetes(&backends.URL{})
		if err != nil {
			t.Fatal(err)
		}

		authtest.Signs(t, c.Login, want)
	}
}

func TestReplacedKubeconfig(t *testing.T) {
	for server, want := range map[string]string{"same": "Bearer new", "another": "Bearer old"} {
		config := authtest.File(t, oneContext("{server: same}", "{token: old}"))
		t.Setenv("KUBECONFIG", config)
		c, err := Kubernetes(&backends.URL{})
		if err != nil {
			t.Fatal(err)
		}
		authtest.Signs(t, c.Login, "Bearer old")

		authtest.Put(t, config, oneContext("{server: "+server+"}", "{token: new}"))
		if err := c.Login.Refresh(t.Context(), authtest.ServerTime); err != nil {
			t.Fatal(err)
		}
		authtest.Signs(t, c.Login, want)
	}
}
