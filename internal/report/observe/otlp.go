package observe

import (
	"encoding/binary"
	"math"
	"strings"
	"time"
)

// This file encodes one span as an opentelemetry-proto ExportTraceServiceRequest, and decodes the
// responses. The field numbers of these messages never change. The code avoids the protobuf
// library, which would register all its types at the start of every run, even without tracing.

// otlpSpan is a span that has ended.
type otlpSpan struct {
	trace, id, parent     []byte
	flags                 byte // W3C Trace Context flags
	state, name           string
	began, started, ended time.Time // started becomes a span event unless it is zero
	attributes, resource  []attribute
	failure               string // error message, or "" if the run did not fail
}

// attribute is a key-value pair whose value is a string, an int64 or a float64.
type attribute struct {
	key   string
	value any
}

const (
	kindInternal = 1
	statusError  = 2

	flagKnowsIfRemote, flagRemoteParent = 0x100, 0x200
)

func (s otlpSpan) encode() []byte {
	var span message
	span.bytes(1, s.trace)
	span.bytes(2, s.id)
	span.text(3, s.state)
	span.bytes(4, s.parent)
	span.text(5, s.name)
	span.varint(6, kindInternal)
	span.time(7, s.began)
	span.time(8, s.ended)
	span.attributes(9, s.attributes)

	if !s.started.IsZero() {
		var event message
		event.time(1, s.started)
		event.text(2, "started")
		span.bytes(11, event)
	}

	if s.failure != "" {
		var status message
		status.text(2, s.failure)
		status.varint(3, statusError)
		span.bytes(15, status)
	}

	flags := uint32(s.flags) | flagKnowsIfRemote
	if s.parent != nil {
		flags |= flagRemoteParent
	}
	span.fixed32(16, flags)

	var scope, scopeSpans message
	scope.text(1, "lockrun")
	scopeSpans.bytes(1, scope)
	scopeSpans.bytes(2, span)

	var resource, resourceSpans message
	resource.attributes(1, s.resource)
	resourceSpans.bytes(1, resource)
	resourceSpans.bytes(2, scopeSpans)

	var export message
	export.bytes(1, resourceSpans)
	return export
}

// decodePartialSuccess reads an ExportTraceServiceResponse.
func decodePartialSuccess(response message) (rejected bool, why string) {
	_, partial := response.find(1)
	spans, _ := partial.find(1)
	_, text := partial.find(2)

	return spans > 0, string(text)
}

// decodeStatus returns the text of a google.rpc.Status, which explains a failure.
func decodeStatus(status message) string {
	_, text := status.find(2)
	return string(text)
}

// message is a message in the protobuf wire format. Each method except find appends the field with
// the given number.
type message []byte

// The wire types.
const (
	wireVarint  = 0
	wireFixed64 = 1
	wireBytes   = 2
	wireFixed32 = 5
)

func (m *message) tag(field, wire uint64) { *m = binary.AppendUvarint(*m, field<<3|wire) }

func (m *message) varint(field, value uint64) {
	m.tag(field, wireVarint)
	*m = binary.AppendUvarint(*m, value)
}

func (m *message) fixed32(field uint64, value uint32) {
	m.tag(field, wireFixed32)
	*m = binary.LittleEndian.AppendUint32(*m, value)
}

func (m *message) fixed64(field, value uint64) {
	m.tag(field, wireFixed64)
	*m = binary.LittleEndian.AppendUint64(*m, value)
}

func (m *message) bytes(field uint64, value []byte) {
	m.tag(field, wireBytes)
	*m = binary.AppendUvarint(*m, uint64(len(value)))
	*m = append(*m, value...)
}

// text appends a string field. It replaces invalid UTF-8, which would make a receiver drop the
// whole request.
func (m *message) text(field uint64, value string) {
	m.bytes(field, []byte(strings.ToValidUTF8(value, "\uFFFD")))
}

func (m *message) time(field uint64, t time.Time) { m.fixed64(field, uint64(t.UnixNano())) }

func (m *message) attributes(field uint64, all []attribute) {
	for _, a := range all {
		var value message
		switch v := a.value.(type) {
		case string:
			value.text(1, v)
		case int64:
			value.varint(3, uint64(v))
		case float64:
			value.fixed64(4, math.Float64bits(v))
		}

		var pair message
		pair.text(1, a.key)
		pair.bytes(2, value)
		m.bytes(field, pair)
	}
}

// find returns the value of a varint field as number, or of a length-delimited field as content.
// Both are zero if the field is missing or the message is malformed.
func (m message) find(field uint64) (number uint64, content message) {
	varint := func() uint64 {
		value, size := binary.Uvarint(m)
		if size <= 0 {
			size = len(m)
		}
		m = m[size:]
		return value
	}

	for len(m) > 0 {
		var value, size uint64

		tag := varint()
		switch tag & 7 {
		case wireVarint:
			value = varint()
		case wireBytes:
			size = varint()
		case wireFixed32:
			size = 4
		case wireFixed64:
			size = 8
		default:
			return 0, nil
		}

		if size > uint64(len(m)) {
			return 0, nil
		}
		if tag>>3 == field {
			return value, m[:size]
		}
		m = m[size:]
	}
	return 0, nil
}
