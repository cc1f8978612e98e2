package httpclient

import (
	"net/http"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestHTTPReconnectsAfterAReadOnlyRejection(t *testing.T) {
	clients := make(chan string, 2)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		clients <- r.RemoteAddr
		http.Error(w, "Write operations are not allowed.", http.StatusForbidden)
	})

	var c HTTP
	for range 2 {
		if _, err := c.Do(t.Context(), "PUT", url, nil, nil); err == nil || backends.IsPermanent(err) {
			t.Fatalf("got %v, want a temporary error", err)
		}
	}
	if first, second := <-clients, <-clients; first == second {
		t.Error("the connection was reused")
	}
}
