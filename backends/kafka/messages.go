package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/segmentio/kafka-go/protocol"
)

// read keeps what an answer says, or returns the refusal in it.
func (l *link) read(a protocol.Message) (err error) {
	defer func() {
		if recover() != nil { // a broker that starts or ends may answer without what was asked for
			err = errEmpty
		}
	}()
	var c int16
	var text string
	switch a := a.(type) {
	case *produceAnswer:
		p := a.Topics[0].Partitions[0]
		if c, l.now = p.Code, time.UnixMilli(p.Time).UTC(); c == 0 && p.Time < 0 {
			return errOwnTimes
		}
	case *fetchAnswer:
		p := a.Topics[0].Partitions[0]
		c, l.start, l.end, l.found = p.Code, p.Start, p.End, append(l.found, unpack(p.Records)...)
	case *offsetsAnswer:
		l.edges = append(l.edges, a.Topics[0].Partitions[0].Offset)
	case *metadataAnswer:
		l.nodes = map[int32]string{}
		for _, b := range a.Brokers {
			l.nodes[b.ID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		}
		for _, p := range a.Topics[0].Partitions {
			if p.Index == 0 {
				l.partition = p
			}
		}
		c, l.controller = a.Topics[0].Code, l.nodes[a.Controller]
	case *configsAnswer:
		l.settings = map[string]string{}
		for _, s := range a.Resources[0].Entries {
			l.settings[s.Name] = s.Value
		}
	case *createAnswer:
		c, text = a.Topics[0].Code, ": "+a.Topics[0].Message
	case *handshakeAnswer:
		if c = a.Code; len(a.Mechanisms) > 0 {
			text = ", only " + strings.ToLower(strings.Join(a.Mechanisms, ", "))
		}
	case *loginAnswer:
		c, l.challenge = a.Code, string(a.Auth)
	}
	if c == 0 {
		return nil
	}
	return fmt.Errorf("%w%s", code(c), text)
}

// about returns the requests for the topic's brokers, offsets and settings.
func (l *link) about() []protocol.Message {
	edgeAt := func(which int64) protocol.Message {
		return &offsetsRequest{Replica: -1, Topics: inTopic(l.topic, edge{Time: which})}
	}
	s := resource{Type: 2, Name: l.topic}
	for _, c := range settings(3) {
		s.Names = append(s.Names, c[0])
	}
	return []protocol.Message{&metadataRequest{Topics: []string{l.topic}}, edgeAt(-2), edgeAt(-1),
		&configsRequest{Resources: []resource{s}}}
}

// exchange implements log.
func (l *link) exchange(ctx context.Context, write *record, read ...span) (answer, error) {
	if read[0].from < 0 {
		l.hangUp() // a new connection begins with asking for the ends of the log
		if err := l.ask(ctx); err != nil {
			return answer{}, err
		}
		read[0] = span{max(l.edges[1]-4, l.edges[0]), l.edges[1] + 64}
	}
	var all []protocol.Message
	if write != nil {
		set := protocol.RecordSet{Version: 2, Attributes: protocol.Gzip, Records: &packer{record: write}}
		all = append(all, &produceRequest{Acks: -1, Timeout: 2500, Topics: inTopic(l.topic, produced{Records: set})})
	}
	for _, s := range read {
		most := int32(min(s.to-s.from, 32))<<11 + 1 // not more, since kafka-go takes 64 KB of memory for each record
		all = append(all, &fetchRequest{Replica: -1, MaxWait: int32(l.wait.Milliseconds()), MinBytes: 1, MaxBytes: most,
			Topics: inTopic(l.topic, wanted{Offset: s.from, MaxBytes: most})})
	}
	err := l.ask(ctx, all...)
	return l.answer, err
}

// packer gives a record to kafka-go, once for each time that it is sent.
type packer struct {
	*record
	sent bool
}

func (r *packer) ReadRecord() (*protocol.Record, error) {
	if r.sent = !r.sent; !r.sent {
		return nil, io.EOF
	}
	header, err := json.Marshal(r.mark)
	p := &protocol.Record{Time: r.time, Value: protocol.NewBytes(r.data), Headers: []protocol.Header{{Key: "lockrun", Value: header}}}
	if r.name != "" { // a topic that compacts refuses records without a key, and it would lose documents
		p.Key = protocol.NewBytes([]byte(r.name))
	}
	return p, err
}

func unpack(set protocol.RecordSet) (all []*record) {
	for set.Records != nil {
		p, err := set.Records.ReadRecord()
		if err != nil {
			break
		}
		r, key := &record{at: p.Offset, time: p.Time, data: bytesOf(p.Value)}, bytesOf(p.Key)
		for _, h := range p.Headers {
			if h.Key == "lockrun" && json.Unmarshal(h.Value, &r.mark) == nil {
				r.name = string(key)
			}
		}
		all = append(all, r)
	}
	return all
}

// bytesOf copies the bytes and gives their buffer back.
func bytesOf(b protocol.Bytes) (all []byte) {
	if b != nil {
		all, _ = protocol.ReadAll(b)
		b.Close()
	}
	return all
}
