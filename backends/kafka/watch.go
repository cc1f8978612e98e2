package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends/internal/poll"
)

// Watch implements backends.Watcher. It waits on a dedicated connection so that it does not block
// other calls. If no such connection is available, Watch polls instead of returning an error,
// because the caller would poll with Load, which appends a record each time.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	err := s.watches.Do(ctx, func() error { return s.follow(ctx, name, version) })
	if err == nil || ctx.Err() != nil {
		return err
	}

	return poll.While(ctx, func() (bool, error) {
		seen, err := s.peek(ctx, name, 50*time.Millisecond) // lets concurrent watches share one request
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

// sighting is a document's version as of the log's end offset.
type sighting struct {
	version string
	end     int64
}

// peek returns the document's version without appending a record. It reuses the cached view if that
// is newer than maxAge.
func (s *Store) peek(ctx context.Context, name string, maxAge time.Duration) (sighting, error) {
	return poll.SendDetached(ctx, s.timeout, func(ctx context.Context) (seen sighting, err error) {
		err = s.exclusive(ctx, func() error {
			if time.Since(s.syncedAt) >= maxAge {
				if _, err := s.sync(ctx, nil); err != nil {
					return err
				}
			}

			return s.find(ctx, func(v *view) { seen = sighting{version: v.last(name).item(name).Version, end: v.end} })
		})

		return seen, err
	})
}

// awaitRecord waits until the log has a record for name at offset from or later, or has lost
// records.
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
