package httpclient

import (
	"encoding/pem"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestHTTPReloadsCACertificates(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()

	for _, namedBy := range []string{"ca", "SSL_CERT_FILE"} {
		file := filepath.Join(t.TempDir(), "ca.pem")
		put := func(text []byte) {
			if err := os.WriteFile(file, text, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		put(nil)

		t.Setenv("SSL_CERT_FILE", file)
		config, err := (&backends.URL{Query: map[string][]string{namedBy: {file}}}).TLS()
		if err != nil {
			t.Fatal(err)
		}
		c := &HTTP{TLS: config}
		defer c.Close()

		_, err = c.Do(t.Context(), "GET", server.URL, nil, nil)
		if !backends.IsPermanent(err) || errors.Is(err, backends.ErrLocal) != (namedBy == "ca") {
			t.Errorf("%s is empty: %v", namedBy, err)
		}

		caPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		// The last valid CA certificate stays in use while the file is being replaced.
		for _, text := range [][]byte{caPEM, nil} {
			put(text)
			server.CloseClientConnections()

			if _, err := c.Do(t.Context(), "PUT", server.URL, nil, []byte("x")); err != nil {
				t.Errorf("%s has %d bytes: %v", namedBy, len(text), err)
			}
		}
	}
}

func TestRejectedWritesAreTemporaryErrors(t *testing.T) {
	for body, outage := range map[string]bool{
		`<Error><Code>QuotaExceeded</Code></Error>`:                                             true,
		`<Error><Code>BlobImmutableDueToPolicy</Code></Error>`:                                  true,
		`{"error":{"errors":[{"reason":"retentionPolicyNotMet"}]}}`:                             true,
		`{"reason":"Forbidden","message":"leases \"a\" is forbidden: exceeded quota: q"}`:       true,
		`{"reason":"Forbidden","message":"admission webhook \"freeze\" denied the request"}`:    true,
		`{"reason":"Forbidden","message":"User \"a\" cannot create resource \"leases\""}`:       false,
		`{"error":{"status":"PERMISSION_DENIED","message":"The API requires a quota project"}}`: false,
		`<Error><Code>AccessDenied</Code></Error>`:                                              false,
	} {
		if err := new(HTTP).Fail(&Answer{Status: 403, Body: []byte(body)}); backends.IsPermanent(err) == outage {
			t.Errorf("%v: want temporary = %v", err, outage)
		}
	}
}
