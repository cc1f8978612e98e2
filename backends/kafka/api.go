package kafka

import (
	"encoding/binary"
	"io"
	"reflect"

	"github.com/segmentio/kafka-go/protocol"
)

// correlationID is the correlation ID of every request. readResponse checks it first, so that it
// does not trust the size field of a response from a server that is not Kafka.
const correlationID = 0x10c4

// untagged is the version that makes kafka-go's codec use all fields of a struct, without needing
// struct tags that list their versions.
const untagged = -1

// request is a struct with the fields of one version of a Kafka request, in wire order.
type request interface {
	api() api
}

// api describes a kind of request.
type api struct {
	key      protocol.ApiKey
	version  int16
	response any // pointer to an empty response
}

type requestHeader struct {
	Key, Version int16
	Correlation  int32
	ClientID     string
}

func writeRequest(w io.Writer, clientID string, r request) error {
	kind := r.api()

	header, err := protocol.Marshal(untagged,
		requestHeader{Key: int16(kind.key), Version: kind.version, Correlation: correlationID, ClientID: clientID})
	if err != nil {
		return err
	}
	body, err := protocol.Marshal(untagged, r)
	if err != nil {
		return err
	}

	frame := binary.BigEndian.AppendUint32(nil, uint32(len(header)+len(body)))
	_, err = w.Write(append(append(frame, header...), body...))
	return err
}

func readResponse(conn *protocol.Conn, r request) (any, error) {
	const headSize = 8

	head, err := conn.Peek(headSize)
	if err != nil {
		return nil, err
	}

	size := int64(binary.BigEndian.Uint32(head))
	if size < 4 || binary.BigEndian.Uint32(head[4:]) != correlationID {
		return nil, errNotKafka
	}

	frame, err := io.ReadAll(io.LimitReader(conn, 4+size))
	if err != nil {
		return nil, err
	}
	if int64(len(frame)) < 4+size {
		return nil, io.ErrUnexpectedEOF
	}

	response := r.api().response
	if _, ok := skipValue(frame[headSize:], reflect.TypeOf(response).Elem()); !ok {
		return nil, io.ErrUnexpectedEOF
	}
	return response, protocol.Unmarshal(frame[headSize:], untagged, response)
}

// skipValue returns what follows an encoded value of type t, or false if data is too short for the
// value. kafka-go allocates a list before it reads the elements, so without this check a corrupt
// length could exhaust the memory.
func skipValue(data []byte, t reflect.Type) (rest []byte, ok bool) {
	switch t.Kind() {
	case reflect.Struct:
		ok = true
		for i := 0; i < t.NumField() && ok; i++ {
			data, ok = skipValue(data, t.Field(i).Type)
		}
		return data, ok

	case reflect.String:
		if rest, ok = skipBytes(data, 2); !ok {
			return nil, false
		}
		return skipBytes(rest, int(int16(binary.BigEndian.Uint16(data))))

	case reflect.Slice:
		if rest, ok = skipBytes(data, 4); !ok {
			return nil, false
		}
		n := int(int32(binary.BigEndian.Uint32(data)))
		if t.Elem().Kind() == reflect.Uint8 {
			return skipBytes(rest, n)
		}
		for ; n > 0 && ok; n-- {
			rest, ok = skipValue(rest, t.Elem())
		}
		return rest, ok
	}
	return skipBytes(data, int(t.Size())) // a number or a bool
}

// skipBytes treats a negative length n as 0, because it encodes null.
func skipBytes(data []byte, n int) (rest []byte, ok bool) {
	if n > len(data) {
		return nil, false
	}
	return data[max(0, n):], true
}
