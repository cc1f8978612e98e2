package web

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAllowedHosts(t *testing.T) {
	hosts := AllowedHosts{Port: 9170, Names: []string{"Jobs.Example", "other.example.:9170"}}
	for header, want := range map[string]bool{
		"127.0.0.1:9170": true, "[::1]:9170": true, "192.0.2.1:9170": true, "": true,
		"localhost:9170": true, "LOCALHOST.:9170": true, "jobs.localhost:9170": true,
		"jobs.example:9170": true, "jobs.example.:9170": true, "other.example:9170": true,
		"proxy.example": true, "jobs.example:8443": true, "localhost:8080": true,

		"rebind.example:9170": false, "rebind.example.:9170": false, "rebind.example:09170": false,
		"localhost.rebind.example:9170": false, "127.0.0.1.rebind.example:9170": false,
		"notlocalhost:9170": false, "a.jobs.example:9170": false, "rebind.example:8080": false, "rebind.example:80": false,
	} {
		if hosts.admits(header) != want {
			t.Errorf("admits(%q) = %v, want the opposite", header, !want)
		}
	}

	if (AllowedHosts{Port: 80}).admits("rebind.example") {
		t.Error("a name without a port is admitted on port 80")
	}
	if !(AllowedHosts{}).admits("any.example:9170") {
		t.Error("the zero value rejects a host name")
	}
}

func TestOnlyHealthzAcceptsAnyHost(t *testing.T) {
	o := optionsFor(newShop(morning))
	o.Hosts = AllowedHosts{Port: 9170}
	h := New(t.Context(), o)

	for path, want := range map[string]int{
		"/healthz": 200, "/prefix/healthz": 200, "/metrics": 403, "/prefix/metrics": 403,
		"/": 403, "/job?key=a": 403, "/api/status": 403, "/api/history": 403, "/events": 403, "/metrics/../api/history": 403,
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://rebind.example:9170"+path, nil))
		if w.Code != want {
			t.Errorf("%s: got status %d, want %d", path, w.Code, want)
		}
	}
}
