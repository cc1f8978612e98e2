package testscripts

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// pingRecorder is an HTTP server that records the pings that it receives.
type pingRecorder struct {
	*httptest.Server
	mu       sync.Mutex
	requests []string // "METHOD path?query", in order of arrival
}

func pingServer(t *testing.T, start func(*httptest.Server)) *pingRecorder {
	p := &pingRecorder{}
	p.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.requests = append(p.requests, r.Method+" "+r.URL.RequestURI())
		var record struct{ Key string }
		if body, _ := io.ReadAll(r.Body); json.Unmarshal(body, &record) != nil || record.Key == "" {
			t.Errorf("the ping's body is %q, want a JSON record with a key", body)
		}
	}))
	start(p.Server)
	t.Cleanup(p.Close)
	return p
}

// takeRequests returns the requests received since the previous call.
func (p *pingRecorder) takeRequests() (requests []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	requests, p.requests = p.requests, nil
	return requests
}

// Pings follow the Healthchecks protocol: /start, the bare URL for a success, /N for exit code N,
// /fail and /log.
func TestPing(t *testing.T) {
	t.Parallel()
	h, p := exampleHost(t), pingServer(t, (*httptest.Server).Start)
	down := []string{"--backend", "redis://127.0.0.1:1/0", "--backend-timeout", "200ms"}
	h.hold("held", 0)
	h.lockrun(0, "--key", "once", "--run-id", "r", "--", "true")
	h.lockrun(1, "--key", "failed", "--run-id", "r", "--", "false")
	h.lockrun(0, "acquire", "--key", "running", "--run-id", "r", "--ttl", "1h")
	for _, c := range []struct {
		code int
		args []string
		want string
	}{
		{0, []string{"--key", "k", "--", "true"}, "/start "},
		{75, []string{"--key", "k", "--", "sh", "-c", "exit 75"}, "/start /75"}, // the job's own 75 is not a skip
		{143, []string{"--key", "k", "--", "sh", "-c", "kill -TERM $$"}, "/start /143"},
		{0, []string{"--key", "k", "--timeout", "50ms", "--exit-code", "timeout=0", "--", "sleep", "1000"}, "/start /124"}, // --exit-code does not affect pings
		{127, []string{"--key", "k", "--", "/nonexistent"}, "/127"},
		{0, []string{"--key", "held", "--exit-code", "skipped=0", "--", "true"}, "/log"},
		{76, []string{"--key", "once", "--run-id", "r", "--", "true"}, ""}, // no ping: reporting was up to the earlier run
		{75, []string{"--key", "failed", "--run-id", "r", "--standby", "1m", "--", "true"}, ""},
		{75, []string{"--key", "running", "--run-id", "r", "--", "true"}, ""},
		{75, []string{"--key", "running", "--run-id", "other", "--", "true"}, "/log"},
		{0, append(down, "--key", "k", "--exit-code", "unavailable=0", "--", "true"), "/fail"},
		{75, append(down, "--key", "k", "--on-unavailable", "skip", "--", "true"), "/log"},
		{79, []string{"--key", "gone", "--ttl", "30s", "--heartbeat", "50ms", "--", "sh", "-c", "lockrun unlock gone --force; exec sleep 1000"}, "/start /fail"},
	} {
		h.lockrun(c.code, append([]string{"--ping", p.URL + "/ping/uuid?create=1"}, c.args...)...)
		var got []string
		for _, a := range p.takeRequests() {
			path, ok := strings.CutPrefix(a, "POST /ping/uuid")
			path, ok2 := strings.CutSuffix(path, "?create=1")
			if !ok || !ok2 {
				t.Errorf("%v: unexpected request %s", c.args, a)
			}
			got = append(got, path)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%v: pinged %q, want %q", c.args, got, c.want)
		}
	}
}

func TestPingPairsTheStartAndEndOfRunsThatMayOverlap(t *testing.T) {
	t.Parallel()
	h, p := exampleHost(t), pingServer(t, (*httptest.Server).Start)
	start := regexp.MustCompile(`^POST /check/start\?create=1&rid=([0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$`)

	used := map[string]bool{}
	for _, option := range []string{"--slots=2", "--on-lost=continue", "--on-unavailable=run"} {
		h.lockrun(1, "--key", "k", option, "--ping", p.URL+"/check?create=1", "--", "false")

		requests := append(p.takeRequests(), "", "")
		found := start.FindStringSubmatch(requests[0])
		if found == nil || requests[1] != "POST /check/1?create=1&rid="+found[1] || used[found[1]] {
			t.Fatalf("with %s, lockrun pinged %q, want a start and an end with the same new rid", option, requests)
		}
		used[found[1]] = true
	}
}

func TestPingOverTLS(t *testing.T) {
	t.Parallel()
	h, p := exampleHost(t), pingServer(t, (*httptest.Server).StartTLS)
	output := h.lockrun(0, "--key", "k", "--hook-timeout", "5s", "--ping", p.URL+"/hunter2", "--", "true").stderr()
	if !strings.Contains(output, "certificate") || strings.Contains(output, "hunter2") {
		t.Errorf("for an untrusted certificate, stderr is %q, want a certificate error without the URL's secret", output)
	}
	roots := filepath.Join(h.dir, "ca.pem")
	testutil.WriteFile(t, roots, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate().Raw})), 0o644)
	h.with("SSL_CERT_FILE="+roots).lockrun(0, "--key", "k", "--ping", p.URL+"/hunter2", "--", "true").silent()
	if requests := p.takeRequests(); !slices.Equal(requests, []string{"POST /hunter2/start", "POST /hunter2"}) {
		t.Errorf("pinged %q", requests)
	}
}
