package kafka

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/internal/layout0/ledger"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// read copies the data of response a into the session, and returns the response's error, if any.
func (l *link) read(a any) (err error) {
	defer func() {
		if recover() != nil { // a starting or stopping broker may omit the requested topic or partition
			err = errEmpty
		}
	}()
	var c int16
	var text string
	switch a := a.(type) {
	case *produceResponse:
		l.throttle(a.Throttle)
		p := a.Topics[0].Partitions[0]
		c, l.now, l.appended = p.Code, time.UnixMilli(p.Time).UTC(), p.Offset
		if c == 0 && p.Time < 0 {
			return errOwnTimes
		}
	case *fetchResponse:
		l.throttle(a.Throttle)
		p := a.Topics[0].Partitions[0]
		c, l.start, l.end, l.found = p.Code, p.Start, p.End, append(l.found, unpackBatches(p.Records)...)
	case *offsetsResponse:
		l.edges = append(l.edges, a.Topics[0].Partitions[0].Offset)
	case *metadataResponse:
		l.readMetadata(a)
		c = a.Topics[0].Code
	case *configsResponse:
		l.settings = map[string]string{}
		for _, s := range a.Resources[0].Entries {
			l.settings[s.Name] = s.Value
			if s.Name == flushMessages {
				l.flushingIsReadOnly = s.ReadOnly
			}
		}
	case *alterResponse:
		c = a.Resources[0].Code
	case *createResponse:
		c, text = a.Topics[0].Code, ": "+a.Topics[0].Message
	case *handshakeResponse:
		c, l.mechanisms = a.Code, a.Mechanisms
		if len(a.Mechanisms) > 0 {
			text = ", only " + strings.ToLower(strings.Join(a.Mechanisms, ", "))
		}
	case *loginResponse:
		c, l.challenge = a.Code, a.Auth
	}
	if c == 0 {
		return nil
	}
	return fmt.Errorf("%w%s", code(c), text)
}

func (l *link) readMetadata(a *metadataResponse) {
	l.nodes = map[int32]string{}
	for _, b := range a.Brokers {
		l.nodes[b.ID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}

	l.cluster, l.controller, l.partitions = a.Cluster, l.nodes[a.Controller], a.Topics[0].Partitions
	for _, p := range l.partitions {
		if p.Index == l.number {
			l.partition = p
		}
	}
}

// describeRequests returns the requests for the topic's metadata, offsets and settings.
func (l *link) describeRequests() []request {
	edgeAt := func(which int64) request {
		return offsetsRequest{Replica: -1, Topics: inTopic(l.topic, offsetsPartition{Partition: l.number, Time: which})}
	}

	topic := configsResource{Type: topicResource, Name: l.topic, Names: []string{"max.message.bytes", flushMessages}}
	for _, c := range settings(0, 0) {
		topic.Names = append(topic.Names, c[0])
	}

	return []request{metadataRequest{Topics: []string{l.topic}}, edgeAt(-2), edgeAt(-1), configsRequest{Resources: []configsResource{topic}}}
}

// exchange implements log.
func (l *link) exchange(ctx context.Context, write *record, read ...span) (exchangeResult, error) {
	if read[0].from < 0 {
		l.hangUp() // reconnecting fetches the log's start and end offsets
		if err := l.roundTrip(ctx); err != nil {
			return exchangeResult{}, err
		}
		read[0] = span{from: max(l.edges[1]-4, l.edges[0]), to: l.edges[1] + 64}
	}

	var fetches []request
	for _, s := range read {
		// Keep fetches small, because kafka-go allocates 64 KB for each record.
		most := int32(min(s.to-s.from, 32))<<11 + 1
		fetches = append(fetches, l.fetch(s, most))
	}

	if write == nil {
		err := l.roundTrip(ctx, fetches...)
		return l.exchangeResult, err
	}

	return l.produce(ctx, write, fetches)
}

// fetch returns a request for the records starting at s.from. The request uses no fetch session and
// accepts any leader epoch.
func (l *link) fetch(s span, maxBytes int32) fetchRequest {
	partition := fetchPartition{Partition: l.number, LeaderEpoch: -1, Offset: s.from, MaxBytes: maxBytes}

	return fetchRequest{Replica: -1, MaxWait: int32(s.wait.Milliseconds()), MinBytes: 1, MaxBytes: maxBytes, SessionEpoch: -1,
		Topics: inTopic(l.topic, partition)}
}

// produce appends a record, and then fetches from a log that includes it. That takes one round trip
// on Kafka, which serves a connection's requests in order. Redpanda may serve the fetch before the
// record is replicated, in which case produce repeats the fetch.
func (l *link) produce(ctx context.Context, write *record, fetches []request) (exchangeResult, error) {
	batch, err := packBatch(write)
	if err != nil {
		return exchangeResult{}, l.explain(ctx, err)
	}
	appending := produceRequest{Acks: -1, Timeout: 2500, Topics: inTopic(l.topic, producePartition{Partition: l.number, Records: batch})}

	err = l.roundTrip(ctx, append([]request{appending}, fetches...)...)
	now, offset := l.now, l.appended

	for pause := time.Millisecond; err == nil && l.end <= offset; pause *= 2 {
		if pause > time.Second || !retry.Sleep(ctx, pause) {
			return exchangeResult{}, l.explain(ctx, errEmpty)
		}

		err = l.roundTrip(ctx, fetches...)
	}

	l.now = now

	return l.exchangeResult, err
}

// packBatch returns a compressed batch of one record.
func packBatch(r *record) ([]byte, error) {
	const sizeField = 4

	var sized bytes.Buffer
	set := protocol.RecordSet{Version: 2, Attributes: protocol.Gzip, Records: &packer{record: r}}
	if _, err := set.WriteTo(&sized); err != nil {
		return nil, err
	}
	return sized.Bytes()[sizeField:], nil
}

// packer is a protocol.RecordReader that yields one record.
type packer struct {
	*record
	sent bool
}

func (r *packer) ReadRecord() (*protocol.Record, error) {
	if r.sent {
		return nil, io.EOF
	}
	r.sent = true

	header, err := json.Marshal(r.recordHeader)
	p := &protocol.Record{Time: r.time, Value: protocol.NewBytes(r.data), Headers: []protocol.Header{{Key: "lockrun", Value: header}}}
	// Only changes and fillers get a key. A compacted topic, which would lose documents, therefore
	// rejects the other records.
	if r.name != "" {
		p.Key = protocol.NewBytes([]byte(r.name))
	}
	if r.filler {
		p.Key, p.Headers = protocol.NewBytes([]byte("clock")), nil
	}
	return p, err
}

// batchHeader is the start of a record batch. lockrun decodes it because kafka-go does not expose
// the broker's append time.
type batchHeader struct {
	Offset int64
	Length int32 // size of the rest of the batch
	Epoch  int32 // leader epoch
	_      [19]byte
	Time   int64 // Unix milliseconds
}

// unpackBatches decodes the complete batches in data. The last batch of a response may be
// truncated.
func unpackBatches(data []byte) (all []*record) {
	for {
		var header batchHeader
		_, err := binary.Decode(data, binary.BigEndian, &header)
		size := 12 + int(header.Length)
		if err != nil || size <= 12 || size > len(data) {
			return all
		}

		var set protocol.RecordSet
		sized := append(binary.BigEndian.AppendUint32(nil, uint32(size)), data[:size]...)
		if _, err := set.ReadFrom(bytes.NewBuffer(sized)); err != nil {
			return all
		}

		records := unpack(set)
		if set.Attributes.Control() { // the end of a transaction has an offset, but kafka-go hides it
			records = []*record{{at: header.Offset}}
		}

		for _, r := range records {
			r.appended, r.epoch = header.Time, header.Epoch
			all = append(all, r)
		}
		data = data[size:]
	}
}

func unpack(set protocol.RecordSet) (all []*record) {
	for set.Records != nil {
		p, err := set.Records.ReadRecord()
		if err != nil {
			break
		}
		r, key := &record{at: p.Offset, time: p.Time, data: bytesOf(p.Value)}, bytesOf(p.Key)
		r.old = ledger.IsRequest(key, r.data)
		for _, h := range p.Headers {
			switch {
			case h.Key != "lockrun":
			case r.old:
				r.oldHeader = h.Value
			case json.Unmarshal(h.Value, &r.recordHeader) == nil:
				r.name = string(key)
			}
		}
		all = append(all, r)
	}
	return all
}

// bytesOf returns a copy of b's contents and releases its buffer.
func bytesOf(b protocol.Bytes) (all []byte) {
	if b != nil {
		all, _ = protocol.ReadAll(b)
		b.Close()
	}
	return all
}
