package cloudauth

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// serverTime is far from this host's.
var serverTime = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)

// signed returns a request with credentials. It gives up soon only if the server is meant to be silent.
func signed(t *testing.T, sign backends.Sign, silent bool) (*http.Request, error) {
	limit := time.Minute
	if silent {
		limit = 200 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, "GET", "https://example.com/x", nil)
	return r, sign(r, nil, serverTime)
}

func file(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// answering is a server that says this, whatever it is asked.
func answering(t *testing.T, status int, text string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status == 0 {
			_, _ = io.Copy(io.Discard, r.Body) // else nobody notices that the client has gone
			<-r.Context().Done()
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(text))
	}))
	t.Cleanup(s.Close)
	return s
}

func TestGoogleServiceAccountSignsItsOwnTokens(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	text, _ := json.Marshal(map[string]string{"type": "service_account", "client_email": "job@project", "quota_project_id": "payer",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))})
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", file(t, string(text)))
	r, err := signed(t, Google("", "a-scope"), false)
	if err != nil || r.Header.Get("X-Goog-User-Project") != "payer" {
		t.Fatal(err, r.Header)
	}
	parts := strings.Split(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ".")
	claims, _ := base64.RawURLEncoding.DecodeString(parts[1])
	if string(claims) != `{"aud":"","exp":1577937845,"iat":1577934245,"iss":"job@project","scope":"a-scope","sub":"job@project"}` {
		t.Errorf("the token says %s", claims)
	}
	signature, _ := base64.RawURLEncoding.DecodeString(parts[2])
	sum := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	if err := rsa.VerifyPKCS1v15(&key.PublicKey, crypto.SHA256, sum[:], signature); err != nil {
		t.Error(err)
	}
}

func TestGoogleMetadataServer(t *testing.T) {
	t.Setenv("CLOUDSDK_CONFIG", t.TempDir())
	for _, c := range []struct {
		status     int
		text, want string
	}{
		{200, `{"access_token":"abc","expires_in":3599}`, ""},
		{200, `{}`, "no account for this machine"},
		{200, `<html>`, "cannot parse the answer of Google's metadata server"},
		{404, "", "metadata server answered 404"},
		{0, "", "metadata server does not answer in time"},
	} {
		t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(answering(t, c.status, c.text).URL, "http://"))
		r, err := signed(t, Google("", "s"), c.status == 0)
		if c.want == "" && (err != nil || r.Header.Get("Authorization") != "Bearer abc") || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%d: %v, %v", c.status, err, r.Header)
		}
	}
}

// A refusal is one line without secrets.
func TestGoogleRefusals(t *testing.T) {
	person := func(status int, answer string) string {
		return file(t, `{"type":"authorized_user","client_id":"c","client_secret":"secret","refresh_token":"secret","token_uri":"`+answering(t, status, answer).URL+`"}`)
	}
	for name, c := range map[string]struct {
		file, want, remedy string
		permanent          bool
	}{
		"a missing file": {"/none", "no such file", "readable file", true},
		"another file":   {file(t, "secret"), "no Google credentials", "service account", true},
		"a broken key":   {file(t, `{"type":"service_account","private_key":"secret"}`), "cannot be used", "get a new key", true},
		"half a file":    {file(t, `{"type":"impersonated_service_account"}`), "cannot be used", "create the file again", true},
		"an old login":   {person(400, `{"error":"invalid_grant","error_description":"Token has been revoked."}`), "400 invalid_grant Token has been revoked", "gcloud auth", true},
		"a busy server":  {person(503, `busy`), "503", "gcloud auth", false},
		"a silent one":   {person(0, ""), "deadline exceeded", "network", false},
	} {
		_, err := signed(t, Google(c.file, "s"), name == "a silent one")
		e, ok := err.(*backends.Error)
		if !ok || !strings.Contains(err.Error(), c.want) || !strings.Contains(e.Remedy, c.remedy) || e.Permanent != c.permanent || strings.ContainsAny(strings.ReplaceAll(err.Error(), "secret", "\n"), "\n") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCredentialsAreRenewed(t *testing.T) {
	fetched := 0
	c := cached(func(_ context.Context, now time.Time) (int, time.Time, error) {
		fetched++
		return fetched, now.Add(time.Hour), nil
	})
	for _, step := range []struct {
		at   time.Duration
		want int
	}{{0, 1}, {30 * time.Minute, 1}, {59 * time.Minute, 2}, {-5 * time.Hour, 3}} {
		if got, err := c.get(t.Context(), serverTime.Add(step.at)); err != nil || got != step.want {
			t.Errorf("after %v: credentials %d, %v; want %d", step.at, got, err, step.want)
		}
	}
}
