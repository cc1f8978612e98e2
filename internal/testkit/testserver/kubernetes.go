package testserver

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os/exec"
)

// Kubernetes is a real API server with its own etcd and no nodes.
type Kubernetes struct {
	*Process
	Certs *Certs // also the client certificate of the user "client"
	Etcd  *Etcd
}

// AdminUser is a kubeconfig user with all permissions.
const AdminUser = `{"token": "admin"}`

// StartKubernetes starts an API server. The given users have no permissions yet, and each user's
// token is its name.
func StartKubernetes(t TB, users ...string) *Kubernetes {
	t.Helper()
	Need(t, "kube-apiserver", "kubectl")
	k := &Kubernetes{prepare(t, "kube-apiserver"), NewCerts(t), StartEtcd(t)}
	all := "admin,admin,0,system:masters\n"
	for _, user := range users {
		all += fmt.Sprintf("%s,%s,%s\n", user, user, user)
	}
	tokens := k.write("tokens.csv", all)
	cert, key := k.Certs.File, k.Certs.KeyFile
	k.program = program{
		argv: []string{find("kube-apiserver"), "--etcd-servers", k.Etcd.URL(), "--bind-address", "127.0.0.1", "--secure-port", fmt.Sprint(k.port),
			"--tls-cert-file", cert, "--tls-private-key-file", key, "--client-ca-file", cert, "--token-auth-file", tokens, "--authorization-mode", "RBAC",
			"--service-account-issuer", "https://kubernetes", "--service-account-key-file", cert, "--service-account-signing-key-file", key,
			"--service-cluster-ip-range", "10.0.0.0/24", "--endpoint-reconciler-type", "none", "--advertise-address", "127.0.0.1"},
		ready: func() error {
			if err := listens(k.port); err != nil {
				return err // polling with kubectl would slow the server's start
			}
			_, err := k.kubectl("get", "--raw", "/readyz")
			if err == nil { // the default namespace is created asynchronously
				_, err = k.kubectl("get", "--raw", "/api/v1/namespaces/default")
			}
			return err
		},
	}
	run(k.Process)
	return k
}

// RestartEmpty restarts the API server with an empty etcd.
func (k *Kubernetes) RestartEmpty() {
	k.t.Helper()
	k.Kill()
	k.Etcd.RestartEmpty()
	k.Restart()
}

// URL returns the address of the API.
func (k *Kubernetes) URL() string { return "https://" + k.Addr() }

// Admin returns a kubeconfig file for AdminUser.
func (k *Kubernetes) Admin() (file string) { return k.Config(k.URL(), AdminUser) }

// Account returns a kubeconfig user for a service account in the default namespace.
func (k *Kubernetes) Account(name string) (user string) {
	k.t.Helper()
	var r struct{ Status json.RawMessage }
	out := k.Kubectl("create", "--raw", "/api/v1/namespaces/default/serviceaccounts/"+name+"/token", "-f", k.write("empty", "{}"))
	if err := json.Unmarshal([]byte(out), &r); err != nil {
		k.t.Fatalf("the token of %s is %s", name, out)
	}
	return string(r.Status) // its "token" field makes it a valid user entry
}

// AwaitPermissions waits until user has permission to read leases, because role bindings take effect
// asynchronously.
func (k *Kubernetes) AwaitPermissions(user string) {
	k.t.Helper()
	await(k.t, "the permissions of "+user, func() error { _, err := k.kubectl("get", "leases", "--as", user); return err })
}

// Config writes a kubeconfig file for the API at url. user is the JSON of its user entry.
func (k *Kubernetes) Config(url, user string) (file string) {
	k.t.Helper()
	text := fmt.Sprintf(`{"current-context": "it", "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
		"clusters": [{"name": "it", "cluster": {"server": %q, "certificate-authority": %q}}], "users": [{"name": "it", "user": %s}]}`, url, k.Certs.File, user)
	return k.write(fmt.Sprintf("config-%x", sha256.Sum256([]byte(text))), text)
}

// Kubectl runs kubectl as the admin, and returns what it prints.
func (k *Kubernetes) Kubectl(args ...string) string {
	k.t.Helper()
	out, err := k.kubectl(args...)
	if err != nil {
		k.t.Fatalf("%v", err)
	}
	return out
}

func (k *Kubernetes) kubectl(args ...string) (string, error) {
	cmd := exec.Command(find("kubectl"), append([]string{"--kubeconfig", k.Admin()}, args...)...)
	cmd.Env = withHome(k.dir)

	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("kubectl %q: %w: %s", args, err, out)
	}
	return string(out), err
}
