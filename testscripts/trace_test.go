package testscripts

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// export is an OTLP request with one span, decoded with OpenTelemetry's own protobuf types.
type export struct {
	*trace.Span
	request *http.Request
	values  map[string]any // the attributes of the span and of its resource
}

// traceServer starts an OTLP receiver. It returns the URL, and a function that returns the only
// export received since the previous call.
func traceServer(t *testing.T) (string, func() export) {
	exports := make(chan export, 10)

	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		var decoded collector.ExportTraceServiceRequest
		if err := proto.Unmarshal(body, &decoded); err != nil || r.Header.Get("Content-Type") != "application/x-protobuf" {
			t.Errorf("invalid export with Content-Type %q: %v", r.Header.Get("Content-Type"), err)
		}

		for _, resource := range decoded.ResourceSpans {
			for _, span := range resource.ScopeSpans[0].Spans {
				exports <- export{Span: span, request: r, values: valuesOf(append(span.Attributes, resource.Resource.Attributes...))}
			}
		}
	}))
	t.Cleanup(server.Close)

	return server.URL, func() export {
		t.Helper()
		if len(exports) != 1 {
			t.Fatalf("%d spans were sent, want one", len(exports))
		}
		return <-exports
	}
}

func valuesOf(attributes []*common.KeyValue) map[string]any {
	values := map[string]any{}
	for _, a := range attributes {
		switch v := a.Value.Value.(type) {
		case *common.AnyValue_StringValue:
			values[a.Key] = v.StringValue
		case *common.AnyValue_IntValue:
			values[a.Key] = v.IntValue
		case *common.AnyValue_DoubleValue:
			values[a.Key] = v.DoubleValue
		}
	}
	return values
}

func (e export) has(t *testing.T, want map[string]any) {
	t.Helper()
	for name, value := range want {
		if e.values[name] != value {
			t.Errorf("%s is %#v, want %#v", name, e.values[name], value)
		}
	}
}

func TestTrace(t *testing.T) {
	t.Parallel()
	h := exampleHost(t)
	endpoint, sent := traceServer(t)
	const traceID, parent = "0123456789abcdef0123456789abcdef", "00000000000000a1"

	h.sub("a run continues a trace and propagates it", func(h *host) {
		h = h.with("TRACEPARENT=00-"+traceID+"-"+parent+"-01", "TRACESTATE=a=b", "LOCKRUN_TRACE="+endpoint,
			"OTEL_EXPORTER_OTLP_HEADERS=api-key=a%20b", "OTEL_RESOURCE_ATTRIBUTES=deployment.environment.name=staging")
		job := h.lockrun(0, "--key", "k", "--run-id", "r", "-c", `echo $TRACEPARENT $LOCKRUN_TOKEN $LOCKRUN_TRACE`)

		e := sent()
		e.has(h.t, map[string]any{"lockrun.outcome": "succeeded", "lockrun.run_id": "r", "lockrun.exit_code": int64(0),
			"lockrun.waited_s": 0.0, "service.name": "lockrun", "deployment.environment.name": "staging"})
		if want := fmt.Sprintf("00-%s-%x-01 %d\n", traceID, e.SpanId, e.values["lockrun.token"]); job.stdout() != want {
			h.t.Errorf("the job got %q, want %q", job.stdout(), want)
		}

		got := fmt.Sprintf("%s %x %x %s %x %v", e.Name, e.TraceId, e.ParentSpanId, e.TraceState, e.Flags, e.Status.GetCode())
		if want := "k " + traceID + " " + parent + " a=b 301 STATUS_CODE_UNSET"; got != want {
			h.t.Errorf("the span is %q, want %q", got, want)
		}
		if len(e.Events) != 1 || e.Events[0].TimeUnixNano < e.StartTimeUnixNano || e.Events[0].TimeUnixNano > e.EndTimeUnixNano {
			h.t.Errorf("the command's start is not within the span: %v", e.Span)
		}
		if e.request.URL.Path != "/v1/traces" || e.request.Header.Get("Api-Key") != "a b" {
			h.t.Errorf("the export was sent to %s with the headers %v", e.request.URL, e.request.Header)
		}

		h.lockrun(76, "--key", "k", "--run-id", "r", "--", "true")
		sent().has(h.t, map[string]any{"lockrun.outcome": "done"})
		if history := h.lockrun(0, "history", "--json", "k").stdout(); strings.Count(history, `"trace_id":"`+traceID) != 2 {
			h.t.Errorf("the history lacks the trace: %s", history)
		}
	})

	h.sub("a failure begins a trace of its own", func(h *host) {
		h.with("TRACEPARENT=nonsense").lockrun(3, "--key", "k", "--trace", endpoint+"/otlp", "--keep-output", "1KB", "-c", "echo oops; exit 3")

		e := sent()
		e.has(h.t, map[string]any{"lockrun.outcome": "failed", "lockrun.exit_code": int64(3), "lockrun.output": nil})
		if len(e.TraceId) != 16 || len(e.ParentSpanId) != 0 || e.Status.GetCode() != trace.Status_STATUS_CODE_ERROR || e.request.URL.Path != "/otlp" {
			h.t.Errorf("%s got %v", e.request.URL, e.Span)
		}
	})

	h.sub("the span covers the wait", func(h *host) {
		h.lockrun(0, "acquire", "--key", "held", "--ttl", "1h")
		h.lockrun(75, "--key", "held", "--trace", endpoint, "--wait", "1s", "--", "true")

		e := sent()
		waited, _ := e.values["lockrun.waited_s"].(float64)
		if e.EndTimeUnixNano-e.StartTimeUnixNano < 1e9 || waited > float64(e.EndTimeUnixNano-e.StartTimeUnixNano)/1e9 || e.Status != nil {
			h.t.Errorf("the span is %v", e.Span)
		}
	})

	h.sub("a receiver that is down changes nothing, and its URL stays secret", func(h *host) {
		const down = "http://ann:hunter2@127.0.0.1:1/hunter2?key=hunter2"
		r := h.lockrun(0, "--key", "k", "--trace", down, "--hook-timeout", "300ms", "--", "true").wantsMessage("lockrun: warning: --trace export: ")
		wrong := h.lockrun(64, "--key", "k", "--trace", "grpc://hunter2", "--", "true")

		if output := r.stderr() + wrong.stderr(); strings.Contains(output, "hunter2") {
			h.t.Errorf("stderr contains the URL's secret: %q", output)
		}
	})
}
