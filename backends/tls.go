package backends

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"sync/atomic"
)

// TLS returns the configuration that the parameters ca, cert, key and server_name ask for. Without ca it trusts the system's
// roots, including SSL_CERT_FILE. A file that cannot be used gives a *UsageError.
//
// The server's certificate is checked in full, unless the parameter tls asks for less: verify-ca leaves out the name, and
// skip-verify only encrypts. An authority that is given with ca is always checked.
func (u *URL) TLS() (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: u.Param("server_name")}
	err := cmp.Or(u.setRoots(c), u.setCertificate(c))

	mode := u.Param("tls")
	c.InsecureSkipVerify = mode == "verify-ca" || mode == "skip-verify"
	if mode == "verify-ca" || mode == "skip-verify" && c.RootCAs != nil {
		c.VerifyConnection = func(s tls.ConnectionState) error { return verifyAuthority(s.PeerCertificates, c.RootCAs) }
	}

	return c, err
}

// verifyAuthority checks a server's certificates as crypto/tls does, except for the name.
func verifyAuthority(chain []*x509.Certificate, roots *x509.CertPool) error {
	options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range chain[1:] {
		options.Intermediates.AddCert(certificate)
	}

	if _, err := chain[0].Verify(options); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}

	return nil
}

// OptionalTLS is like TLS, but returns nil unless the parameter tls or ca asks for it.
func (u *URL) OptionalTLS() (*tls.Config, error) {
	switch u.Param("tls") {
	case "true", "verify-full", "verify-ca", "skip-verify":
		return u.TLS()
	case "", "false":
	default:
		return nil, u.wrong("tls is neither true nor false", "use tls=true, or for fewer checks tls=verify-ca or tls=skip-verify")
	}

	if u.Param("ca") != "" {
		return u.TLS()
	}

	for _, name := range []string{"cert", "key", "server_name"} {
		if u.Param(name) != "" {
			return nil, u.wrong(name+" is given, but TLS is off", "add tls=true")
		}
	}
	return nil, nil
}

func (u *URL) setRoots(c *tls.Config) error {
	file := u.Param("ca")
	if file == "" {
		return nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return u.wrong("ca cannot be read: "+fileCause(err), "check the path and its permissions")
	}
	c.RootCAs = x509.NewCertPool()
	if !c.RootCAs.AppendCertsFromPEM(text) {
		return u.wrong("ca "+file+" holds no certificate", "it has to be PEM")
	}
	return nil
}

func (u *URL) setCertificate(c *tls.Config) error {
	cert, key := u.Param("cert"), u.Param("key")
	switch {
	case cert == "" && key == "":
		return nil
	case cert == "":
		return u.wrong("key is given without cert", "give both")
	case key == "":
		key = cert
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		return u.wrong("cert and key cannot be used: "+fileCause(err), "both have to be readable PEM files that belong together")
	}
	c.Certificates = []tls.Certificate{pair}
	if isRegular(cert) && isRegular(key) {
		c.GetClientCertificate = rereading(cert, key, pair)
	}
	return nil
}

// rereading reads a client's certificate at each login, since a job may outlast it. While the two files are being replaced,
// the last pair that matched is used.
func rereading(cert, key string, first tls.Certificate) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	var last atomic.Pointer[tls.Certificate]
	last.Store(&first)

	return func(server *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if pair, err := tls.LoadX509KeyPair(cert, key); err == nil {
			last.Store(&pair)
		}

		pair := last.Load()
		if server.SupportsCertificate(pair) != nil {
			return new(tls.Certificate), nil // send none, as crypto/tls would
		}
		return pair, nil
	}
}

// isRegular is false for a pipe, which may deliver only once.
func isRegular(file string) bool {
	info, err := os.Stat(file)
	return err == nil && info.Mode().IsRegular()
}

// fileCause returns a file error on one line.
func fileCause(err error) string { return strings.ReplaceAll(err.Error(), "\n", " ") }
