package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	goredis "github.com/redis/go-redis/v9"
)

// server holds the connections to one address. Requests that are waiting for a connection are
// batched into one pipeline, which saves most system calls on both client and server.
type server struct {
	*goredis.Client
	turns limiter.Turns
	trace *dial.Trace

	// checksRole makes each pipeline verify that the server is not a replica. Sentinels can name a
	// replica, which would grant locks if it had replica-read-only set to no.
	checksRole atomic.Bool

	mu   sync.Mutex
	open *batch // the batch that is waiting for a connection and still accepts requests
}

// batch holds the requests that are sent in one pipeline.
type batch struct {
	requests []*request
	commands int

	done chan struct{}
	err  error
}

// batchSize is the number of commands at which a batch stops accepting requests.
const batchSize = 128

type request struct {
	ctx      context.Context
	commands [][]any
	sent     []*goredis.Cmd // nil if ctx ended before the batch was sent
}

// exchange sends commands in a batch and waits for the replies. It returns when ctx ends even if
// the request is still in flight, because go-redis honours deadlines but not cancellation.
func (s *server) exchange(ctx context.Context, commands [][]any) ([]*goredis.Cmd, error) {
	r := &request{ctx: ctx, commands: commands}
	b := s.join(r)

	select {
	case <-b.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if r.sent == nil && b.err == nil {
		return nil, retry.Ended(ctx)
	}
	return r.sent, b.err
}

// join adds r to the open batch, or starts a new batch. A renewal gets its own batch because it
// must not wait for other requests, and so does WAIT, because it would block them.
func (s *server) join(r *request) *batch {
	alone := limiter.IsRenewal(r.ctx) || slices.ContainsFunc(r.commands, func(words []any) bool { return words[0] == "WAIT" })

	s.mu.Lock()
	defer s.mu.Unlock()

	b := s.open
	switch {
	case alone:
		b = &batch{done: make(chan struct{})}
		go s.send(r.ctx, b)
	case b == nil || b.commands >= batchSize:
		b = &batch{done: make(chan struct{})}
		s.open = b
		go s.send(context.Background(), b)
	}

	b.requests = append(b.requests, r)
	b.commands += len(r.commands)
	return b
}

// send executes b. ctx limits only the wait for a connection.
func (s *server) send(ctx context.Context, b *batch) {
	defer close(b.done)

	b.err = s.turns.Do(ctx, func() error { return s.pipeline(s.seal(b)) })
}

// seal stops b from accepting requests, and returns the requests whose contexts have not ended.
func (s *server) seal(b *batch) []*request {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.open == b {
		s.open = nil
	}

	b.requests = slices.DeleteFunc(b.requests, func(r *request) bool {
		r.sent = nil
		return retry.Ended(r.ctx) != nil
	})
	return b.requests
}

func (s *server) pipeline(requests []*request) error {
	if len(requests) == 0 {
		return nil
	}

	ctx, cancel := sharedContext(requests)
	defer cancel()

	if !slices.ContainsFunc(requests, func(r *request) bool { return !besteffort.Is(r.ctx) }) {
		ctx = besteffort.Mark(ctx)
	}

	pipeline := s.Pipeline()
	for _, r := range requests {
		ctx = backoff.Inherit(ctx, r.ctx) // the pipeline may have to authenticate
		for _, words := range r.commands {
			r.sent = append(r.sent, pipeline.Do(ctx, words...))
		}
	}

	// Check in every pipeline, because go-redis does not reveal whether it will use a new connection.
	var role *goredis.Cmd
	if s.checksRole.Load() {
		role = pipeline.Do(ctx, "INFO", "replication")
	}

	sent, err := pipeline.Exec(ctx)
	if role != nil && s.isReplica(role) {
		return &backends.Error{Err: fmt.Errorf("the Sentinels report %s as the master, but it is a replica", s.Options().Addr),
			Remedy: "wait until the failover is over"}
	}
	if err == nil || err == goredis.Nil {
		return nil
	}

	if first := sent[0].Err(); refused(first, isFull) || refused(first, "") && !refused(err, "") {
		return &rejection{cause: first} // the server's reason for closing the connection
	}

	return err
}

// isReplica interprets the reply to INFO replication. If the user may not run that command, it
// disables the check.
func (s *server) isReplica(info *goredis.Cmd) bool {
	if denied(info.Err()) || refused(info.Err(), "unknown command") {
		s.checksRole.Store(false)
	}

	text, _ := info.Text()
	return strings.Contains(text, "\nrole:slave\r")
}

// sharedContext returns a context that lasts until the latest of the requests' deadlines.
func sharedContext(requests []*request) (context.Context, context.CancelFunc) {
	if len(requests) == 1 {
		return requests[0].ctx, func() {}
	}

	var last time.Time
	for _, r := range requests {
		deadline, limited := r.ctx.Deadline()
		if !limited {
			return context.Background(), func() {}
		}
		if deadline.After(last) {
			last = deadline
		}
	}

	return context.WithDeadline(context.Background(), last)
}
