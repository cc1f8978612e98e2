package cloudauth

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func token(t *testing.T, c Cluster) string {
	t.Helper()
	r, err := http.NewRequest("GET", c.Server, nil)
	if err == nil {
		err = c.Sign(r, nil, serverTime)
	}
	if err != nil {
		t.Fatal(err)
	}
	return r.Header.Get("Authorization")
}

func put(t *testing.T, file, text string) string {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestPodAccount(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "fd00::1")
	t.Setenv("KUBERNETES_SERVICE_PORT", "443")
	defer func(was string) { podAccount = was }(podAccount)
	podAccount = t.TempDir() + "/"
	if _, err := Kubernetes(); err == nil || !strings.Contains(err.Error(), "automountServiceAccountToken") {
		t.Errorf("without an account: %v", err)
	}
	put(t, podAccount+"ca.crt", "")
	c, err := Kubernetes()
	if err != nil || c.Server != "https://"+net.JoinHostPort("fd00::1", "443") {
		t.Fatalf("%+v, %v", c, err)
	}
	for _, text := range []string{"first\n", "second"} { // Kubernetes replaces it every hour
		put(t, podAccount+"token", text)
		if got := token(t, c); got != "Bearer "+strings.TrimSpace(text) {
			t.Errorf("with the token %q: %q", text, got)
		}
	}
}

func TestKubeconfig(t *testing.T) {
	dir := t.TempDir()
	plugin := put(t, filepath.Join(dir, "plugin"), `#!/bin/sh
case $KUBERNETES_EXEC_INFO in *client.authentication.k8s.io/v1*) ;; *) exit 1 ;; esac
echo x >>"$COUNT"
echo '{"status": {"token": "'"$1"'", "expirationTimestamp": "2099-01-01T00:00:00Z"}}'
`)
	count := filepath.Join(dir, "count")
	config := func(user string) string {
		return put(t, filepath.Join(dir, "config"), `apiVersion: v1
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
		c, err := Kubernetes()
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
		t.Errorf("the program was not run once, but wrote %q", text)
	}
	for file, want := range map[string]string{
		filepath.Join(dir, "none"):                               "no such file or directory; this is not a pod, so set KUBECONFIG",
		put(t, filepath.Join(dir, "empty"), "{}"):                "has no server",
		put(t, filepath.Join(dir, "wrong"), "contexts: 7"):       "cannot unmarshal",
		config("{client-certificate: /none, client-key: /none}"): "open /none",
	} {
		t.Setenv("KUBECONFIG", file)
		if _, err := Kubernetes(); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// As in kubectl, the first file that defines something wins, and a path is relative to its file.
func TestSeveralKubeconfigs(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	put(t, b+"/token", "secret")
	put(t, a+"/config", "{current-context: c, clusters: [{name: one, cluster: {server: 'https://first'}}]}")
	put(t, b+"/config", `{current-context: other, contexts: [{name: c, context: {cluster: one, user: me}}],
  clusters: [{name: one, cluster: {server: 'https://second'}}], users: [{name: me, user: {tokenFile: token}}]}`)
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	t.Setenv("KUBECONFIG", ":/none:"+a+"/config:"+b+"/config")
	if c, err := Kubernetes(); err != nil || c.Server != "https://first" || token(t, c) != "Bearer secret" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestCredentialPluginFails(t *testing.T) {
	for command, want := range map[string]string{"false": "plugin false failed: exit status 1", "true": "it printed no token; run it by hand"} {
		var l kubeLogin
		l.Exec.Command = command
		if _, _, err := l.run(t.Context(), serverTime); !backends.IsPermanent(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", command, err)
		}
	}
}
