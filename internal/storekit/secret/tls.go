package secret

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"sync"
)

// Roots holds the CA certificates from a file that may change.
type Roots struct {
	Read     func() []byte // returns the file's current PEM data
	Unusable error         // the error until Read has returned a valid certificate

	mu   sync.Mutex
	text []byte
	pool *x509.CertPool
}

// Current returns the certificate pool, which stays the same until the file changes. If the file is
// invalid, for example while it is being replaced, Current returns the last valid pool.
func (r *Roots) Current() (*x509.CertPool, error) { return r.Take(r.Read()) }

// Take is like Current, but uses PEM data that the caller has already read.
func (r *Roots) Take(text []byte) (*x509.CertPool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if !bytes.Equal(text, r.text) {
		pool := x509.NewCertPool()
		if pool.AppendCertsFromPEM(text) {
			r.text, r.pool = text, pool
		}
	}

	if r.pool == nil {
		return x509.NewCertPool(), r.Unusable // a nil pool would trust the system's CAs
	}
	return r.pool, nil
}

// Trust makes each new connection that uses c call roots for its CA certificates.
func Trust(c *tls.Config, roots func() (*x509.CertPool, error)) {
	BeforeConnect(c, func(next *tls.Config) (err error) {
		next.RootCAs, err = roots()
		return err
	})
}

// BeforeConnect registers a step that [Current] runs before each connection. The step may set
// RootCAs or return an error.
//
// crypto/tls has a callback for the client certificate, but none for root CAs. The steps are
// therefore chained in GetConfigForClient, which TLS clients never call and which Clone preserves.
func BeforeConnect(c *tls.Config, step func(next *tls.Config) error) {
	earlier := c.GetConfigForClient
	if earlier == nil {
		earlier = func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.Clone(), nil }
	}

	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		next, err := earlier(hello)
		if err != nil {
			return nil, err
		}

		return next, step(next)
	}
}

// Current returns the configuration for a new connection, with up-to-date CA certificates. c may be
// nil.
func Current(c *tls.Config) (*tls.Config, error) {
	if c == nil || c.GetConfigForClient == nil {
		return c, nil
	}

	read, err := c.GetConfigForClient(nil)
	if err != nil {
		return nil, err
	}

	next := c.Clone()
	next.RootCAs = read.RootCAs

	return next, nil
}
