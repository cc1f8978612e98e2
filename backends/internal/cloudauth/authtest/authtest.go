// Package authtest provides test helpers for the cloudauth packages.
package authtest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// ServerTime is a server time that differs greatly from the local time.
var ServerTime = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)

// Signed returns a request signed by l, and closes l. If silent is true, the token service is
// expected to hang, so the timeout is short.
func Signed(t *testing.T, l httpclient.Login, silent bool) (*http.Request, error) {
	defer l.Close()

	limit := time.Minute
	if silent {
		limit = 50 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()

	r := httptest.NewRequestWithContext(ctx, "GET", "https://example.com/x", nil)
	return r, l.Sign(r, nil, ServerTime)
}

// Signs matches a pattern against the URL and headers of a signed request, or against the error.
func Signs(t *testing.T, l httpclient.Login, pattern string) {
	t.Helper()

	r, err := Signed(t, l, false)
	if err != nil {
		Matches(t, err.Error(), pattern)
		return
	}
	Matches(t, fmt.Sprint(r.URL, r.Header), pattern)
}

// Matches checks that text matches pattern, is a single line, and does not contain the tests'
// secret.
func Matches(t *testing.T, text, pattern string) {
	t.Helper()
	t.Log(text)

	if !regexp.MustCompile(pattern).MatchString(text) || strings.Contains(text, "\n") || strings.Contains(text, "s3cret") {
		t.Errorf("want %s", pattern)
	}
}

// Setenv sets environment variables from space-separated NAME=value pairs.
func Setenv(t *testing.T, variables string) {
	for variable := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

// File writes text to a temporary file and returns its path.
func File(t *testing.T, text string) string { return Put(t, filepath.Join(t.TempDir(), "file"), text) }

// Answering starts a server that responds to every request with status and text. If status is 0, it
// never responds.
func Answering(t *testing.T, status int, text string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status == 0 {
			_, _ = io.Copy(io.Discard, r.Body) // net/http detects a disconnect only after the body is read
			<-r.Context().Done()
			return
		}

		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		fmt.Fprint(w, text)
	}))
	t.Cleanup(s.Close)

	return s
}

// Put writes an executable file and returns its path.
func Put(t *testing.T, file, text string) string {
	t.Helper()
	return testutil.WriteFile(t, file, text, 0o700)
}

// SendNow signs a request within the default timeout, and returns its Authorization header or the
// error message.
func SendNow(t *testing.T, l httpclient.Login) string {
	ctx, cancel := context.WithTimeout(t.Context(), backends.DefaultTimeout)
	defer cancel()

	r := httptest.NewRequestWithContext(ctx, "GET", "/", nil)
	if err := l.Sign(r, nil, time.Now()); err != nil {
		return err.Error()
	}

	return r.Header.Get("Authorization")
}
