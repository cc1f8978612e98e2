package sqldb

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/storekit/notification"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// listener adds watches to a Store, using PostgreSQL's LISTEN and NOTIFY. One goroutine serves all
// watches on a connection borrowed from the pool. In each round it subscribes, reads the versions
// and waits for a notification. The wait is limited to a second, because manual changes to the
// table send no notification.
type listener struct {
	*Store
	timeout time.Duration

	mu        sync.Mutex
	watches   []*watch
	serving   bool
	interrupt context.CancelFunc // ends the current round's wait
}

type watch struct {
	name, version string
	channel       int64
	began         time.Time
	woken         chan error
	notice        string // the notification's payload; set before the send on woken
}

// Watch implements backends.Watcher.
func (s *listener) Watch(ctx context.Context, name, version string) error {
	_, err := s.watch(ctx, name, version)
	return err
}

// Next implements backends.Notifier. It reads the document unless the notification contains it.
func (s *listener) Next(ctx context.Context, name, version string) (backends.Item, error) {
	sealed, err := s.watch(ctx, name, version)
	if err != nil {
		return backends.Item{Name: name}, err
	}

	if next, ok := notification.Open(sealed, name, version); ok {
		return next, nil
	}

	return poll.Load(ctx, s.timeout, s, name)
}

func (s *listener) watch(ctx context.Context, name, version string) (sealed string, err error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}

	w := &watch{name: name, version: version, channel: channelOf(name), began: time.Now(), woken: make(chan error, 1)}
	s.add(w)

	select {
	case err := <-w.woken:
		return w.notice, s.fail(ctx, err)
	case <-ctx.Done():
		s.wake([]*watch{w}, nil)
		return "", ctx.Err()
	}
}

func (s *listener) add(w *watch) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.watches = append(s.watches, w)
	if !s.serving {
		s.serving = true
		go s.serve()
	} else if s.interrupt != nil {
		s.interrupt()
	}
}

// wake ends the watches in some with err, skipping any that have already ended.
func (s *listener) wake(some []*watch, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, w := range some {
		if i := slices.Index(s.watches, w); i >= 0 {
			s.watches = slices.Delete(s.watches, i, i+1)
			w.woken <- err
		}
	}
}

// begin returns the watches for the next round. If there are none, serve must exit.
func (s *listener) begin(interrupt context.CancelFunc) []*watch {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.serving, s.interrupt = len(s.watches) > 0, interrupt

	return slices.Clone(s.watches)
}

func (s *listener) serve() {
	for {
		wait, interrupt := context.WithCancel(s.life)
		watches := s.begin(interrupt)
		if len(watches) == 0 {
			interrupt()
			return
		}

		ended, err := s.round(wait, interrupt, watches)
		interrupt()
		s.wake(ended, err)

		// Throttle the rounds: each round reads every watched name, and a busy client interrupts
		// each round immediately by adding a watch.
		retry.Sleep(s.life, time.Duration(len(watches)-1)*200*time.Microsecond)
	}
}

// round runs one round and returns the watches to wake. It first returns the connection to the
// pool, so that the woken callers can use it for their next requests.
func (s *listener) round(wait context.Context, interrupt func(), watches []*watch) ([]*watch, error) {
	if s.life.Err() != nil {
		return watches, errClosed
	}

	ctx, cancel := context.WithTimeout(s.life, s.timeout)
	defer cancel()

	c, fresh, err := s.lend(ctx, interrupt)
	if err != nil {
		return watches, err
	}

	listening := c.(*postgresConn)
	changed, err := s.awaitChanges(ctx, wait, listening, watches)
	for _, w := range changed {
		w.notice = listening.notifications[channelName(w.channel)]
	}
	s.takeBack(c, err)

	if err != nil && (fresh || !codeOf(err).connLost()) { // otherwise retry: the server may have closed an idle connection
		return watches, err
	}

	return changed, nil
}

// awaitChanges returns the watches whose documents may have changed. ctx limits the queries, and
// wait limits the wait that follows them.
//
// Behind a pooler it only polls, because the session is shared with other clients, and lockrun must
// neither leave state in the session nor reset it.
func (s *listener) awaitChanges(ctx, wait context.Context, c *postgresConn, watches []*watch) ([]*watch, error) {
	direct, err := c.isDirect(ctx)
	if direct {
		err = c.listen(ctx, channelsOf(watches))
	}
	if err != nil {
		return nil, err
	}

	clear(c.notifications)
	changed, err := s.outdated(ctx, c, watches)
	if err != nil || len(changed) > 0 {
		return changed, err
	}

	if !direct { // poll frequently at first, for a fast handover
		retry.Sleep(wait, min(max(time.Since(watches[len(watches)-1].began)/10, 50*time.Millisecond), time.Second))
		return nil, nil
	}

	err = c.awaitNotification(wait, time.Second)

	return slices.DeleteFunc(slices.Clone(watches), func(w *watch) bool {
		_, heard := c.notifications[channelName(w.channel)]
		return !heard
	}), err
}

// outdated returns the watches whose documents no longer have the watched version.
func (s *listener) outdated(ctx context.Context, c conn, watches []*watch) ([]*watch, error) {
	names := make([]string, len(watches))
	for i, w := range watches {
		names[i] = w.name
	}

	// With dialect.begin, a proxy that sends lone SELECTs to a lagging replica routes this query to
	// the primary.
	rows, err := c.query(ctx, s.dialect.begin+"SELECT current_setting('transaction_read_only'); "+
		"SELECT "+s.columns+" FROM "+s.table+s.among(names))
	if err != nil {
		return nil, err
	}

	versions := map[string]string{}
	for _, row := range rows {
		switch {
		case len(row) > 1:
			versions[string(row[0])] = string(row[1])
		case string(row[0]) == "on" && !s.readOnly: // a demoted primary may never see the change, so reconnect
			return nil, errReadOnly
		}
	}

	return slices.DeleteFunc(slices.Clone(watches), func(w *watch) bool { return versions[w.name] == w.version }), nil
}

// maxChannels keeps a connection's advisory locks within its share of the server's lock table,
// which max_locks_per_transaction determines.
const maxChannels = 32

// channelsOf returns up to maxChannels channels to listen on. The remaining watches detect a change
// up to a second later. Watches on existing documents take priority because they belong to waiting
// runs, whereas the others are holders watching for a stop request.
func channelsOf(watches []*watch) []int64 {
	urgent := slices.Clone(watches)
	slices.SortStableFunc(urgent, func(a, b *watch) int { return cmp.Compare(len(b.version), len(a.version)) })

	var channels []int64
	for _, w := range urgent {
		if len(channels) < maxChannels && !slices.Contains(channels, w.channel) {
			channels = append(channels, w.channel)
		}
	}
	slices.Sort(channels)

	return channels
}
