package kafka

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Watch implements backends.Watcher. It waits on its own connection, so that it blocks no other call.
func (s *Store) Watch(ctx context.Context, name, version string) error {
	l := &link{target: s.target}
	defer l.hangUp()

	for {
		var is backends.Item
		var end int64
		err := s.exclusive(ctx, func() error {
			if _, err := s.sync(ctx, nil); err != nil {
				return err
			}
			return s.find(ctx, func(v *view) { is, end = v.last(name).item(name), v.end })
		})
		if err != nil || is.Version != version {
			return err
		}

		if err := l.awaitRecord(ctx, name, end); err != nil {
			return err
		}
	}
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
