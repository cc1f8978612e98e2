package web

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestASenderIsCachedOnlyForItsConnection(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/no-lookup" {
			r.RemoteAddr = ""
		}
		_, found := senderOf(r)
		fmt.Fprint(w, found)
	}))
	s.Config.ConnContext = ConnContext
	s.Start()
	defer s.Close()

	check := func(what, path, want string) {
		t.Helper()
		response, err := s.Client().Get(s.URL + path)
		testutil.Check(t, err)
		defer response.Body.Close()

		if got, _ := io.ReadAll(response.Body); string(got) != want {
			t.Errorf("%s: found = %s, want %s", what, got, want)
		}
	}

	check("the first request", "/", "true")
	check("the same connection", "/no-lookup", "true")
	s.Client().CloseIdleConnections()
	check("a new connection", "/no-lookup", "false")
}
