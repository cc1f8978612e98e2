package storeset

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Keys selects keys by name. Without names it selects all that begin with Prefix.
type Keys struct {
	Names  []string
	Prefix string
}

// Paused is what Pause did.
type Paused struct {
	Keys  []string
	Known bool // a store had seen one of them before
}

// Pause pauses keys in every store that answers, so that the pause holds whichever of them goes down. It needs the
// backends.
func (s *Set) Pause(ctx context.Context, keys Keys, p backends.Pause) (Paused, error) {
	v := s.Visit(Backend)

	known := v.find(ctx, Any, keys, func(e *backends.Entry) bool { return e.Known })
	done := Paused{Keys: keys.Names, Known: len(known) > 0}

	p.Bulk = len(keys.Names) == 0
	if p.Bulk {
		done.Keys = known
	}
	v.change(ctx, done.Keys, func(ctx context.Context, b backends.Backend, key string) error { return b.Pause(ctx, key, p) })

	return done, v.Err()
}

// Resumed is what Resume did.
type Resumed struct {
	Keys []string
	Left []string // still paused by name
}

// Resume ends the pauses of named keys, or those that were set for many keys at once. It needs the backends.
func (s *Set) Resume(ctx context.Context, keys Keys) (Resumed, error) {
	v := s.Visit(Backend)

	paused, resume := keys.Names, func(ctx context.Context, b backends.Backend, key string) error { return b.Resume(ctx, key) }
	if len(paused) == 0 {
		paused = v.find(ctx, Any, keys, func(e *backends.Entry) bool { return pauseIn(e.States) != nil })
		resume = resumeBulk
	}

	resumed := v.change(ctx, paused, resume)
	left := slices.DeleteFunc(slices.Clone(paused), func(key string) bool {
		_, found := slices.BinarySearch(resumed, key)
		return found
	})

	return Resumed{Keys: resumed, Left: left}, v.Err()
}

func resumeBulk(ctx context.Context, b backends.Backend, key string) error {
	resumer, err := ability[backends.BulkResumer](b)
	if err != nil {
		return err
	}
	return resumer.ResumeBulk(ctx, key)
}

// Drain waits until no job of these keys runs in any store, or the limit has passed. It returns the keys that still run,
// and tells waiting whenever their number has changed. It needs the backends.
func (s *Set) Drain(ctx context.Context, keys []string, limit time.Duration, waiting func(running []string)) ([]string, error) {
	patience, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	v := s.Visit(Backend)
	delays, announced := pollDelays(), 0
	for {
		keys = v.find(ctx, Leases, Keys{Names: keys}, func(e *backends.Entry) bool { return len(e.Running()) > 0 })
		if len(keys) == 0 || v.Err() != nil || patience.Err() != nil {
			return keys, v.Err()
		}

		if len(keys) != announced && waiting != nil {
			waiting(keys)
		}
		announced = len(keys)

		backends.Sleep(patience, delays.Next())
	}
}

// pollDelays are those of an operator who waits for a job to end.
func pollDelays() backends.Backoff {
	return backends.Backoff{First: 50 * time.Millisecond, Most: time.Second}
}

// find returns those of the keys that match in any store with one of the roles, in order.
func (v *Visit) find(ctx context.Context, roles Role, keys Keys, match func(*backends.Entry) bool) []string {
	sel := backends.Selection{Keys: keys.Names, Prefix: keys.Prefix, Skipped: v.set.Skipped}

	matches := map[string]bool{} // has all keys of the job's stores
	v.Each(roles, func(m *Member, b backends.Backend) error {
		surveyor, err := ability[backends.Surveyor](b)
		if err != nil {
			return err
		}

		for e, err := range surveyor.Survey(ctx, sel) {
			if err != nil {
				return err
			}

			matched, ours := matches[e.Key]
			if ours || len(keys.Names) > 0 || m.Roles != Fallback || usesFallback(e, v.set.Name()) {
				matches[e.Key] = matched || match(e)
			}
		}
		return nil
	})

	maps.DeleteFunc(matches, func(_ string, matched bool) bool { return !matched })
	return slices.Sorted(maps.Keys(matches))
}

// change calls do for each key and store. It returns the keys for which there was something to do, in order.
func (v *Visit) change(ctx context.Context, keys []string, do func(context.Context, backends.Backend, string) error) []string {
	const atOnce = 8

	changed := map[string]bool{}
	v.Each(Any, func(_ *Member, b backends.Backend) error {
		for some := range slices.Chunk(keys, atOnce) {
			errs := make([]error, len(some))
			var all sync.WaitGroup
			for i, key := range some {
				all.Go(func() { errs[i] = v.set.request(ctx, func(ctx context.Context) error { return do(ctx, b, key) }) })
			}
			all.Wait()

			for i, err := range errs {
				if err == nil {
					changed[some[i]] = true
				} else if !errors.Is(err, backends.ErrNotHeld) {
					return err
				}
			}
		}
		return nil
	})

	return slices.Sorted(maps.Keys(changed))
}
