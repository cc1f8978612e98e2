package nats

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

const (
	maxConsumers = 8

	// consumerIdleTime is how long a consumer is kept for the next watch, and also how long the
	// server then waits before removing it. Deleting a consumer explicitly would need a permission
	// that users have not granted.
	consumerIdleTime = time.Second

	// recheckInterval is how often a watcher rereads the document. A purge sends no notification,
	// and a busy server may purge a deletion's empty message before delivering it.
	recheckInterval = 2 * time.Second
)

// consumer delivers the changes of one document.
type consumer struct {
	*nats.Subscription
	name string
}

// Watch implements backends.Watcher. If the server refuses to create a consumer, the connection
// stays open and the caller falls back to polling.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	err := s.watches.Do(ctx, func() error { return s.watch(ctx, name, version) })

	return cmp.Or(ctx.Err(), err)
}

// watch starts the consumer before it reads the document, so that no change falls between the two.
func (s *Store) watch(ctx context.Context, name, version string) error {
	c, err := s.consumerOf(ctx, name)
	if err != nil {
		return err
	}

	for waited := false; ; waited = true {
		is, err := poll.Load(ctx, s.timeout, s, name)
		if err == nil && is.Version == version {
			_, err = retry.Within(ctx, recheckInterval, c.NextMsgWithContext)
			if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
				continue
			}
		} else if err == nil && waited { // the consumer missed a change, so its server may have died
			_ = c.Unsubscribe()
			return nil
		}

		s.keepSpare(c)

		return s.explain(ctx, err)
	}
}

// consumerOf returns a consumer with no pending messages, reusing the spare consumer if possible.
func (s *Store) consumerOf(ctx context.Context, name string) (*consumer, error) {
	if c := s.takeSpare(func(c *consumer) bool { return c.name == name && c.IsValid() }); c != nil {
		for n, _, _ := c.Pending(); n > 0; n-- {
			_, _ = c.NextMsg(time.Second)
		}

		// Return a new pointer, so that the timer from the earlier keepSpare call cannot match it.
		return &consumer{Subscription: c.Subscription, name: name}, nil
	}

	return poll.SendDetached(ctx, s.timeout, func(look context.Context) (*consumer, error) {
		c := &consumer{name: name}

		_, err := s.withLink(look, func(l link) (err error) {
			c.Subscription, err = l.consume(s.subject(name), object{"deliver_policy": "new", "ack_policy": "none"})
			return err
		})
		if err != nil || ctx.Err() != nil { // the caller may have stopped waiting
			_ = c.Unsubscribe()
			return nil, cmp.Or(err, ctx.Err())
		}

		return c, nil
	})
}

// consume creates a consumer of the subjects that match filter. config has its other settings.
func (l link) consume(filter string, config object) (*nats.Subscription, error) {
	messages, err := l.SubscribeSync(nats.NewInbox())
	if err != nil {
		return nil, err
	}

	maps.Copy(config, object{"deliver_subject": messages.Subject, "filter_subject": filter, "mem_storage": true, "inactive_threshold": consumerIdleTime})
	_, err = l.callAPI("CONSUMER.CREATE", object{"stream_name": l.stream, "config": config})

	return messages, err
}

// keepSpare keeps c for consumerIdleTime, because a run usually watches the same document again.
func (s *Store) keepSpare(c *consumer) {
	s.mu.Lock()
	old := s.spare
	s.spare = c
	s.mu.Unlock()

	if old != nil {
		_ = old.Unsubscribe()
	}

	time.AfterFunc(consumerIdleTime, func() {
		if s.takeSpare(func(spare *consumer) bool { return spare == c }) != nil {
			_ = c.Unsubscribe()
		}
	})
}

func (s *Store) takeSpare(fits func(*consumer) bool) *consumer {
	s.mu.Lock()
	defer s.mu.Unlock()

	c := s.spare
	if c == nil || !fits(c) {
		return nil
	}

	s.spare = nil
	return c
}
