// Package kubeauth provides Kubernetes cluster discovery and authentication.
package kubeauth

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// Cluster holds the address and credentials of a Kubernetes cluster.
type Cluster struct {
	Server string // "https://host:port"

	// Authority is a prefix of the CA certificate's SHA-256 fingerprint, or "". It distinguishes
	// clusters, most of which have the same address when seen from a pod.
	Authority string

	Proxy   *url.URL
	TLS     *tls.Config
	Login   httpclient.Login
	From    string // source of the settings, for messages
	Warning string // set if the user may have meant another cluster
}

// podAccount is the directory in which a pod's service account is mounted.
var podAccount = "/var/run/secrets/kubernetes.io/serviceaccount/"

// Kubernetes returns the cluster named by the URL's context parameter. Without that parameter, it
// returns this pod's cluster or, outside a pod, the cluster of kubectl's current context.
func Kubernetes(u *backends.URL) (c Cluster, err error) {
	var l kubeLogin
	remedy := "set KUBECONFIG to a file that works with kubectl"

	if host := os.Getenv("KUBERNETES_SERVICE_HOST"); host != "" && u.Param("context") == "" {
		l.entry.Cluster.Server = "https://" + net.JoinHostPort(host, os.Getenv("KUBERNETES_SERVICE_PORT"))
		l.entry.Cluster.CAFile = podAccount + "ca.crt"
		l.entry.User.TokenFile = podAccount + "token"

		c.From = "the pod's service account"
		remedy = "set automountServiceAccountToken: true for the pod, or add ?context=NAME to use a kubeconfig"
		if os.Getenv("KUBECONFIG") != "" {
			c.Warning = "KUBECONFIG is set, but lockrun ignores it inside a pod and stores the lock in this pod's own cluster; " +
				"set KUBECONFIG only for the job's command, or add ?context=NAME to the URL to use the kubeconfig's cluster, which has separate locks"
		}
	} else {
		home, _ := os.UserHomeDir()
		l.files = cmp.Or(os.Getenv("KUBECONFIG"), filepath.Join(home, ".kube/config"))
		l.entry, err = readContext(l.files, u.Param("context"))
		c.From = l.files + " (context " + l.entry.Name + ")"
	}

	var ca []byte
	if err == nil {
		ca, err = c.configure(l.entry.Cluster)
	}
	if err != nil {
		return c, cloudauth.LocalError(err.Error(), remedy)
	}

	if c.TLS.RootCAs != nil {
		roots := &secret.Roots{Read: l.caCertificates}
		c.TLS.RootCAs, _ = roots.Take(ca) // already validated by configure
		secret.Trust(c.TLS, roots.Current)
	}

	c.TLS.GetClientCertificate = l.clientCertificate
	c.Login = cloudauth.NewLogin("authentication with "+cmp.Or(l.entry.User.Exec.Command, c.From), l.fetch)
	c.Login = cloudauth.WithFile(c.Login, func() string { return new(l.current().User).file() })

	return c, nil
}

// configure sets the server's address, proxy and TLS settings. It returns the CA certificates in
// PEM format.
func (c *Cluster) configure(from kubeCluster) ([]byte, error) {
	ca, err := pemOf(from.CA, from.CAFile)
	if err != nil {
		return nil, fmt.Errorf("certificate-authority: %w", err)
	}

	c.Server = strings.TrimSuffix(from.Server, "/")
	c.TLS = &tls.Config{
		MinVersion:         tls.VersionTLS12,
		ServerName:         from.ServerName,
		InsecureSkipVerify: from.Insecure && len(ca) == 0,
	}
	if len(ca) > 0 {
		c.TLS.RootCAs = x509.NewCertPool()
		found := c.TLS.RootCAs.AppendCertsFromPEM(ca)
		if !found && strings.HasPrefix(c.Server, "https:") {
			return nil, errors.New("certificate-authority contains no certificate")
		}
	}
	if block, _ := pem.Decode(ca); block != nil {
		c.Authority = fmt.Sprintf("%.6x", sha256.Sum256(block.Bytes))
	}

	if from.Proxy != "" {
		c.Proxy, err = url.Parse(from.Proxy)
		if err != nil || c.Proxy.Host == "" {
			return nil, errors.New("proxy-url is not a valid URL") // err could reveal a password
		}
	}

	return ca, nil
}

// kubeLogin is the source of a context's credentials.
type kubeLogin struct {
	files       string    // "" in a pod
	entry       kubeEntry // as read when the store was opened
	certificate atomic.Pointer[tls.Certificate]
}

// current rereads the kubeconfig, because tools rotate its tokens. It returns the original entry if
// reading fails or the context now refers to another server.
func (l *kubeLogin) current() kubeEntry {
	now, err := readContext(l.files, l.entry.Name)
	if err != nil || now.Cluster.Server != l.entry.Cluster.Server {
		return l.entry
	}

	return now
}

// caCertificates returns the cluster's current CA certificates in PEM format, or nil.
func (l *kubeLogin) caCertificates() []byte {
	cluster := l.current().Cluster
	if cluster.CA == "" {
		return secret.Reread(cluster.CAFile)
	}

	text, _ := pemOf(cluster.CA, "")
	return text
}

// file returns the path of the user's token or certificate, or "" if the credentials are inline or
// come from a plugin.
func (u *kubeUser) file() string {
	if u.Exec.Command != "" {
		return ""
	}

	return cmp.Or(u.TokenFile, u.CertFile)
}

func (l *kubeLogin) fetch(ctx context.Context, _ time.Time) (httpclient.Sign, time.Time, error) {
	user := l.current().User
	got, err := user.credentials(ctx, l.entry.Cluster)
	if err != nil {
		return nil, time.Time{}, err
	}

	if got.Cert != "" {
		pair, err := tls.X509KeyPair([]byte(got.Cert), []byte(got.Key))
		if err != nil {
			return nil, time.Time{}, cloudauth.LocalError("the client certificate cannot be used: "+err.Error(), "get a new certificate")
		}
		l.certificate.Store(&pair)
	}

	sign := func(r *http.Request, _ []byte, _ time.Time) error {
		if got.Token != "" {
			r.Header.Set("Authorization", "Bearer "+got.Token)
		} else if user.Username != "" {
			r.SetBasicAuth(user.Username, user.Password)
		}
		user.impersonate(r.Header)

		return nil
	}

	return sign, got.Expiry, nil
}

func (l *kubeLogin) clientCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	if pair := l.certificate.Load(); pair != nil && request.SupportsCertificate(pair) == nil {
		return pair, nil
	}

	return &tls.Certificate{}, nil
}

func (u *kubeUser) credentials(ctx context.Context, cluster kubeCluster) (got kubeCredentials, err error) {
	const remedy = "check that kubectl works for this user"

	switch {
	case u.Exec.Command != "":
		got, err = u.Exec.run(ctx, cluster)
		if err != nil || got.Cert != "" {
			return got, err
		}
	case u.TokenFile != "":
		got.Token, err = cloudauth.TokenFile(u.TokenFile).GetToken()
		// Reread the file after a minute, because Kubernetes rotates the token every hour.
		got.Expiry = time.Now().Add(cloudauth.RenewEarly + time.Minute)
	default:
		got.Token = u.Token
	}

	cert, certErr := pemOf(u.Cert, u.CertFile)
	key, keyErr := pemOf(u.Key, u.KeyFile)
	if err := cmp.Or(err, certErr, keyErr); err != nil {
		return got, cloudauth.LocalError("the credentials cannot be read: "+err.Error(), remedy)
	}
	got.Cert, got.Key = string(cert), string(key)

	if u.Provider.Name != "" && got.Token+got.Cert == "" {
		return got, cloudauth.LocalError("the kubeconfig has auth-provider "+u.Provider.Name+", which lockrun does not support",
			"use an exec plugin, like kubelogin or gke-gcloud-auth-plugin")
	}

	return got, nil
}

func (u *kubeUser) impersonate(h http.Header) {
	if u.As != "" {
		h.Set("Impersonate-User", u.As)
	}
	if u.AsUID != "" {
		h.Set("Impersonate-Uid", u.AsUID)
	}
	for _, group := range u.AsGroups {
		h.Add("Impersonate-Group", group)
	}

	for name, values := range u.AsExtra {
		escaped := strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
		h[http.CanonicalHeaderKey("Impersonate-Extra-"+escaped)] = values
	}
}
