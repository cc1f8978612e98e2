package secret

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"sync"
)

// Roots are the authorities in a file that may change.
type Roots struct {
	Read     func() []byte // returns PEM
	Unusable error         // the result as long as Read has never returned a certificate

	mu   sync.Mutex
	text []byte
	pool *x509.CertPool
}

// Current returns the same pool until the file changes. While the file is being replaced, that is the last good one.
func (r *Roots) Current() (*x509.CertPool, error) { return r.Take(r.Read()) }

// Take is Current for a text that the caller has read.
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
		return x509.NewCertPool(), r.Unusable // nil would trust the system's
	}
	return r.pool, nil
}

// Trust makes each new connection with c trust what roots returns then.
func Trust(c *tls.Config, roots func() (*x509.CertPool, error)) {
	BeforeConnect(c, func(next *tls.Config) (err error) {
		next.RootCAs, err = roots()
		return err
	})
}

// BeforeConnect adds a step to [Current]. It may set RootCAs, or fail.
//
// crypto/tls has a callback for a client's certificate, but none for its authorities. So the steps are kept in the callback for
// servers, which a client never calls, and which each copy of the configuration has too.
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

// Current returns the configuration for a connection that begins now. c may be nil.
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
