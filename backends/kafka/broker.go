package kafka

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/backends"
)

// target is what the URL says.
type target struct {
	name, topic string
	brokers     []string
	login       *login // nil: none
	dialer      interface {
		DialContext(ctx context.Context, network, addr string) (net.Conn, error)
	}
	several *atomic.Bool // other brokers may come to lead the partition
}

// link is a connection to the partition's leader, for one caller at a time.
type link struct {
	target
	wait   time.Duration  // for new records
	conn   *protocol.Conn // nil: none
	broker string         // the address of conn
	first  int            // which broker of the URL is asked first

	// What the last answers said.
	answer
	nodes      map[int32]string // the addresses of all brokers
	controller string
	partition  replicated        // that has the log
	settings   map[string]string // of the topic; none if the user may not see them
	edges      []int64           // the start and the end of the log; -1 if this broker does not lead the partition
	challenge  string            // at the login
}

const example = "kafka://b1:9092,b2:9092/topic"

// Open does not use the network.
func Open(u *backends.URL, o backends.Options) (backends.Store, error) {
	if err := u.Only("sasl", "tls", "ca", "cert", "key", "server_name"); err != nil {
		return nil, err
	}
	t := target{name: u.String(), topic: strings.TrimPrefix(u.Path, "/"), brokers: u.Addrs("9092"), dialer: &net.Dialer{}, several: new(atomic.Bool)}
	config, err := u.OptionalTLS()
	switch {
	case err != nil:
		return nil, err
	case len(u.Hosts) == 0 || t.topic == "":
		return nil, u.Wrong("it does not name brokers and a topic", example)
	case strings.HasPrefix(t.topic, "__"):
		return nil, u.Wrong("topics that begin with __ are Kafka's own", example)
	}
	if t.login, err = loginOf(u); err != nil {
		return nil, err
	}
	if config != nil {
		t.dialer = &tls.Dialer{Config: config}
	}
	register()
	l := &link{target: t}
	s := &Store{link: l, log: l, readOnly: o.ReadOnly, busy: make(chan struct{}, 1)}
	s.forget()
	return s, nil
}

func (t *target) Name() string { return t.name }

func (l *link) hangUp() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.conn = nil
}

// ask sends requests to the leader until there is an answer to each, even if connections break or the leader changes. It
// gives up early if none of the URL's brokers has ever answered.
func (l *link) ask(ctx context.Context, all ...protocol.Message) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second) // an election takes seconds
	defer cancel()
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 300*time.Millisecond) {
		err := l.dial(ctx)
		final := backends.IsPermanent(err) || l.nodes == nil && l.first%len(l.brokers) == 0
		if err == nil {
			l.answer = answer{}
			if err = l.send(ctx, all...); err == nil {
				return nil
			}
			final = errors.Is(err, outOfRange) || backends.IsPermanent(err) && !errors.Is(err, noTopic) // a new leader may not know it yet
		}
		l.hangUp()
		if final || !backends.Sleep(ctx, pause) {
			return err
		}
	}
}

// dial connects to the leader, after asking one of the URL's brokers for it. If that broker fails, the next call tries another.
func (l *link) dial(ctx context.Context) error {
	if l.conn != nil {
		return nil
	}
	err := l.meet(ctx, l.brokers[l.first%len(l.brokers)])
	if err != nil {
		l.first++
	} else if l.edges[1] < 0 { // only the leader knows the end of the log
		l.hangUp()
		err = l.meet(ctx, l.nodes[l.partition.Leader])
	}
	return err
}

// meet connects to a broker and asks it about the topic.
func (l *link) meet(ctx context.Context, broker string) error {
	err := l.connect(ctx, broker)
	if err == nil {
		l.edges = nil
		err = l.send(ctx, l.about()...)
	}
	if err == nil && l.nodes[l.partition.Leader] == "" {
		err = l.explain(ctx, noLeader)
	}
	if err == nil {
		l.several.Store(len(l.partition.Replicas) > 1)
		err = l.checkSettings(settings(0)[:vital])
	}
	if err != nil {
		l.hangUp()
	}
	return err
}

// connect dials a broker and logs in.
func (l *link) connect(ctx context.Context, broker string) error {
	l.broker = broker
	one, cancel := l.oneTry(ctx)
	defer cancel()
	c, err := l.dialer.DialContext(one, "tcp", broker)
	if backends.IsHangUp(err) {
		err = tls.RecordHeaderError{} // brokers without TLS hang up
	}
	if err != nil {
		return l.explain(one, err)
	}
	if l.conn = protocol.NewConn(c, "lockrun"); l.login == nil {
		return nil
	}
	if err = l.send(ctx, &handshakeRequest{Mechanism: l.login.mechanism}); err == nil {
		err = l.login.prove(func(text string) (string, error) {
			err := l.send(ctx, &loginRequest{Auth: []byte(text)})
			return l.challenge, err
		})
	}
	return l.explain(ctx, err)
}

// oneTry limits one try, to leave time for another broker if this one hangs.
func (t *target) oneTry(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, max(3*time.Second, 10*time.Second/time.Duration(len(t.brokers))))
}

// correlationID is the correlation id of all requests. Checking it first keeps kafka-go from allocating whatever size a foreign answer
// seems to have.
const correlationID = 0x10c4

// send writes all requests at once, and then reads the answers.
func (l *link) send(ctx context.Context, all ...protocol.Message) (err error) {
	ctx, cancel := l.oneTry(ctx)
	defer cancel()
	conn := l.conn // l.conn may have changed by the time ctx ends
	conn.SetDeadline(time.Time{})
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	for i := 0; i < len(all) && err == nil; i++ {
		err = protocol.WriteRequest(l.conn, all[i].ApiKey().MaxVersion(), correlationID, "lockrun", all[i])
	}
	for i := 0; i < len(all) && err == nil; i++ {
		var head []byte
		var a protocol.Message
		if head, err = l.conn.Peek(8); err == nil && binary.BigEndian.Uint32(head[4:]) != correlationID {
			err = errNotKafka
		}
		if err == nil {
			_, a, err = protocol.ReadResponse(l.conn, all[i].ApiKey(), all[i].ApiKey().MaxVersion())
		}
		if err == nil {
			err = l.read(a)
		}
	}
	return l.explain(ctx, err)
}
