package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends/internal/poll"
)

// Watch implements backends.Watcher. It waits on its own connection, so that it blocks no other call. Without one it polls
// itself, since its caller would do that with Load, which appends a record each time.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	err := s.watches.Do(ctx, func() error { return s.follow(ctx, name, version) })
	if err == nil || ctx.Err() != nil {
		return err
	}

	return poll.While(ctx, func() (bool, error) {
		seen, err := s.peek(ctx, name, 50*time.Millisecond) // many watches share one request
		return seen.version == version, err
	})
}

func (s *Store) follow(ctx context.Context, name, version string) error {
	l := &link{target: s.target}
	defer l.hangUp()

	for {
		seen, err := s.peek(ctx, name, 0)
		if err != nil || seen.version != version {
			return err
		}

		if err := l.awaitRecord(ctx, name, seen.end); err != nil {
			return err
		}
	}
}

// sighting is a document's version when the log had this end.
type sighting struct {
	version string
	end     int64
}

// peek reads without writing. What the store has read within maxAge will do.
func (s *Store) peek(ctx context.Context, name string, maxAge time.Duration) (sighting, error) {
	return poll.Look(ctx, s.timeout, func(ctx context.Context) (seen sighting, err error) {
		err = s.exclusive(ctx, func() error {
			if time.Since(s.looked) >= maxAge {
				if _, err := s.sync(ctx, nil); err != nil {
					return err
				}
			}

			return s.find(ctx, func(v *view) { seen = sighting{version: v.last(name).item(name).Version, end: v.end} })
		})

		return seen, err
	})
}

// awaitRecord returns when a record with this name is at this offset or later, or the log has lost records.
func (l *link) awaitRecord(ctx context.Context, name string, from int64) error {
	for {
		a, err := l.exchange(ctx, nil, span{from: from, to: from + 32, wait: 2 * time.Second})
		switch {
		case errors.Is(err, outOfRange):
			return nil
		case err != nil, len(a.found) == 0 && a.end != from:
			return err
		}

		for _, r := range a.found {
			if r.name == name {
				return nil
			}

			from = r.at + 1
		}
	}
}
