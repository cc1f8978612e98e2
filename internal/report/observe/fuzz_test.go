package observe

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzCollectorResponse checks the decoding of OTLP responses.
func FuzzCollectorResponse(f *testing.F) {
	f.Add(http.StatusOK, "", []byte("\x0a\x0b\x08\x01\x12\x07too old"))
	f.Add(http.StatusTooManyRequests, "3", []byte("\x08\x08\x12\x0aslow\ndown."))
	f.Add(http.StatusServiceUnavailable, "Mon, 02 Jan 2006 15:04:05 GMT", []byte("\x12\xff\xff\xff\xff\x0f"))

	c := collector{url: &url.URL{Scheme: "http", Host: "collector"}, header: http.Header{"Api-Key": {"secret"}}}

	f.Fuzz(func(t *testing.T, status int, retryAfter string, body []byte) {
		var err error
		fuzztest.LimitMemory(t, len(retryAfter)+len(body), func() {
			err = c.checkResponse(&http.Response{
				StatusCode: status,
				Header:     http.Header{"Content-Type": {protobuf}, "Retry-After": {retryAfter}},
				Body:       io.NopCloser(bytes.NewReader(body)),
			})
		})

		if err == nil && status/100 != 2 {
			t.Errorf("status %d counts as a success", status)
		}
		if err != nil && strings.ContainsAny(err.Error(), "\n\r\x1b") {
			t.Errorf("the error contains control characters: %q", err)
		}
	})
}

// FuzzTraceVariables checks the parsers of TRACEPARENT and of the lists in OTEL_ variables.
func FuzzTraceVariables(f *testing.F) {
	f.Add("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01")
	f.Add(" 01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-ff-future")
	f.Add("api-key=a%2Cb, team = ops,,")

	f.Fuzz(func(t *testing.T, value string) {
		var (
			span   Span
			pairs  []pair
			header http.Header
		)
		fuzztest.LimitMemory(t, len(value), func() {
			span.trace, span.id, span.flags = parseTraceparent(value)
			pairs, _ = parsePairs(value)
			header, _ = exporterHeader([]string{"OTEL_EXPORTER_OTLP_HEADERS=" + value})
		})

		if span.trace != nil {
			fields := strings.TrimPrefix(span.Variables()[0], "TRACEPARENT=00")
			if !strings.HasPrefix(strings.TrimSpace(value)[2:], fields) {
				t.Errorf("%q was passed on as %q", value, span.Variables())
			}
		}

		var list string
		for _, p := range pairs {
			list += fmt.Sprintf("%s=%s,", percentEncode(p.name), percentEncode(p.value))
		}
		if again, valid := parsePairs(list); !valid || !slices.Equal(again, pairs) {
			t.Errorf("%q became %q after a round trip", pairs, again)
		}

		for name, values := range header {
			if strings.ContainsAny(name+strings.Join(values, ""), "\r\n\x00") {
				t.Errorf("the header %q: %q contains a control character", name, values)
			}
		}
	})
}

func percentEncode(s string) string { return strings.ReplaceAll(url.QueryEscape(s), "+", "%20") }
