package testserver

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"os"
)

// Empty truncates c's files, to simulate the moment during a rotation when they are empty.
func (c *Certs) Empty(t TB) {
	t.Helper()
	c.ReplaceWith(t, &Certs{File: os.DevNull, KeyFile: os.DevNull})
}

// ServerOnly returns the path of a certificate that is signed by c and valid only for server
// authentication. It has the same key as c.
func (c *Certs) ServerOnly(t TB) string {
	t.Helper()

	pair, err := tls.LoadX509KeyPair(c.File, c.KeyFile)
	if err != nil {
		t.Fatalf("reading a certificate: %v", err)
	}

	ca := pair.Leaf
	leaf := &x509.Certificate{
		NotBefore: ca.NotBefore, NotAfter: ca.NotAfter, IPAddresses: ca.IPAddresses,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	leaf.Subject.CommonName = "server"

	file := c.File + "+server"
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca, ca.PublicKey, pair.PrivateKey)
	if err == nil {
		err = writePEM(file, "CERTIFICATE", der)
	}

	if err != nil {
		t.Fatalf("making a certificate: %v", err)
	}

	return file
}
