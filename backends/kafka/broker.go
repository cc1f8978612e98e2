package kafka

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segmentio/kafka-go/protocol"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/hedge"
)

// link is a connection to the partition's leader, for one caller at a time.
type link struct {
	target
	session
	first int // which broker is asked first
}

// session is a connection to one broker.
type session struct {
	conn   *protocol.Conn // nil: none
	broker string         // the address of conn

	authenticating bool

	// What the last answers said.
	answer
	appended   int64            // the offset of the record that was written
	cluster    string           // its id
	nodes      map[int32]string // the addresses of all brokers
	controller string
	partitions []partitionMetadata // all of the topic
	partition  partitionMetadata   // that has the log
	settings   map[string]string   // of the topic; none if the user may not see them
	edges      []int64             // the start and the end of the log; -1 if this broker does not lead the partition
	mechanisms []string            // for a login
	challenge  []byte              // at the login
}

func (l *link) hangUp() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.conn = nil
}

// ask sends requests to the leader until there is an answer to each, even if connections break or the leader changes. It
// gives up early if none of the URL's brokers has ever answered.
func (l *link) ask(ctx context.Context, all ...request) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second) // an election takes seconds
	defer cancel()
	defer context.AfterFunc(l.life, cancel)() // Close waits for its turn

	var why error // the last try often just times out, so an earlier error explains more
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 300*time.Millisecond) {
		err := l.dial(ctx)
		final := backends.IsPermanent(err) || l.nodes == nil
		if err == nil {
			l.answer = answer{}
			err = l.send(ctx, all...)
			wrong := backends.IsPermanent(err) && !errors.Is(err, noTopic) // a new leader may not know it yet
			final = wrong || errors.Is(err, outOfRange) || refusesRecord(err)
		}

		if err == nil {
			return nil
		}

		l.hangUp()
		l.first++
		if why == nil || final || backends.Ended(ctx) == nil {
			why = err
		}

		if final || !backends.Sleep(ctx, pause) {
			return why
		}
	}
}

// dial connects to the leader, after asking any broker for it.
func (l *link) dial(ctx context.Context) error {
	if l.conn != nil {
		return nil
	}

	if err := l.meetAny(ctx); err != nil || l.edges[1] >= 0 { // only the leader knows the end of the log
		return err
	}

	l.hangUp()

	return l.meet(ctx, l.nodes[l.partition.Leader])
}

// meetAny meets the broker that answers first, of those in the URL and those that the cluster has named.
func (l *link) meetAny(ctx context.Context) error {
	brokers, first := slices.Clone(l.brokers), l.first
	for _, broker := range l.nodes {
		if !slices.Contains(brokers, broker) {
			brokers = append(brokers, broker)
		}
	}

	type meeting struct {
		*link
		refusal error // of the cluster, so the other brokers would say the same
	}

	met, err := hedge.First(ctx, len(brokers), func(ctx context.Context, i int) (meeting, error) {
		one := &link{target: l.target}

		err := one.meet(ctx, brokers[(first+i)%len(brokers)])
		if errors.Is(err, badLogin) || one.nodes != nil && (backends.IsPermanent(err) || errors.Is(err, noLeader)) {
			return meeting{link: one, refusal: err}, nil
		}

		return meeting{link: one}, err
	}, meeting.hangUp)
	if met.nodes != nil {
		l.session = met.session
	}

	return cmp.Or(err, met.refusal)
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
		l.retention.Store(retentionOf(l.settings))
		err = l.checkVital()
	}
	if err != nil {
		l.hangUp()
	}
	return err
}

func (l *link) openSocket(ctx context.Context, broker string) error {
	l.broker = broker
	one, cancel := l.oneTry(ctx)
	defer cancel()
	c, err := l.dialer.DialContext(one, "tcp", broker)
	if backends.IsHangUp(err) {
		return &backends.Error{Err: backends.InWords(broker+": the server closed the connection", err), // as a proxy does during a restart
			Remedy: "if the broker does not use TLS, remove the TLS parameters from the URL; otherwise correct the port"}
	}
	if err != nil {
		return l.explain(one, err)
	}

	l.conn = protocol.NewConn(c, l.clientID)

	return nil
}

// oneTry limits one try, to leave time for the next leader if this one hangs. A write may wait 2.5 s for the replicas.
func (t *target) oneTry(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := 10 * time.Second
	if len(t.brokers) > 1 || t.several.Load() {
		limit = min(limit, max(3*time.Second, t.timeout/2))
	}

	return context.WithTimeout(ctx, limit)
}

// send writes all requests at once, and then reads the answers.
func (l *link) send(ctx context.Context, all ...request) (err error) {
	ctx, cancel := l.oneTry(ctx)
	defer cancel()
	conn := l.conn // l.conn may have changed by the time ctx ends
	conn.SetDeadline(time.Time{})
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })()
	for i := 0; i < len(all) && err == nil; i++ {
		err = writeRequest(l.conn, l.clientID, all[i])
	}
	for i := 0; i < len(all) && err == nil; i++ {
		var a any
		a, err = readAnswer(l.conn, all[i])
		if err == nil {
			err = l.read(a)
		}
	}
	return l.explain(ctx, err)
}
