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

// HostName is the name of a server in tests that run their own name server.
const HostName = "store.test"

// Certs is a self-signed certificate for localhost, 127.0.0.1 and HostName. It serves as server
// certificate, client certificate and CA.
type Certs struct{ File, KeyFile string }

// NewCerts generates a certificate. Each certificate is its own CA, so no two trust each other.
func NewCerts(t TB) *Certs {
	t.Helper()
	dir := newDir(t)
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
		// Kubernetes uses the common name as the user name. The serial number keeps two CAs
		// distinct.
		SerialNumber: serial, Subject: pkix.Name{CommonName: "client", SerialNumber: serial.String()},
		NotBefore: time.Now().AddDate(-2, 0, 0), NotAfter: time.Now().AddDate(2, 0, 0), // some tests shift the clock
		DNSNames: []string{"localhost", HostName}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	public, err1 := x509.CreateCertificate(rand.Reader, cert, cert, &key.PublicKey, key)
	private, err2 := x509.MarshalPKCS8PrivateKey(key)
	return errors.Join(err1, err2, writePEM(c.File, "CERTIFICATE", public), writePEM(c.KeyFile, "PRIVATE KEY", private))
}

// writePEM writes a world-readable file, because some servers run as their own user. The key
// protects nothing.
func writePEM(file, kind string, der []byte) error {
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o644)
}

// bundle writes the key and the certificate to one file, as Java expects, and returns its path.
func (c *Certs) bundle() string {
	key, _ := os.ReadFile(c.KeyFile)
	cert, _ := os.ReadFile(c.File)
	file := c.KeyFile + "+cert"
	_ = os.WriteFile(file, append(key, cert...), 0o644)
	return file
}

// Query returns the URL parameters ca, cert and key.
func (c *Certs) Query() string {
	return url.Values{"ca": {c.File}, "cert": {c.File}, "key": {c.KeyFile}}.Encode()
}

// ReplaceWith overwrites c's files with those of other, to simulate certificate rotation.
func (c *Certs) ReplaceWith(t TB, other *Certs) {
	t.Helper()

	for from, to := range map[string]string{other.File: c.File, other.KeyFile: c.KeyFile} {
		text, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(to, text, 0o644)
		}
		if err != nil {
			t.Fatalf("replacing a certificate: %v", err)
		}
	}

	c.bundle() // update the file that Java servers read
}
