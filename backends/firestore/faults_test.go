package firestore_test

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/backendtest"
	"github.com/lockrun/lockrun/backends/firestore"
	"github.com/lockrun/lockrun/backends/internal/responsetest"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func testNetwork(t *testing.T, e *testserver.Firestore) {
	p := testserver.StartProxy(t, e.Addr())
	backendtest.RunNetwork(t, p, ":commit", func(t *testing.T) backendtest.Opener {
		url := strings.Replace(e.URL(rand.Text()), e.Addr(), p.Addr(), 1)
		return driver.Opener(t, url)
	})
	reopen := driver.Opener(t, e.URL("faults"))
	backendtest.Frozen(t, reopen, e)
	backendtest.LosesData(t, reopen, e.Clear)
	at := func(addr string) backends.Store { return driver.Open(t, "firestore://p/c?endpoint=http://"+addr) }
	backendtest.WrongAddresses(t, at)
	backendtest.Refuses(t, at(e.Addr()+"/elsewhere"), backendtest.Permanent, "unset FIRESTORE_EMULATOR_HOST")
	foreign := "http://" + e.Addr() + "/v1/projects/p/databases/(default)/documents/c?documentId=k:foreign"
	if _, err := (&httpclient.HTTP{Exact: true}).Ask(t.Context(), "POST", foreign, nil, struct{}{}, new(any)); err != nil {
		t.Fatal(err)
	}
	backendtest.Foreign(t, at(e.Addr()))
}

func TestIncompleteResponses(t *testing.T) {
	for body, want := range map[string]string{`[]`: "has no server timestamp", `[{"error":{"message":"too slow"}}]`: "was truncated: too slow"} {
		s := driver.Open(t, "firestore://p/c?endpoint=http://"+backendtest.AnsweringHTTP(t, 200, body))
		if err := backendtest.Try(t.Context(), s, "k"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", body, err)
		}
	}
}

// Each error from Google is reported with a remedy. The responses are those of the real service,
// which no emulator returns.
func TestRefusals(t *testing.T) {
	tokens := backendtest.AnsweringHTTP(t, 200, `{"access_token":"t","expires_in":3600}`)
	file := filepath.Join(t.TempDir(), "credentials.json")
	text := `{"type":"authorized_user","client_id":"c","client_secret":"s","refresh_token":"r","token_uri":"http://` + tokens + `"}`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for body, remedy := range map[string]string{
		`{"error":{"code":403,"status":"PERMISSION_DENIED","message":"Missing or insufficient permissions."}}`:                                           "roles/datastore.user",
		`{"error":{"code":403,"status":"PERMISSION_DENIED","message":"It is disabled.","details":[{"reason":"SERVICE_DISABLED"}]}}`:                      "gcloud services enable firestore",
		`{"error":{"code":401,"status":"UNAUTHENTICATED"}}`:                                                                                              "still exist",
		`{"error":{"code":404,"status":"NOT_FOUND","message":"The database (default) does not exist for project project"}}`:                              "gcloud firestore databases create",
		`{"error":{"code":400,"status":"FAILED_PRECONDITION","message":"The API is not available for Firestore in Datastore Mode database (default)."}}`: "native mode",
	} {
		var code int
		_, _ = fmt.Sscanf(body, `{"error":{"code":%d`, &code)
		store := driver.Open(t, "firestore://project/lockrun?credentials="+file+"&endpoint=http://"+backendtest.AnsweringHTTP(t, code, "["+body+"]"))
		_, _, err := store.Swap(t.Context(), "k/x", "", nil)
		backendtest.Fails(t, err, backendtest.Permanent, remedy)
		backendtest.Findings(t, store, "^failed write: .*"+remedy)
	}
}

func TestWrongURLs(t *testing.T) {
	backendtest.WrongURLs(t, firestore.Open, map[string]string{
		"firestore://project":                     "firestore://project/collection",
		"firestore://project/a/b":                 "firestore://project/collection",
		"firestore://user@project/a":              "firestore://project/collection",
		"firestore://project/a?endpoint=ftp://x":  "endpoint=https://HOST",
		"firestore://p/a?endpoint=x&emulator=y:1": "only one of them",
		"firestore://p/a?emulator=":               "the emulator parameter is empty",
		"firestore://p/a?quota_project=My+Name":   "not a valid project ID",
		"firestore://project/a?collection=b":      "supported parameters: database",
		"firestore://example.com:project/a/b/c":   "",
	})
}

func TestQuotaExceeded(t *testing.T) {
	t.Setenv("FIRESTORE_EMULATOR_HOST", "")
	s := driver.Open(t, "firestore://p/c")
	backendtest.Fails(t, s.Fail(&httpclient.Answer{Status: 429}), backendtest.Temporary, "quotas.*project p")
}

func TestFalseSuccesses(t *testing.T) {
	at := func(addr string) backends.Store { return driver.Open(t, "firestore://p/c?endpoint=http://"+addr) }
	responsetest.Run(t, at, nil)

	s := at(backendtest.AnsweringHTTP(t, 200, `{"commitTime":"2026-01-01T00:00:00Z","writeResults":[{}]}`))
	if written, _, err := s.Swap(t.Context(), "k/x", "", nil); err == nil {
		t.Errorf("Swap returned %+v for a response without an update time", written)
	}

	old := at(backendtest.AnsweringHTTP(t, 200, "[]")).(*firestore.Store).Layout0(time.Minute)
	if _, err := old.Keys(t.Context()); err == nil {
		t.Error("an empty response was accepted as a listing of the old layout")
	}
}
