package cloudauth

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
	"github.com/lockrun/lockrun/internal/testserver"
)

func TestMain(m *testing.M) { testserver.WithoutClouds(m.Run) }

// serverTime is far from this host's.
var serverTime = time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)

// signed returns a request with credentials. It gives up soon only if the server is meant to be silent.
func signed(t *testing.T, l backends.Login, silent bool) (*http.Request, error) {
	defer l.Close()

	limit := time.Minute
	if silent {
		limit = 50 * time.Millisecond
	}
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()

	r := httptest.NewRequestWithContext(ctx, "GET", "https://example.com/x", nil)
	return r, l.Sign(r, nil, serverTime)
}

// signs matches a pattern against the URL and headers of a signed request, or against the error.
func signs(t *testing.T, l backends.Login, pattern string) {
	t.Helper()

	r, err := signed(t, l, false)
	if err != nil {
		matches(t, err.Error(), pattern)
		return
	}
	matches(t, fmt.Sprint(r.URL, r.Header), pattern)
}

// matches also checks that the text is one line, without the tests' secret.
func matches(t *testing.T, text, pattern string) {
	t.Helper()
	t.Log(text)

	if !regexp.MustCompile(pattern).MatchString(text) || strings.Contains(text, "\n") || strings.Contains(text, "s3cret") {
		t.Errorf("want %s", pattern)
	}
}

// setenv takes words like NAME=value.
func setenv(t *testing.T, variables string) {
	for variable := range strings.FieldsSeq(variables) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

func file(t *testing.T, text string) string { return put(t, filepath.Join(t.TempDir(), "file"), text) }

// answering is a server that says this, whatever it is asked. With status 0 it stays silent.
func answering(t *testing.T, status int, text string) *httptest.Server {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status == 0 {
			_, _ = io.Copy(io.Discard, r.Body) // else nobody notices that the client has gone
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
