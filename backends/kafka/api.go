package kafka

import (
	"encoding/binary"
	"io"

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
	key     protocol.ApiKey
	version int16
	answer  any // pointer to an empty response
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

func readAnswer(conn *protocol.Conn, r request) (any, error) {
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

	answer := r.api().answer
	return answer, protocol.Unmarshal(frame[headSize:], untagged, answer)
}
