package kafka

import (
	"encoding/binary"
	"io"

	"github.com/segmentio/kafka-go/protocol"
)

// versions are those in which lockrun sends its requests. Kafka 2.1 to 4 know them, and asking a broker for its own would cost
// another exchange.
var versions = map[protocol.ApiKey]int16{
	protocol.Produce:          7,
	protocol.Fetch:            10, // the first that may read a topic with zstd
	protocol.ListOffsets:      1,
	protocol.Metadata:         4,
	protocol.DescribeConfigs:  1,
	protocol.CreateTopics:     2,
	protocol.SaslHandshake:    1,
	protocol.SaslAuthenticate: 0,
}

// correlationID is the correlation id of all requests. Checking it first keeps kafka-go from allocating whatever size a foreign answer
// seems to have.
const correlationID = 0x10c4

// readAnswer reads the answer to a request of this kind.
func readAnswer(conn *protocol.Conn, kind protocol.ApiKey) (any, error) {
	const headSize = 8

	head, err := conn.Peek(headSize)
	if err != nil {
		return nil, err
	}

	size := int64(binary.BigEndian.Uint32(head))
	if size < 4 || binary.BigEndian.Uint32(head[4:]) != correlationID {
		return nil, errNotKafka
	}

	if kind != protocol.Fetch {
		_, a, err := protocol.ReadResponse(conn, kind, versions[kind])
		return a, err
	}

	frame, err := io.ReadAll(io.LimitReader(conn, 4+size))
	if err != nil {
		return nil, err
	}
	if int64(len(frame)) < 4+size {
		return nil, io.ErrUnexpectedEOF
	}

	a := &fetchAnswer{}
	return a, protocol.Unmarshal(frame[headSize:], versions[kind], a)
}

// fetchAnswer is kafka-go's fetch.Response with the batches left as they are. That one drops the broker's time and epoch.
type fetchAnswer struct {
	Throttle int32 `kafka:"min=v10,max=v10"`
	Code     int16 `kafka:"min=v10,max=v10"`
	Session  int32 `kafka:"min=v10,max=v10"`
	Topics   []struct {
		Topic      string             `kafka:"min=v10,max=v10"`
		Partitions []fetchedPartition `kafka:"min=v10,max=v10"`
	} `kafka:"min=v10,max=v10"`
}

type fetchedPartition struct {
	Partition          int32 `kafka:"min=v10,max=v10"`
	Code               int16 `kafka:"min=v10,max=v10"`
	End, Stable, Start int64 `kafka:"min=v10,max=v10"`
	Aborted            []struct {
		Producer, Offset int64 `kafka:"min=v10,max=v10"`
	} `kafka:"min=v10,max=v10"`
	Records []byte `kafka:"min=v10,max=v10"`
}
