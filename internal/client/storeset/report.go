package storeset

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// Report is a merged, read-only view of all stores. Only the main store has to be available.
type Report struct {
	*Set

	// AllowPartial lets a query return partial results instead of an error when the main store is
	// unavailable. The results then come from the stores with the Record or Fallback role. Do not
	// set AllowPartial for health checks, because partial results cannot prove that a job is
	// healthy.
	AllowPartial bool
}

var _ survey.Source = Report{}

// Now returns the time on the main store's clock. If the main store fails and r.AllowPartial allows
// another store to be used instead, Now tries the record store and the fallback store.
func (r Report) Now(ctx context.Context) (time.Time, error) {
	now, err := r.clockOf(ctx, r.Main())
	if err == nil || !r.AllowPartial {
		return now, err
	}

	for _, m := range r.With(Record | Fallback) {
		if now, err := r.clockOf(ctx, m); err == nil {
			return now, nil
		}
	}

	return now, err
}

func (r Report) clockOf(ctx context.Context, m *Member) (time.Time, error) {
	b, err := m.Open()
	if err != nil {
		return time.Time{}, err
	}
	return retry.Within(ctx, r.Timeout, b.Now)
}

// Absence implements survey.Source for the main store.
func (r Report) Absence() error {
	b, err := r.Main().Open()
	if err != nil {
		return err
	}
	return b.Absence()
}

// Survey yields each key once, with its leases, pause and runs merged from all stores.
func (r Report) Survey(ctx context.Context, sel core.Selection) iter.Seq2[*core.Entry, error] {
	sel.Skipped = r.Skipped
	entries := func(s core.Surveyor) iter.Seq2[*core.Entry, error] { return s.Survey(ctx, sel) }

	return func(yield func(*core.Entry, error) bool) {
		v := r.Visit(0)
		others := merger{set: r.Set, named: len(sel.Keys) > 0}
		others.fillGaps = func(e *core.Entry, m *Member) error { return fillGaps(ctx, e, m, sel) }
		for _, m := range r.Members[1:] {
			next, stop := iter.Pull2(read(m, entries))
			defer stop()

			others.add(m, next, func(err error) { v.fail(m, err) })
		}

		for e, err := range read(r.Main(), entries) {
			if err != nil {
				r.surveyWithoutMain(v, others, len(sel.Keys), err, yield)
				return
			}
			if !others.yieldBefore(e.Key, yield) || !yield(others.merge(e), nil) {
				return
			}
		}
		others.yieldBefore(afterAllKeys, yield)
	}
}

// surveyWithoutMain completes a Survey after the main store has failed with the error `down`.
// `named` is the number of keys that the caller requested by name.
//
// If r.AllowPartial allows partial results, surveyWithoutMain yields the keys that are held in the
// fallback store. Other keys cannot be reported, because only the main store can show that a key is
// free. The survey fails with `down` if there is no key to report, or if a key requested by name is
// missing.
func (r Report) surveyWithoutMain(v *Visit, others merger, named int, down error, yield func(*core.Entry, error) bool) {
	var held []*core.Entry
	if r.AllowPartial {
		others.cursors = slices.DeleteFunc(others.cursors, func(c *cursor) bool { return c.Is(Backend) })
		others.yieldBefore(afterAllKeys, func(e *core.Entry, _ error) bool {
			if e.States[0].State == backends.Held {
				held = append(held, e)
			}
			return true
		})
	}

	if len(held) < max(1, named) {
		yield(nil, down)
		return
	}

	v.fail(r.Main(), down)
	for _, e := range held {
		if !yield(e, nil) {
			return
		}
	}
}

// Records yields one record per run, taken from the first store that has the run. With multiple
// stores, it reads all matching records before yielding any.
func (r Report) Records(ctx context.Context, q backends.Query, sel core.Selection) iter.Seq2[backends.Record, error] {
	sel.Skipped = r.Skipped
	if len(r.Members) == 1 {
		return read(r.Main(), func(s core.Surveyor) iter.Seq2[backends.Record, error] { return s.Records(ctx, q, sel) })
	}

	return func(yield func(backends.Record, error) bool) {
		all, err := r.recordsAndGaps(ctx, q, sel)
		if err != nil {
			yield(backends.Record{}, err)
			return
		}

		for _, rec := range q.Select(all) {
			if !yield(rec, nil) {
				return
			}
		}
	}
}

func (r Report) allRecords(ctx context.Context, q backends.Query, sel core.Selection) ([]backends.Record, error) {
	records := func(s core.Surveyor) iter.Seq2[backends.Record, error] { return s.Records(ctx, q, sel) }

	all, down := survey.Collect(read(r.Main(), records))

	v, stoodIn := r.Visit(0), false
	for _, m := range r.Members[1:] {
		more, err := survey.Collect(read(m, records))
		if err != nil {
			v.fail(m, err)
		}

		known := len(all)
		all = unite(all, more)
		mayReplaceMain := r.AllowPartial && !m.Is(Backend)
		stoodIn = stoodIn || (mayReplaceMain && len(all) > known)
	}

	if down != nil && !stoodIn {
		return nil, down
	}
	if down != nil {
		v.fail(r.Main(), down)
	}

	return all, nil
}

// read opens the store m, passes it to the callback, and returns the callback's sequence. If m
// cannot be opened, the returned sequence yields only that error.
func read[T any](m *Member, from func(core.Surveyor) iter.Seq2[T, error]) iter.Seq2[T, error] {
	b, err := m.Open()
	if err == nil {
		return from(b)
	}

	return func(yield func(T, error) bool) {
		var none T
		yield(none, err)
	}
}
