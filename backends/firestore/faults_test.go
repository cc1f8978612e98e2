package firestore_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/firestore"
	"github.com/lockrun/lockrun/internal/testserver"
)

func testNetwork(t *testing.T, e *testserver.Firestore) {
	p := testserver.StartProxy(t, e.Addr())
	backendtest.RunNetwork(t, p, ":commit", func(t *testing.T) backendtest.Opener {
		url := strings.Replace(e.URL(rand.Text()), e.Addr(), p.Addr(), 1)
		return func() backends.Store { return open(t, url) }
	})
	reopen := func() backends.Store { return open(t, e.URL("faults")) }
	backendtest.Frozen(t, reopen, e)
	backendtest.LosesData(t, reopen, e.Clear)
	at := func(addr string) backends.Store { return open(t, "firestore://p/c?endpoint=http://"+addr) }
	backendtest.WrongAddresses(t, at)
	backendtest.Refuses(t, at(e.Addr()+"/elsewhere"), backendtest.Permanent, "unset FIRESTORE_EMULATOR_HOST")
	foreign := "http://" + e.Addr() + "/v1/projects/p/databases/(default)/documents/c?documentId=k:foreign"
	if _, err := (&backends.HTTP{Exact: true}).Ask(t.Context(), "POST", foreign, nil, struct{}{}, new(any)); err != nil {
		t.Fatal(err)
	}
	backendtest.Foreign(t, at(e.Addr()))
}

func TestIncompleteAnswers(t *testing.T) {
	for body, want := range map[string]string{`[]`: "has no time", `[{"error":{"message":"too slow"}}]`: "was cut off: too slow"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
		defer s.Close()
		if err := backendtest.Try(t.Context(), open(t, "firestore://p/c?endpoint="+s.URL), "k"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// What Google refuses is reported with its remedy. The answers are the service's, which no emulator gives.
func TestRefusals(t *testing.T) {
	for body, remedy := range map[string]string{
		`{"error":{"code":403,"status":"PERMISSION_DENIED","message":"Missing or insufficient permissions."}}`:                                           "roles/datastore.user",
		`{"error":{"code":403,"status":"PERMISSION_DENIED","message":"It is disabled.","details":[{"reason":"SERVICE_DISABLED"}]}}`:                      "gcloud services enable firestore",
		`{"error":{"code":401,"status":"UNAUTHENTICATED"}}`:                                                                                              "still exist",
		`{"error":{"code":404,"status":"NOT_FOUND","message":"The database (default) does not exist for project project"}}`:                              "gcloud firestore databases create",
		`{"error":{"code":400,"status":"FAILED_PRECONDITION","message":"The API is not available for Firestore in Datastore Mode database (default)."}}`: "native mode",
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/token" {
				w.Header().Set("Content-Type", "application/json")
				_, _ = w.Write([]byte(`{"access_token":"t","expires_in":3600}`))
				return
			}
			var code int
			_, _ = fmt.Sscanf(body, `{"error":{"code":%d`, &code)
			w.WriteHeader(code)
			_, _ = w.Write([]byte("[" + body + "]"))
		}))
		file := filepath.Join(t.TempDir(), "credentials.json")
		text := `{"type":"authorized_user","client_id":"c","client_secret":"s","refresh_token":"r","token_uri":"` + s.URL + `/token"}`
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		store := open(t, "firestore://project/lockrun?credentials="+file+"&endpoint="+s.URL)
		_, _, err := store.Swap(t.Context(), "k/x", "", nil)
		backendtest.Fails(t, err, backendtest.Permanent, remedy)
		backendtest.Findings(t, store, "^failed write: .*"+remedy)
		s.Close()
	}
}

func TestWrongURLs(t *testing.T) {
	for url, want := range map[string]string{
		"firestore://project":                   "firestore://project/collection",
		"firestore://project/a/b":               "firestore://project/collection",
		"firestore://user@project/a":            "firestore://project/collection",
		"firestore://project/a?endpoint=x:80":   "endpoint=http://127.0.0.1:8080",
		"firestore://project/a?collection=b":    "it takes database",
		"firestore://example.com:project/a/b/c": "",
	} {
		u, err := backends.ParseURL(url)
		if err == nil {
			_, err = firestore.Open(u, backends.Options{})
		}
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func TestQuotaExceeded(t *testing.T) {
	t.Setenv("FIRESTORE_EMULATOR_HOST", "")
	s := open(t, "firestore://p/c").(*firestore.Store)
	backendtest.Fails(t, s.Fail(&backends.Answer{Status: 429}), backendtest.Temporary, "quotas.*project p")
}
