package kubeauth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends/internal/cloudauth"
)

// kubePlugin is an exec credential plugin, as used by managed clusters.
type kubePlugin struct {
	APIVersion   string `yaml:"apiVersion"`
	Command      string
	Args         []string
	Env          []struct{ Name, Value string }
	InstallHint  string `yaml:"installHint"`
	NeedsCluster bool   `yaml:"provideClusterInfo"`
}

// kubeCredentials is the status of an ExecCredential.
type kubeCredentials struct {
	Token  string
	Cert   string    `json:"clientCertificateData"`
	Key    string    `json:"clientKeyData"`
	Expiry time.Time `json:"expirationTimestamp"`
}

func (p *kubePlugin) run(ctx context.Context, cluster kubeCluster) (kubeCredentials, error) {
	var printed struct{ Status kubeCredentials }

	out, err := cloudauth.RunProgram(ctx, p.environment(cluster), p.Command, p.Args...)
	if err == nil {
		err = json.Unmarshal(out, &printed)
		if err == nil && printed.Status.Token+printed.Status.Cert != "" {
			return printed.Status, nil
		}
		err = errors.New("the output contains no token or certificate")
	}

	remedy := "test the plugin by running it manually, or use a token"
	if errors.Is(err, exec.ErrNotFound) {
		remedy = cmp.Or(strings.Join(strings.Fields(p.InstallHint), " "), "install the plugin, or add its directory to PATH")
	}

	return kubeCredentials{}, cloudauth.ProgramFailure("the credential plugin "+p.Command, err, remedy)
}

func (p *kubePlugin) environment(cluster kubeCluster) []string {
	spec := map[string]any{"interactive": false}
	if p.NeedsCluster {
		spec["cluster"] = cluster.forPlugin()
	}
	info, _ := json.Marshal(map[string]any{"kind": "ExecCredential", "apiVersion": p.APIVersion, "spec": spec})

	env := []string{"KUBERNETES_EXEC_INFO=" + string(info)}
	for _, v := range p.Env {
		env = append(env, v.Name+"="+v.Value)
	}

	return env
}

func (c *kubeCluster) forPlugin() map[string]any {
	ca, _ := pemOf(c.CA, c.CAFile) // already checked when the store was opened
	info := map[string]any{
		"server":                     c.Server,
		"certificate-authority-data": ca,
		"tls-server-name":            c.ServerName,
		"insecure-skip-tls-verify":   c.Insecure,
		"proxy-url":                  c.Proxy,
	}

	for _, e := range c.Extensions {
		if e.Name == "client.authentication.k8s.io/exec" {
			info["config"] = e.Extension
		}
	}

	return info
}
