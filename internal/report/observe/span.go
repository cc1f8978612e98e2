package observe

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
)

// Span is the trace span of a run. It is nil without --trace, and its methods then do nothing.
type Span struct {
	trace, id []byte
	parent    []byte // nil if the run begins a trace
	flags     byte
	env       []string
	began     time.Time // by this host's clock, like the job's own spans
}

// W3C Trace Context flags. Unknown flags must not be propagated.
const (
	flagSampled  = 1 // the span is recorded; always set for a run
	flagRandomID = 2 // the trace ID is random; applies to the whole trace
)

// StartSpan begins the span of a run. It continues the trace of TRACEPARENT in env, if that is
// valid.
func StartSpan(cfg *config.Config, env []string) *Span {
	if cfg.Trace == "" {
		return nil
	}

	s := &Span{id: randomID(8), env: env, began: time.Now()}
	s.trace, s.parent, s.flags = parseTraceparent(config.Variable(env, "TRACEPARENT"))
	s.flags = s.flags&flagRandomID | flagSampled
	if s.trace == nil {
		s.trace = randomID(16)
	}
	return s
}

func randomID(size int) []byte {
	id := make([]byte, size)
	rand.Read(id) // never fails
	return id
}

// parseTraceparent parses a W3C traceparent header, and returns zero values if it is invalid.
// Versions after 00 may have additional fields.
func parseTraceparent(text string) (trace, parent []byte, flags byte) {
	fields := strings.Split(strings.TrimSpace(text), "-")
	tooLong := fields[0] == "00" && len(fields) > 4
	if len(fields) < 4 || fields[0] == "ff" || tooLong {
		return nil, nil, 0
	}

	var values [4][]byte
	for i, size := range []int{1, 16, 8, 1} {
		value, err := hex.DecodeString(fields[i])
		zeroID := size > 1 && bytes.Equal(value, make([]byte, size))
		if err != nil || len(value) != size || zeroID || fields[i] != strings.ToLower(fields[i]) {
			return nil, nil, 0
		}
		values[i] = value
	}

	return values[1], values[2], values[3][0]
}

// TraceID returns the trace ID for the run's record, or "".
func (s *Span) TraceID() string {
	if s == nil {
		return ""
	}
	return hex.EncodeToString(s.trace)
}

// Variables returns the environment variables that make the job's spans children of s.
func (s *Span) Variables() []string {
	if s == nil {
		return nil
	}

	variables := []string{fmt.Sprintf("TRACEPARENT=00-%x-%x-%02x", s.trace, s.id, s.flags)}
	if s.parent == nil && config.Variable(s.env, "TRACESTATE") != "" { // TRACESTATE belongs to another trace
		variables = append(variables, "TRACESTATE=")
	}
	return variables
}

// Traced ends the run's span and exports it in the background.
func (o *Observers) Traced(s *Span, rec backends.Record) {
	if s == nil {
		return
	}

	span := s.end(rec, o.startedAt)

	source, err := resourceOf(s.env, rec.Host)
	if err != nil {
		o.ui.Warn("--trace export: %v", err)
	}

	o.traced = o.start(o.ctx, "--trace export", func(ctx context.Context) error {
		header, err := exporterHeader(s.env)
		if err != nil {
			return err
		}

		to, err := newCollector(o.cfg.Trace, header)
		if err != nil {
			return err
		}

		request, err := encodeSpan(span, source)
		if err != nil {
			return err
		}
		return to.export(ctx, request)
	})
}

// end returns the finished span of the run rec. started is when the command started, or zero if it
// never did.
func (s *Span) end(rec backends.Record, started time.Time) *trace.Span {
	span := &trace.Span{
		TraceId: s.trace, SpanId: s.id, ParentSpanId: s.parent,
		Flags:             uint32(s.flags) | uint32(trace.SpanFlags_SPAN_FLAGS_CONTEXT_HAS_IS_REMOTE_MASK),
		Name:              validText(rec.Key),
		Kind:              trace.Span_SPAN_KIND_INTERNAL,
		StartTimeUnixNano: unixNano(s.began),
		EndTimeUnixNano:   unixNano(s.began.Add(time.Since(s.began))), // monotonic, in case the clock was set back
		Attributes:        attributesOf(rec),
	}

	if s.parent != nil {
		span.Flags |= uint32(trace.SpanFlags_SPAN_FLAGS_CONTEXT_IS_REMOTE_MASK)
		span.TraceState = validText(config.Variable(s.env, "TRACESTATE"))
	}
	if !started.IsZero() {
		span.Events = []*trace.Span_Event{{Name: "started", TimeUnixNano: unixNano(started)}}
	}
	if !slices.Contains([]backends.Outcome{backends.Succeeded, backends.Skipped, backends.Done}, rec.Outcome) {
		span.Status = &trace.Status{Code: trace.Status_STATUS_CODE_ERROR, Message: validText(cmp.Or(rec.Reason, string(rec.Outcome)))}
	}
	return span
}

// attributesOf converts the record's non-null fields to span attributes. It omits the job's output,
// which may contain secrets.
func attributesOf(rec backends.Record) (all []*common.KeyValue) {
	rec.Output, rec.TraceID = "", ""

	var fields map[string]any
	_ = json.Unmarshal(recordJSON(rec), &fields) // freshly encoded JSON is valid

	for _, name := range slices.Sorted(maps.Keys(fields)) {
		value := fields[name]
		if number, is := value.(float64); is && !strings.HasSuffix(name, "_s") {
			value = int64(number) // a float64 represents even a token exactly
		}
		if value != nil {
			all = append(all, attribute("lockrun."+name, value))
		}
	}
	return all
}

// resourceOf returns the resource attributes, which identify the source of a span. If
// OTEL_RESOURCE_ATTRIBUTES is invalid, it returns an error together with the remaining attributes.
func resourceOf(env []string, host string) (all []*common.KeyValue, err error) {
	values := map[string]string{"service.name": "lockrun", "host.name": host}

	pairs, valid := parsePairs(config.Variable(env, "OTEL_RESOURCE_ATTRIBUTES"))
	if !valid {
		err = errors.New("OTEL_RESOURCE_ATTRIBUTES is ignored, because it is not a list like name=value,name=value")
	}

	for _, p := range pairs {
		values[p.name] = p.value
	}
	if name := config.Variable(env, "OTEL_SERVICE_NAME"); name != "" {
		values["service.name"] = name
	}

	for _, name := range slices.Sorted(maps.Keys(values)) {
		all = append(all, attribute(name, values[name]))
	}
	return all, err
}

// exporterHeader parses the standard OTLP exporter header variables, which typically carry
// credentials, such as "api-key=abc,team=ops".
func exporterHeader(env []string) (http.Header, error) {
	list := cmp.Or(config.Variable(env, "OTEL_EXPORTER_OTLP_TRACES_HEADERS"), config.Variable(env, "OTEL_EXPORTER_OTLP_HEADERS"))
	pairs, valid := parsePairs(list)

	header := http.Header{}
	for _, p := range pairs {
		plainName := strings.Trim(strings.ToLower(p.name), "abcdefghijklmnopqrstuvwxyz0123456789-_.") == ""
		valid = valid && plainName && !strings.ContainsAny(p.value, "\r\n\x00")
		header.Add(p.name, p.value)
	}

	if !valid {
		return nil, errors.New("OTEL_EXPORTER_OTLP_HEADERS or OTEL_EXPORTER_OTLP_TRACES_HEADERS is not a list like name=value,name=value")
	}
	return header, nil
}

type pair struct{ name, value string }

// parsePairs parses the name=value list of an OpenTelemetry environment variable. Names and values
// may be percent-encoded.
func parsePairs(list string) (pairs []pair, valid bool) {
	for item := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(item) == "" {
			continue
		}

		name, value, found := strings.Cut(item, "=")
		name, nameErr := url.PathUnescape(strings.TrimSpace(name))
		value, valueErr := url.PathUnescape(strings.TrimSpace(value))
		if !found || name == "" || nameErr != nil || valueErr != nil {
			return nil, false
		}

		pairs = append(pairs, pair{name, value})
	}
	return pairs, true
}
