package observe

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"
)

func partialSuccess(rejected int64, why string) string {
	body, _ := proto.Marshal(&otlp.ExportTraceServiceResponse{
		PartialSuccess: &otlp.ExportTracePartialSuccess{RejectedSpans: rejected, ErrorMessage: why},
	})
	return string(body)
}

// The collector sends each response once, and accepts any later request.
func TestExportHandlesCollectorResponses(t *testing.T) {
	const status = "\x08\x10\x12\x0fbad key hunter2" // a google.rpc.Status with a code and a message

	for name, c := range map[string]struct {
		code               int
		header, body, path string
		credentials        bool
		requests           int32
		wantErr            string
	}{
		"success": {code: 200, requests: 1},
		"429":     {code: 429, requests: 2},
		"502":     {code: 502, requests: 2},
		"503":     {code: 503, requests: 2},
		"504":     {code: 504, requests: 2},
		"500":     {code: 500, requests: 1, wantErr: "responded with 500"},
		"501":     {code: 501, requests: 1, wantErr: "responded with 501"},

		"a long Retry-After": {code: 503, header: "Retry-After: 5", requests: 1, wantErr: "responded with 503"},
		"a Retry-After date": {code: 429, header: "Retry-After: Fri, 01 Jan 2100 00:00:00 GMT", requests: 1, wantErr: "responded with 429"},
		"a reason":           {code: 401, body: status, credentials: true, requests: 1, wantErr: "401 Unauthorized (bad key xxxxx)"},
		"a truncated reason": {code: 400, body: status[:6], requests: 1, wantErr: "400 Bad Request"},
		"a rejected span":    {code: 200, body: partialSuccess(1, "too\nold"), requests: 1, wantErr: "rejected the span (too"},
		"only a warning":     {code: 200, body: partialSuccess(0, "upgrade"), requests: 1},
		"a web page":         {code: 200, header: "Content-Type: text/html", requests: 1, wantErr: "usually on port 4318"},
		"an incomplete path": {code: 404, path: "/hunter2", requests: 1, wantErr: "append /v1/traces"},
		"no receiver":        {code: 404, requests: 1, wantErr: "for /v1/traces"},

		"a redirect":                  {code: 308, header: "Location: /new", requests: 2},
		"a redirect to a GET":         {code: 302, header: "Location: /new", requests: 1, wantErr: "target of the redirect"},
		"a redirect with credentials": {code: 308, header: "Location: /new", credentials: true, requests: 1, wantErr: "target of the redirect"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			var requests atomic.Int32
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if requests.Add(1) > 1 {
					return
				}

				w.Header().Set("Content-Type", protobuf)
				if name, value, found := strings.Cut(c.header, ": "); found {
					w.Header().Set(name, value)
				}
				w.WriteHeader(c.code)
				fmt.Fprint(w, c.body)
			}))
			defer server.Close()

			header := http.Header{}
			if c.credentials {
				header.Set("Api-Key", "hunter2")
			}
			to, _ := newCollector(server.URL+c.path, header)
			to.timeout = 4 * time.Second // allow for a busy machine

			got := fmt.Sprint(to.export(t.Context(), []byte("span")))
			if !strings.Contains(got, cmp.Or(c.wantErr, "<nil>")) || strings.Contains(got, "hunter2") || requests.Load() != c.requests {
				t.Errorf("export sent %d requests and returned %q", requests.Load(), got)
			}
		})
	}
}

// The export must give up before the context's deadline, which stands for --hook-timeout.
func TestExportTimesOutOnUnresponsiveCollector(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), ample)
	defer cancel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ctx.Done() }))
	t.Cleanup(server.Close)

	to, _ := newCollector(server.URL, nil)
	if err := to.export(ctx, nil); err == nil || ctx.Err() != nil || to.timeout > 2*time.Second {
		t.Errorf("export with a timeout of %s returned %v, want an error within 2s", to.timeout, err)
	}
}
