package redis

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	goredis "github.com/redis/go-redis/v9"
)

// server has the connections to one address. Requests that have to wait for one share a pipeline when it is free, which
// saves both sides most of their system calls.
type server struct {
	*goredis.Client
	turns backends.Turns
	trace *dial.Trace

	mu   sync.Mutex
	open *batch // it waits for its turn, and takes more requests
}

// batch is the requests of one pipeline.
type batch struct {
	requests []*request
	commands int

	done chan struct{}
	err  error
}

// batchSize is the number of commands at which a batch takes no more requests.
const batchSize = 128

type request struct {
	ctx      context.Context
	commands [][]any
	sent     []*goredis.Cmd // nil if ctx had ended before its turn
}

// exchange returns when ctx ends, even if the request goes on. The library only notices deadlines.
func (s *server) exchange(ctx context.Context, commands [][]any) ([]*goredis.Cmd, error) {
	r := &request{ctx: ctx, commands: commands}
	b := s.join(r)

	select {
	case <-b.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if r.sent == nil && b.err == nil {
		return nil, backends.Ended(ctx)
	}
	return r.sent, b.err
}

// join adds a request to the open batch, or starts one. A renewal must not wait for others, and WAIT would make them wait.
func (s *server) join(r *request) *batch {
	alone := backends.IsRenewal(r.ctx) || slices.ContainsFunc(r.commands, func(words []any) bool { return words[0] == "WAIT" })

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

// send carries out a batch. ctx limits only the wait for its turn.
func (s *server) send(ctx context.Context, b *batch) {
	defer close(b.done)

	b.err = s.turns.Do(ctx, func() error { return s.pipeline(s.close(b)) })
}

// close returns the requests of a batch that are still wanted. It gets no more.
func (s *server) close(b *batch) []*request {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.open == b {
		s.open = nil
	}

	b.requests = slices.DeleteFunc(b.requests, func(r *request) bool {
		r.sent = nil
		return backends.Ended(r.ctx) != nil
	})
	return b.requests
}

func (s *server) pipeline(requests []*request) error {
	if len(requests) == 0 {
		return nil
	}

	ctx, cancel := sharedContext(requests)
	defer cancel()

	pipeline := s.Pipeline()
	for _, r := range requests {
		ctx = backoff.Inherit(ctx, r.ctx) // the pipeline may have to authenticate
		for _, words := range r.commands {
			r.sent = append(r.sent, pipeline.Do(ctx, words...))
		}
	}

	sent, err := pipeline.Exec(ctx)
	if err == nil || err == goredis.Nil {
		return nil
	}

	if first := sent[0].Err(); refused(first, isFull) || refused(first, "") && !refused(err, "") {
		return &rejection{cause: first} // the server said why it hangs up
	}

	return err
}

// sharedContext lasts until the last deadline of the requests.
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
