package backends

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTLSParameters(t *testing.T) {
	noPEM := filepath.Join(t.TempDir(), "no.pem")
	if err := os.WriteFile(noPEM, []byte("nothing"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ query, why string }{
		{"?ca=/nowhere.pem", "the CA certificate file cannot be read: open /nowhere.pem: no such file"},
		{"?tls=true&key=" + noPEM, "the key parameter is set without the cert parameter"},
		{"?tls=yes", "the tls parameter has an invalid value"},
		{"?server_name=x", "server_name is set, but TLS is off"},
		{"?tls=true&cert=/nowhere.pem", "the client certificate and its key cannot be loaded"},
	} {
		u, err := ParseURL("kafka://h/t" + c.query)
		if err != nil {
			t.Fatal(err)
		}
		var wrong *UsageError
		if _, err := u.OptionalTLS(); !errors.As(err, &wrong) || !strings.Contains(wrong.Why, c.why) || wrong.What != "kafka URL" {
			t.Errorf("%s: %v, want %q", c.query, err, c.why)
		}
	}
	u, err := ParseURL("kafka://h/t?server_name=other")
	if err != nil {
		t.Fatal(err)
	}
	if c, err := u.TLS(); err != nil || c.ServerName != "other" || c.RootCAs != nil || c.InsecureSkipVerify {
		t.Errorf("%+v, %v", c, err)
	}
}
