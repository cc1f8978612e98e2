package cloudauth

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/lockrun/lockrun/backends"
)

// Cluster is a Kubernetes cluster, and the login to it.
type Cluster struct {
	Server string // "https://host:port"
	TLS    *tls.Config
	Sign   backends.Sign
	From   string // where these came from, for messages
}

// podAccount is where a pod finds the token of its service account.
var podAccount = "/var/run/secrets/kubernetes.io/serviceaccount/"

// Kubernetes finds the cluster of this pod, or else that of the current context of kubectl.
func Kubernetes() (c Cluster, err error) {
	var l kubeLogin
	remedy := "set automountServiceAccountToken: true for the pod"
	if host := os.Getenv("KUBERNETES_SERVICE_HOST"); host != "" {
		c.From = "the pod's account"
		l.Server = "https://" + net.JoinHostPort(host, os.Getenv("KUBERNETES_SERVICE_PORT"))
		l.CAFile, l.TokenFile = podAccount+"ca.crt", podAccount+"token"
	} else {
		home, _ := os.UserHomeDir()
		c.From = cmp.Or(os.Getenv("KUBECONFIG"), filepath.Join(home, ".kube/config"))
		remedy = "this is not a pod, so set KUBECONFIG to a file that works with kubectl"
		err = l.read(c.From)
	}
	if err == nil {
		c.TLS, err = l.certificates()
	}
	if err != nil {
		return c, fmt.Errorf("%s; %s", strings.Join(strings.Fields(err.Error()), " "), remedy)
	}
	c.Server, c.Sign = strings.TrimSuffix(l.Server, "/"), l.sign
	if l.Exec.Command != "" {
		c.Sign = headers(l.run)
	}
	return c, nil
}

// kubeLogin has the fields of a kubeconfig's cluster and user that lockrun supports.
type kubeLogin struct {
	Server    string
	CAFile    string `yaml:"certificate-authority"`
	CA        string `yaml:"certificate-authority-data"`
	Token     string
	TokenFile string `yaml:"tokenFile"`
	CertFile  string `yaml:"client-certificate"`
	Cert      string `yaml:"client-certificate-data"`
	KeyFile   string `yaml:"client-key"`
	Key       string `yaml:"client-key-data"`
	Exec      struct {
		APIVersion string `yaml:"apiVersion"`
		Command    string
		Args       []string
		Env        []struct{ Name, Value string }
	}
}

// kubeconfig is one file of kubectl, or several that were merged.
type kubeconfig struct {
	Current                   string `yaml:"current-context"`
	Contexts, Clusters, Users []kubeEntry
}

type kubeEntry struct {
	Name          string
	Context       struct{ Cluster, User string }
	Cluster, User kubeLogin
}

// add appends the entries of a file. Paths in it are relative to its folder.
func (k *kubeconfig) add(file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var more kubeconfig
	if err := yaml.Unmarshal(text, &more); err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	k.Current, k.Contexts = cmp.Or(k.Current, more.Current), append(k.Contexts, more.Contexts...)
	for _, e := range more.Clusters {
		beside(file, &e.Cluster.CAFile)
		k.Clusters = append(k.Clusters, e)
	}
	for _, e := range more.Users {
		beside(file, &e.User.TokenFile, &e.User.CertFile, &e.User.KeyFile)
		k.Users = append(k.Users, e)
	}
	return nil
}

func beside(file string, paths ...*string) {
	for _, p := range paths {
		if *p != "" && !filepath.IsAbs(*p) {
			*p = filepath.Join(filepath.Dir(file), *p)
		}
	}
}

func first(all []kubeEntry, name string) kubeEntry {
	for _, e := range all {
		if e.Name == name {
			return e
		}
	}
	return kubeEntry{}
}

// read takes the current context of a list of files. As in kubectl, some of them may be missing.
func (l *kubeLogin) read(list string) error {
	var k kubeconfig
	for _, file := range filepath.SplitList(list) {
		if err := k.add(file); err != nil && (file == list || !errors.Is(err, os.ErrNotExist)) {
			return err
		}
	}
	in := first(k.Contexts, k.Current).Context
	cluster := first(k.Clusters, in.Cluster).Cluster
	if cluster.Server == "" {
		return fmt.Errorf("%s has no server for its current context %q", list, k.Current)
	}
	*l = first(k.Users, in.User).User
	l.Server, l.CA, l.CAFile = cluster.Server, cluster.CA, cluster.CAFile
	return nil
}

func (l *kubeLogin) certificates() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	ca, err := pemOf(l.CA, l.CAFile)
	cert, err2 := pemOf(l.Cert, l.CertFile)
	key, err3 := pemOf(l.Key, l.KeyFile)
	if err = errors.Join(err, err2, err3); err != nil {
		return nil, err
	}
	if len(ca) > 0 {
		c.RootCAs = x509.NewCertPool()
		c.RootCAs.AppendCertsFromPEM(ca)
	}
	if len(cert) > 0 {
		c.Certificates = make([]tls.Certificate, 1)
		c.Certificates[0], err = tls.X509KeyPair(cert, key)
	}
	return c, err
}

func pemOf(data, file string) ([]byte, error) {
	if data != "" || file == "" {
		return base64.StdEncoding.DecodeString(data)
	}
	return os.ReadFile(file)
}

// sign reads the file of a token each time, since Kubernetes replaces it every hour.
func (l *kubeLogin) sign(r *http.Request, _ []byte, _ time.Time) error {
	token := l.Token
	if l.TokenFile != "" {
		text, err := os.ReadFile(l.TokenFile)
		if err != nil {
			return err
		}
		token = strings.TrimSpace(string(text))
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return nil
}

// run gets a token from a credential plugin, as managed clusters use.
func (l *kubeLogin) run(ctx context.Context, _ time.Time) (map[string]string, time.Time, error) {
	c := exec.CommandContext(ctx, l.Exec.Command, l.Exec.Args...)
	c.Env = append(os.Environ(), `KUBERNETES_EXEC_INFO={"kind":"ExecCredential","apiVersion":"`+l.Exec.APIVersion+`","spec":{"interactive":false}}`)
	for _, v := range l.Exec.Env {
		c.Env = append(c.Env, v.Name+"="+v.Value)
	}
	text, err := c.Output()
	var got struct {
		Status struct {
			Token   string
			Expires time.Time `json:"expirationTimestamp"`
		}
	}
	if err != nil || json.Unmarshal(text, &got) != nil || got.Status.Token == "" {
		cause := fmt.Sprintf("the credential plugin %s failed: %v", l.Exec.Command, cmp.Or(err, errors.New("it printed no token")))
		return nil, time.Time{}, backends.Permanent(cause, "run it by hand, or use a token")
	}
	return map[string]string{"Authorization": "Bearer " + got.Status.Token}, got.Status.Expires, nil
}
