package lease

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

var _ backends.Surveyor = (*backend)(nil)

func (b *backend) Status(ctx context.Context, keys ...string) (all []backends.State, err error) {
	r := &reporter{b: b, Selection: backends.Selection{Keys: keys, Queues: true}}
	err = r.survey(ctx, func(e *backends.Entry) error {
		all = append(all, e.States...)
		return nil
	})

	return all, b.fail("read the status", err)
}

func (b *backend) History(ctx context.Context, q backends.Query) (all []backends.Record, err error) {
	r := &reporter{b: b, Selection: backends.Selection{Outputs: true}}
	err = r.history(ctx, q, func(rec backends.Record) error {
		all = append(all, rec)
		return nil
	})

	return all, b.fail("read the history", err)
}

func (b *backend) Survey(ctx context.Context, s backends.Selection) iter.Seq2[*backends.Entry, error] {
	return sequence(func(emit func(*backends.Entry) error) error {
		r := &reporter{b: b, Selection: s, timeout: b.timeout}
		return b.fail("read the status", r.survey(ctx, emit))
	})
}

func (b *backend) Records(ctx context.Context, q backends.Query, s backends.Selection) iter.Seq2[backends.Record, error] {
	return sequence(func(emit func(backends.Record) error) error {
		r := &reporter{b: b, Selection: s, timeout: b.timeout}
		return b.fail("read the history", r.history(ctx, q, emit))
	})
}

// sequence yields what produce emits, and then its error.
func sequence[T any](produce func(emit func(T) error) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		enough := errors.New("the reader has enough")
		err := produce(func(v T) error {
			if yield(v, nil) {
				return nil
			}
			return enough
		})

		if err != nil && !errors.Is(err, enough) {
			var none T
			yield(none, err)
		}
	}
}

// survey emits an entry for each selected key.
func (r *reporter) survey(ctx context.Context, emit func(*backends.Entry) error) error {
	keys, err := r.keys(ctx)
	if err != nil || len(keys) == 0 {
		return err
	}

	queues, err := r.queues(ctx)
	if err != nil {
		return err
	}

	for batch := range slices.Chunk(keys, keysAtOnce) {
		snapshots, err := r.snapshots(ctx, batch)
		if err != nil {
			return err
		}

		entries := make([]*backends.Entry, len(snapshots))
		trails := make([][]*trail, len(snapshots))
		for i, s := range snapshots {
			entries[i] = r.entry(s, queues[s.Key])
			if r.History != nil {
				trails[i] = r.trailsTo(s, r.History(entries[i], len(keys)))
			}
		}

		if err := r.emitWithRecords(ctx, entries, trails, emit); err != nil {
			return err
		}
	}

	return nil
}

// queues returns the waiting runs of the selected keys.
func (r *reporter) queues(ctx context.Context) (map[string][]backends.Queued, error) {
	if !r.Queues {
		return nil, nil
	}

	if len(r.Keys) == 1 {
		return r.b.queues(ctx, escape(r.Keys[0])+"/")
	}
	return r.b.queues(ctx, escape(r.Prefix))
}

// entry describes a key by its document alone.
func (r *reporter) entry(s *snapshot, queue []backends.Queued) *backends.Entry {
	e := &backends.Entry{Key: s.Key, Known: s.known, At: s.at.now, States: s.states(s.at)}
	if r.Queues {
		for i := range e.States {
			e.States[i].Queue = queue
			e.States[i].Waiters = new(len(queue))
		}
	}

	e.Recent = slices.Concat(s.crashes, s.runs)
	if good := s.olderSuccess(); good != nil {
		e.Recent = append(e.Recent, *good)
	}
	for _, text := range s.Log.Traces {
		if old := parse(text); s.Log.Good == nil || !sameRecord(&old, s.Log.Good) {
			e.Recent = append(e.Recent, old)
		}
	}
	if s.Log.Unanswered != nil {
		e.Recent = append(e.Recent, *s.Log.Unanswered)
	}
	for i := range e.Recent {
		e.Recent[i].Output = ""
	}
	slices.SortStableFunc(e.Recent, backends.NewestFirst)

	revision := fnv.New64a()
	fmt.Fprint(revision, s.Token, len(s.crashes), s.Log.recent)
	e.Revision = revision.Sum64()

	return e
}

// trailsTo returns the trails that lead to this depth.
func (r *reporter) trailsTo(s *snapshot, depth backends.Depth) (all []*trail) {
	query := func(since *time.Time) backends.Query { return backends.Query{Since: *since, Limit: depth.Limit} }

	if depth.Runs != nil {
		all = append(all, r.runsOf(s, query(depth.Runs)))
	}
	if depth.Refusals != nil {
		all = append(all, r.refusalsOf(s, query(depth.Refusals)))
	}

	return all
}

// emitWithRecords reads the trails of each entry, and emits it. All trails take their first step together, which is
// the only one for most keys of a large store.
func (r *reporter) emitWithRecords(ctx context.Context, entries []*backends.Entry, trails [][]*trail,
	emit func(*backends.Entry) error) error {
	if err := r.listRefusals(ctx, slices.Concat(trails...)); err != nil {
		return err
	}
	if err := r.advance(ctx, slices.Concat(trails...)...); err != nil {
		return err
	}

	for i, e := range entries {
		for _, t := range trails[i] {
			found, err := r.drain(ctx, t)
			if err != nil {
				return err
			}
			e.Records = append(e.Records, found...)
		}
		slices.SortStableFunc(e.Records, backends.NewestFirst)

		if err := r.readOutputs(ctx, e.Records); err != nil {
			return err
		}
		if err := emit(e); err != nil {
			return err
		}
		entries[i], trails[i] = nil, nil // long histories need not be in memory together
	}

	return nil
}
