package kafka

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"reflect"
	"slices"
	"testing"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// replayConn is a connection that reads from memory.
type replayConn struct {
	net.Conn
	io.Reader
}

func (c replayConn) Read(p []byte) (int, error) { return c.Reader.Read(p) }

// populate gives every list and string in v some content, so that a seed covers all fields.
func populate(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("text")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0))
	case reflect.Struct:
		for _, field := range v.Fields() {
			populate(field)
		}
	}
}

// FuzzResponse checks the framing and decoding of the response to each kind of request.
func FuzzResponse(f *testing.F) {
	requests := []request{produceRequest{}, fetchRequest{}, offsetsRequest{}, metadataRequest{},
		configsRequest{}, createRequest{}, handshakeRequest{}, loginRequest{}}

	encode := func(t testing.TB, response any) []byte {
		body, err := protocol.Marshal(untagged, reflect.ValueOf(response).Elem().Interface())
		if err != nil {
			t.Fatal(err)
		}
		frame := binary.BigEndian.AppendUint32(nil, uint32(4+len(body)))
		return append(binary.BigEndian.AppendUint32(frame, correlationID), body...)
	}
	decode := func(r request, frame []byte) (any, error) {
		return readResponse(protocol.NewConn(replayConn{Reader: bytes.NewReader(frame)}, ""), r)
	}

	for i, r := range requests {
		response := r.api().response
		populate(reflect.ValueOf(response).Elem())

		frame := encode(f, response)
		if got, err := decode(r, frame); err != nil || !reflect.DeepEqual(got, response) {
			f.Fatalf("%+v was decoded as %+v, %v", response, got, err)
		}
		f.Add(uint8(i), frame)
	}

	f.Fuzz(func(t *testing.T, kind uint8, frame []byte) {
		r := requests[int(kind)%len(requests)]

		var response any
		var err error
		fuzztest.LimitMemory(t, len(frame), func() { response, err = decode(r, frame) })
		if err != nil {
			return
		}

		written := encode(t, response)
		if again, err := decode(r, written); err != nil || !bytes.Equal(encode(t, again), written) {
			t.Errorf("%+v became %+v after a round trip: %v", response, again, err)
		}
	})
}

// FuzzBatches checks how the records of a fetch response are split into batches. A broker may
// truncate the last batch, and whatever follows a complete batch must not affect that batch.
func FuzzBatches(f *testing.F) {
	second, err := packBatch(&record{name: "k/b", recordHeader: recordHeader{ID: "2"}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte("document"), second)
	f.Add([]byte{}, second[:len(second)-1])

	f.Fuzz(func(t *testing.T, data, rest []byte) {
		// The decompressors of kafka-go allocate buffers of several megabytes, so allow no codec
		// other than gzip. Its position depends on the format version.
		const magic, oldAttributes, attributes, otherCodecs = 16, 17, 22, 0b110
		rest = slices.Clone(rest)
		if len(rest) > attributes && rest[magic] == 2 {
			rest[attributes] &^= otherCodecs
		} else if len(rest) > oldAttributes {
			rest[oldAttributes] &^= otherCodecs
		}

		first, err := packBatch(&record{name: "k/a", data: data, recordHeader: recordHeader{ID: "1"}})
		if err != nil {
			t.Fatal(err)
		}
		stream := slices.Concat(first, rest)

		var got []*record
		fuzztest.LimitMemory(t, len(data)+len(rest), func() { got = unpackBatches(stream) })

		if len(got) == 0 || got[0].name != "k/a" || got[0].ID != "1" || !bytes.Equal(got[0].data, data) {
			t.Errorf("a record with the data %q was decoded as %+v", data, got)
		}
		if got := unpackBatches(first[:len(rest)%len(first)]); len(got) > 0 {
			t.Errorf("a truncated batch was decoded as %+v", got[0])
		}
	})
}
