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
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// link is a connection to the partition's leader. It is not safe for concurrent use.
type link struct {
	target
	session
	first int // index of the broker to try first

	throttledUntil time.Time // the end of the last delay that a quota imposed
}

// session is a connection to one broker.
type session struct {
	conn   *protocol.Conn // nil if disconnected
	broker string         // the address of conn

	authenticating bool

	// The remaining fields hold data from the most recent responses.
	exchangeResult
	appended   int64            // offset of the appended record
	cluster    string           // cluster ID
	nodes      map[int32]string // addresses of all brokers, by node ID
	controller string
	partitions []partitionMetadata // all partitions of the topic
	partition  partitionMetadata   // the partition that holds the log
	settings   map[string]string   // topic settings; empty if the user may not read them
	edges      []int64             // log start and end offsets; -1 if this broker is not the leader
	mechanisms []string            // SASL mechanisms that the broker offers
	challenge  []byte              // the broker's last SASL message

	flushingIsReadOnly bool // the user cannot change flushMessages
}

// throttle records the delay that a response announces.
func (l *link) throttle(milliseconds int32) {
	if milliseconds > 0 {
		l.throttledUntil = time.Now().Add(time.Duration(milliseconds) * time.Millisecond)
	}
}

// isThrottling reports whether a quota explains err. A broker responds to a throttled fetch without
// any topic, and ignores the connection's further requests until the delay has passed.
func (l *link) isThrottling(ctx context.Context, err error) bool {
	recently := time.Since(l.throttledUntil) < time.Second

	return recently && ctx.Err() != context.Canceled && (errors.Is(err, errEmpty) || dial.IsTimeout(err))
}

func (l *link) hangUp() {
	if l.conn != nil {
		l.conn.Close()
	}
	l.conn = nil
}

// roundTrip sends requests to the leader and reads the responses, retrying if the connection breaks
// or the leader changes. It does not retry if no broker in the URL has ever responded.
//
// If a quota interrupts the requests, roundTrip succeeds with the results that have arrived, because
// repeating all the requests would exceed the quota again. If none has arrived, it waits and retries.
func (l *link) roundTrip(ctx context.Context, all ...request) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second) // a leader election takes seconds
	defer cancel()
	defer context.AfterFunc(l.life, cancel)() // otherwise this call would block Close

	// The last attempt often merely times out, so keep an earlier, more informative error.
	var why error
	for pause := 10 * time.Millisecond; ; pause = min(2*pause, 300*time.Millisecond) {
		err := l.dial(ctx)
		final := backends.IsPermanent(err) || l.nodes == nil
		if err == nil {
			l.exchangeResult = exchangeResult{}
			err = l.send(ctx, all...)
			if errors.Is(err, errThrottled) && (len(l.found) > 0 || !l.now.IsZero()) {
				l.hangUp() // the broker delays the remaining responses
				return nil
			}
			wrong := backends.IsPermanent(err) && !errors.Is(err, noTopic) // a new leader may not know the topic yet
			final = wrong || errors.Is(err, outOfRange) || refusesRecord(err)
		}

		if err == nil {
			return nil
		}

		l.hangUp()
		l.first++
		if why == nil || final || retry.Ended(ctx) == nil {
			why = err
		}

		delay := pause
		if errors.Is(err, errThrottled) {
			delay = max(pause, time.Until(l.throttledUntil))
		}

		if final || !retry.Sleep(ctx, delay) {
			return why
		}
	}
}

// dial connects to the partition's leader, whose address it gets from any broker.
func (l *link) dial(ctx context.Context) error {
	if l.conn != nil {
		return nil
	}

	if err := l.bootstrapAny(ctx); err != nil || l.edges[1] >= 0 { // only the leader returns the end offset
		return err
	}

	l.hangUp()

	return l.bootstrap(ctx, l.nodes[l.partition.Leader])
}

// bootstrapAny calls bootstrap for the brokers in the URL and in the cluster's metadata, and keeps
// the session of the first broker to respond.
func (l *link) bootstrapAny(ctx context.Context) error {
	brokers, first := slices.Clone(l.brokers), l.first
	for _, broker := range l.nodes {
		if !slices.Contains(brokers, broker) {
			brokers = append(brokers, broker)
		}
	}

	type meeting struct {
		*link
		refusal error // a cluster-wide error, which the other brokers would return too
	}

	met, err := hedge.First(ctx, len(brokers), func(ctx context.Context, i int) (meeting, error) {
		one := &link{target: l.target}

		err := one.bootstrap(ctx, brokers[(first+i)%len(brokers)])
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

// bootstrap connects to a broker, and fetches and checks the topic's metadata, offsets and
// settings.
func (l *link) bootstrap(ctx context.Context, broker string) error {
	err := l.connect(ctx, broker)
	if err == nil {
		l.edges = nil
		err = l.send(ctx, l.describeRequests()...)
	}
	if err == nil && l.nodes[l.partition.Leader] == "" {
		err = l.explain(ctx, noLeader)
	}
	if err == nil {
		l.replicated.Store(len(l.partition.Replicas) > 1)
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
	if neterror.IsHangUp(err) {
		return &backends.Error{Err: reword.Wrap(broker+": the server closed the connection", err), // a proxy does this during a restart
			Remedy: "if the broker does not use TLS, remove the TLS parameters from the URL; otherwise correct the port"}
	}
	if err != nil {
		return l.explain(one, err)
	}

	l.conn = protocol.NewConn(c, l.clientID)

	return nil
}

// oneTry returns the context for one attempt. Its timeout leaves time to try a new leader if the
// current one hangs, but allows for the 2.5 s that a write may wait for the replicas.
func (t *target) oneTry(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := 10 * time.Second
	if len(t.brokers) > 1 || t.replicated.Load() {
		limit = min(limit, max(3*time.Second, t.timeout/2))
	}

	return context.WithTimeout(ctx, limit)
}

// send pipelines the requests: it writes all of them before it reads the responses.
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
		a, err = readResponse(l.conn, all[i])
		if err == nil {
			err = l.read(a)
		}
	}
	return l.explain(ctx, err)
}
