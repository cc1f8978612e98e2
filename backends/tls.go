package backends

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// TLS returns the configuration specified by the URL parameters ca, cert, key and server_name.
// Without ca, it trusts the system's CA certificates, including SSL_CERT_FILE. An unreadable file
// causes a *UsageError. A file without a certificate may be in the middle of a rotation, so it only
// makes connections fail until it is valid.
//
// The server's certificate is fully verified by default. With tls=verify-ca the host name is not
// verified, and with tls=skip-verify the connection is only encrypted. If ca is set, the
// certificate chain is always verified.
func (u *URL) TLS() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: u.Param("server_name")}
	roots, err := u.setRoots(c)
	err = cmp.Or(err, u.setCertificate(c))

	mode := u.Param("tls")
	c.InsecureSkipVerify = mode == "verify-ca" || mode == "skip-verify"
	if mode == "verify-ca" || mode == "skip-verify" && c.RootCAs != nil {
		c.VerifyConnection = func(s tls.ConnectionState) error { return verifyChain(s.PeerCertificates, roots) }
	}

	return c, err
}

// verifyChain verifies a server's certificate chain as crypto/tls does, but ignores the host name.
func verifyChain(chain []*x509.Certificate, roots rootSource) error {
	pool, err := roots()
	if err != nil {
		return err
	}

	options := x509.VerifyOptions{Roots: pool, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}

	if _, err := chain[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}

	return nil
}

// OptionalTLS is like [URL.TLS], but returns nil unless the tls or ca parameter enables TLS.
func (u *URL) OptionalTLS() (*tls.Config, error) {
	switch u.Param("tls") {
	case "true", "verify-full", "verify-ca", "skip-verify":
		return u.TLS()
	case "", "false":
	default:
		return nil, u.wrong("the tls parameter has an invalid value", "use tls=true, or one of the less secure values verify-ca and skip-verify")
	}

	if u.Param("ca") != "" {
		return u.TLS()
	}

	for _, name := range []string{"cert", "key", "server_name"} {
		if u.Param(name) != "" {
			return nil, u.wrong(name+" is set, but TLS is off", "add tls=true")
		}
	}
	return nil, nil
}

// rootSource returns the CA certificates that are currently trusted, or nil for the system's.
type rootSource func() (*x509.CertPool, error)

// setRoots makes c reload the CA certificates for each connection, because they may be rotated
// while a job runs.
func (u *URL) setRoots(c *tls.Config) (rootSource, error) {
	file := u.Param("ca")
	if file == "" {
		roots := systemRoots()
		secret.Trust(c, roots)

		return roots, nil
	}

	roots := &secret.Roots{
		Read:     func() []byte { return secret.Reread(file) },
		Unusable: unusableFile("ca "+file+" contains no certificate", "use a PEM file"),
	}
	secret.Trust(c, roots.Current)

	text, err := secret.ReadFile(file)
	if err != nil {
		return roots.Current, u.wrong("the CA certificate file cannot be read: "+fileCause(err), "check the path and its permissions")
	}
	c.RootCAs, _ = roots.Take(text) // each connection attempt reports the error

	return roots.Current, nil
}

// systemRoots returns the system's CA certificates plus any added to SSL_CERT_FILE since the call,
// because Go reads that file only once per process.
func systemRoots() rootSource {
	file := os.Getenv("SSL_CERT_FILE")
	known := secret.Reread(file)

	var mu sync.Mutex
	var pool *x509.CertPool

	return func() (*x509.CertPool, error) {
		text := secret.Reread(file)

		mu.Lock()
		defer mu.Unlock()

		if !bytes.Equal(text, known) {
			more, err := x509.SystemCertPool()
			if err == nil && more.AppendCertsFromPEM(text) {
				known, pool = text, more
			}
		}

		return pool, nil
	}
}

// setCertificate makes c reload the client certificate for each handshake. While the certificate
// and key files are being replaced, the last matching pair is used.
func (u *URL) setCertificate(c *tls.Config) error {
	cert, key := u.Param("cert"), cmp.Or(u.Param("key"), u.Param("cert"))
	switch {
	case key == "":
		return nil
	case cert == "":
		return u.wrong("the key parameter is set without the cert parameter", "set both parameters")
	}

	const remedy = "cert and key must be a matching pair of readable PEM files"

	var last atomic.Pointer[tls.Certificate]
	first, unusable := loadKeyPair(cert, key)
	switch {
	case unusable == nil:
		c.Certificates = []tls.Certificate{first}
		last.Store(&first)
	case errors.As(unusable, new(*os.PathError)):
		return u.wrong("the client certificate and its key cannot be loaded: "+fileCause(unusable), remedy)
	}

	current := func() (*tls.Certificate, error) {
		if pair, err := tls.X509KeyPair(secret.Reread(cert), secret.Reread(key)); err == nil {
			last.Store(&pair)
		}
		if last.Load() == nil {
			return nil, unusableFile("the client certificate "+cert+" and its key cannot be loaded: "+fileCause(unusable), remedy)
		}

		return last.Load(), nil
	}

	if unusable != nil { // report this local error even if the server is down
		secret.BeforeConnect(c, func(*tls.Config) error { _, err := current(); return err })
	}

	c.GetClientCertificate = func(server *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		pair, err := current()
		if err == nil && server.SupportsCertificate(pair) != nil {
			return new(tls.Certificate), nil // send no certificate, as crypto/tls would
		}

		return pair, err
	}

	return nil
}

// loadKeyPair is tls.LoadX509KeyPair with bounded reads.
func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := secret.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}

	key, err := secret.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}

	return tls.X509KeyPair(cert, key)
}

func unusableFile(cause, remedy string) error {
	return &Error{Err: reword.Wrap(cause, ErrLocal), Remedy: remedy, Permanent: true}
}

// fileCause returns a file error on one line.
func fileCause(err error) string { return strings.ReplaceAll(err.Error(), "\n", " ") }
