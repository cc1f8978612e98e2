package testserver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// Certs is a certificate that server and clients show each other, made for this test. It has signed itself, so it is its own
// authority. It is good for localhost and 127.0.0.1.
type Certs struct{ File, KeyFile string }

// NewCerts makes a certificate. Two of them do not trust each other.
func NewCerts(t TB) *Certs {
	t.Helper()
	dir := newFolder(t)
	c := &Certs{filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")}
	if err := c.make(); err != nil {
		t.Fatalf("making a certificate: %v", err)
	}
	return c
}

func (c *Certs) make() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	serial := big.NewInt(time.Now().UnixNano())
	cert := &x509.Certificate{
		// Kubernetes takes the common name for the user's. Without the number two authorities would look alike.
		SerialNumber: serial, Subject: pkix.Name{CommonName: "client", SerialNumber: serial.String()},
		NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	public, err1 := x509.CreateCertificate(rand.Reader, cert, cert, &key.PublicKey, key)
	private, err2 := x509.MarshalPKCS8PrivateKey(key)
	return errors.Join(err1, err2, writePEM(c.File, "CERTIFICATE", public), writePEM(c.KeyFile, "PRIVATE KEY", private))
}

// writePEM writes a file that every user can read, as servers run as users of their own. The key is worth nothing.
func writePEM(file, kind string, der []byte) error {
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o644)
}

// both is one file with key and certificate, which is how Java wants them.
func (c *Certs) both() string {
	key, _ := os.ReadFile(c.KeyFile)
	cert, _ := os.ReadFile(c.File)
	file := c.KeyFile + "+cert"
	_ = os.WriteFile(file, append(key, cert...), 0o644)
	return file
}

// Query is the part of a backend's URL that names the files. Only a server that asks clients for a certificate needs the last two.
func (c *Certs) Query() string {
	return url.Values{"ca": {c.File}, "cert": {c.File}, "key": {c.KeyFile}}.Encode()
}
