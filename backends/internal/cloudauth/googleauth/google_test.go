package googleauth

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/cloudauth/authtest"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

func TestGoogleServiceAccountExchangesItsToken(t *testing.T) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	text, _ := json.Marshal(map[string]string{"type": "service_account", "client_email": "job@project", "quota_project_id": "payer",
		"token_uri":   authtest.Answering(t, 200, `{"access_token":"exchanged"}`).URL + "/oauth2.googleapis.com/token",
		"private_key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))})
	t.Setenv("GOOGLE_APPLICATION_CREDENTIALS", authtest.File(t, string(text)))
	r, err := authtest.Signed(t, Google("", "a-scope", ""), false)
	if err != nil || r.Header.Get("X-Goog-User-Project") != "payer" {
		t.Fatal(err, r.Header)
	}
	if got := r.Header.Get("Authorization"); got != "Bearer exchanged" {
		t.Errorf("Authorization = %.20s, want the exchanged token", got)
	}
}

func TestGoogleMetadataServer(t *testing.T) {
	t.Setenv("CLOUDSDK_CONFIG", t.TempDir())
	for _, c := range []struct {
		status     int
		text, want string
	}{
		{200, `{"access_token":"abc","expires_in":3599}`, ""},
		{200, `{}`, "no service account for this machine"},
		{200, `<html>`, "cannot parse the response from Google's metadata server"},
		{404, "", "metadata server returned 404"},
		{0, "", "Google authentication did not finish in time"},
	} {
		t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(authtest.Answering(t, c.status, c.text).URL, "http://"))
		r, err := authtest.Signed(t, Google("", "s", ""), c.status == 0)
		if c.want == "" && (err != nil || r.Header.Get("Authorization") != "Bearer abc") || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%d: %v, %v", c.status, err, r.Header)
		}
	}
}

// An authentication error is one line and contains no secrets.
func TestGoogleRefusals(t *testing.T) {
	userCredentials := func(status int, body string) string {
		return authtest.File(t, `{"type":"authorized_user","client_id":"c","client_secret":"secret","refresh_token":"secret","token_uri":"`+authtest.Answering(t, status, body).URL+`"}`)
	}
	pool := authtest.Answering(t, 400, `{"error":"unauthorized_client",
"error_description":"rejected by the attribute condition"}`)
	federated := authtest.File(t, `{"type":"external_account","audience":"a","subject_token_type":"jwt","token_url":"`+pool.URL+
		`","credential_source":{"file":"`+authtest.File(t, "secret")+`"}}`)

	for name, c := range map[string]struct {
		file, want, remedy string
		permanent          bool
	}{
		"a missing file":         {"/none", "no such file", "readable file", true},
		"not credentials":        {authtest.File(t, "secret"), "no Google credentials", "service account", true},
		"a broken key":           {authtest.File(t, `{"type":"service_account","private_key":"secret"}`), "cannot be used", "get a new key", true},
		"an incomplete file":     {authtest.File(t, `{"type":"impersonated_service_account"}`), "cannot be used", "create the file again", true},
		"a revoked token":        {userCredentials(400, `{"error":"invalid_grant","error_description":"Token has been revoked."}`), "400 invalid_grant Token has been revoked", "gcloud auth", true},
		"a busy server":          {userCredentials(503, `busy`), "503", "gcloud auth", false},
		"a silent one":           {userCredentials(0, ""), "in time", "--backend-timeout", false},
		"an attribute condition": {federated, "attribute condition", "identity pool", true},
	} {
		_, err := authtest.Signed(t, Google(c.file, "s", ""), name == "a silent one")
		e, ok := err.(*backends.Error)
		if !ok || !strings.Contains(err.Error(), c.want) || !strings.Contains(e.Remedy, c.remedy) || e.Permanent != c.permanent || strings.ContainsAny(strings.ReplaceAll(err.Error(), "secret", "\n"), "\n") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
