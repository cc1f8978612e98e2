package observe

import (
	"strings"
	"time"

	otlp "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// encodeSpan returns the request that exports span. source identifies the program and its host.
func encodeSpan(span *trace.Span, source []*common.KeyValue) ([]byte, error) {
	return proto.Marshal(&otlp.ExportTraceServiceRequest{ResourceSpans: []*trace.ResourceSpans{{
		Resource:   &resource.Resource{Attributes: source},
		ScopeSpans: []*trace.ScopeSpans{{Scope: &common.InstrumentationScope{Name: "lockrun"}, Spans: []*trace.Span{span}}},
	}}})
}

// decodePartialSuccess reads the body of a successful response.
func decodePartialSuccess(body []byte) (rejected bool, why string) {
	var response otlp.ExportTraceServiceResponse
	_ = proto.Unmarshal(body, &response) // without a valid body, the status code suffices

	return response.GetPartialSuccess().GetRejectedSpans() > 0, response.GetPartialSuccess().GetErrorMessage()
}

// decodeStatus returns the text of a google.rpc.Status, which explains a failure. A span's status has
// its text in the same field, which saves a dependency.
func decodeStatus(body []byte) string {
	var status trace.Status
	_ = proto.Unmarshal(body, &status) // without a valid body, the status code suffices

	return status.GetMessage()
}

// attribute converts a string, an int64 or a float64.
func attribute(key string, value any) *common.KeyValue {
	converted := new(common.AnyValue)
	switch v := value.(type) {
	case string:
		converted.Value = &common.AnyValue_StringValue{StringValue: validText(v)}
	case int64:
		converted.Value = &common.AnyValue_IntValue{IntValue: v}
	case float64:
		converted.Value = &common.AnyValue_DoubleValue{DoubleValue: v}
	}
	return &common.KeyValue{Key: validText(key), Value: converted}
}

// validText replaces invalid UTF-8, which protobuf does not allow in a string.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func unixNano(t time.Time) uint64 { return uint64(t.UnixNano()) }
