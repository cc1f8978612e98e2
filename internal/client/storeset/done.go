package storeset

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// DoneRequest identifies the run that an operator marks as succeeded.
type DoneRequest struct {
	Key    string
	RunID  string // a run id, or a tick's time with any UTC offset
	Reason string

	By, Host string
	PID      int
}

// Marked is the result of [Set.MarkDone].
type Marked struct {
	RunID    string // normalised to the form that the job's runs use
	Schedule string // the schedule of which RunID is a tick; "" if none is known

	NeverStarted bool                // RunID is not a tick, and no attempt of it is known
	Duplicated   bool                // a run of RunID has a duplicate to acknowledge
	Ahead        bool                // the tick is in the future
	Already      *backends.DoneError // set if the run id was already done in every store, so nothing changed
}

// MarkDone marks a run id as succeeded in all stores. It returns a *backends.HeldError if a run
// with that id currently holds the key, and a *backends.UsageError if the job's schedule has no
// such tick. All stores with the Backend role must be available.
//
// MarkDone takes two precautions against marking only some of the stores. It checks every store
// before writing to any. It also marks the main store first, so that a run with this id cannot
// start between two writes and make the second write fail. This does not stop a run that cannot
// reach the main store and starts anyway because of --on-unavailable.
func (s *Set) MarkDone(ctx context.Context, r DoneRequest) (Marked, error) {
	v := s.Visit(Backend)

	entries := v.entriesOf(ctx, r.Key)
	if err := v.Err(); err != nil {
		return Marked{}, err
	}

	name, err := s.nameRun(ctx, entries, r.RunID)
	if err != nil {
		return Marked{}, err
	}
	if held := holderOf(entries, name.id); held != nil {
		return Marked{}, held
	}

	mark := backends.Record{Key: r.Key, RunID: name.id, Schedule: name.schedule, Zone: name.zone,
		Outcome: backends.Succeeded, Reason: reason.Marked(r.Reason),
		Holder: r.By, Host: r.Host, PID: r.PID, Owner: backends.NewOwner()}

	marked := Marked{RunID: name.id, Schedule: name.schedule, Ahead: name.tick.After(entries[0].At)}
	marked.Duplicated = awaitsAcknowledgement(entries, name.id)
	marked.NeverStarted = name.schedule == "" && s.neverStarted(ctx, entries, r.Key, name.id)

	marked.Already, err = v.markEverywhere(ctx, mark)
	return marked, err
}

// AcknowledgeDuplicates acknowledges the duplicates of r.RunID in all stores, and reports whether
// there were any. r.RunID must be normalised, or empty for the runs that had no run id.
func (s *Set) AcknowledgeDuplicates(ctx context.Context, r DoneRequest) (found bool, _ error) {
	v := s.Visit(Backend)

	found = awaitsAcknowledgement(v.entriesOf(ctx, r.Key), r.RunID)
	if found {
		v.Each(Any, func(_ *Member, b core.Backend) error {
			return s.retry(ctx, func(ctx context.Context) error { return b.AcknowledgeDuplicates(ctx, r.Key, r.RunID, r.By, r.Reason) })
		})
	}
	return found, v.Err()
}

func awaitsAcknowledgement(entries []*core.Entry, runID string) bool {
	awaits := func(r backends.Record) bool { return r.RunID == runID && health.AwaitsAcknowledgement(&r) }
	return slices.ContainsFunc(entries, func(e *core.Entry) bool { return slices.ContainsFunc(e.Recent, awaits) })
}

// entriesOf returns the entry for key from each available store.
func (v *Visit) entriesOf(ctx context.Context, key string) (all []*core.Entry) {
	v.Each(Any, func(_ *Member, b core.Backend) error {
		entries, err := survey.Collect(b.Survey(ctx, core.Selection{Keys: []string{key}}))
		all = append(all, entries...)
		return err
	})
	return all
}

// holderOf looks in all stores for a run with this run id that holds a lease and has not succeeded
// yet. It returns a HeldError that describes the run, or nil if there is none.
func holderOf(entries []*core.Entry, id string) *backends.HeldError {
	for _, e := range entries {
		for _, s := range e.States {
			succeeded := func(r backends.Record) bool { return r.Token == s.Token && r.Outcome == backends.Succeeded }

			if s.State == backends.Held && s.RunID == id && !slices.ContainsFunc(e.Recent, succeeded) {
				held := &backends.HeldError{Key: s.Key, Holder: s.Holder, Token: s.Token, Since: *s.AcquiredAt, Until: *s.ExpiresAt, Reason: s.Reason}
				held.LockDelay = s.LockDelay
				return held
			}
		}
	}
	return nil
}

// markEverywhere writes the success record `mark` to each store in which the run id has not
// succeeded yet. If every store had a success already, the returned DoneError describes that
// earlier success.
func (v *Visit) markEverywhere(ctx context.Context, mark backends.Record) (already *backends.DoneError, _ error) {
	changed := false

	for _, m := range v.set.Members {
		var answer error
		v.Ask(m, func(b core.Backend) error {
			answer = v.set.retry(ctx, func(ctx context.Context) error { return b.MarkDone(ctx, mark) })
			if backends.IsRefusal(answer) {
				return nil
			}

			changed = changed || answer == nil
			return answer
		})

		done, isDone := errors.AsType[*backends.DoneError](answer)
		held, isHeld := errors.AsType[*backends.HeldError](answer)

		switch {
		case isDone && already == nil:
			already = done
		case isHeld && !changed:
			return nil, held
		case isHeld: // do not wrap held, or callers would treat this partial failure as a refusal
			return nil, fmt.Errorf("marked the run as done in some stores, but not in %s: %v; run lockrun done again", m.Name(), held)
		case v.Err() != nil && changed:
			return nil, fmt.Errorf("marked the run as done in only some of the stores: %w; run lockrun done again", v.Err())
		case v.Err() != nil:
			return nil, v.Err()
		}
	}

	if changed {
		return nil, nil
	}
	return already, nil
}

func (f *fallback) MarkDone(ctx context.Context, mark backends.Record) (err error) {
	key := mark.Key
	if mark.Key, err = f.keys.claim(ctx, key); err != nil {
		return err
	}
	return refusedAs(key, f.store.MarkDone(ctx, mark))
}

func (f *fallback) AcknowledgeDuplicates(ctx context.Context, key, runID, operator, why string) error {
	return f.with(ctx, key, func(name string) error { return f.store.AcknowledgeDuplicates(ctx, name, runID, operator, why) })
}
