package storeset

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/reason"
)

// DoneRequest says which run an operator declares to have succeeded.
type DoneRequest struct {
	Key    string
	RunID  string // a tick may have any offset
	Reason string

	By, Host string
	PID      int
}

// Marked is what [Set.MarkDone] has done.
type Marked struct {
	RunID    string // as the job's runs name it
	Schedule string // of which it is a tick; "" if the stores know none

	NeverStarted bool                // RunID is not a tick, and no attempt of it is known
	Ahead        bool                // the tick has not come yet
	Already      *backends.DoneError // not nil if each store had it as done, so that nothing has changed
}

// MarkDone marks a run id as succeeded in all stores. It refuses with *backends.HeldError while that run holds the key, and
// with *backends.UsageError if the job has a schedule without such a tick.
//
// It needs the backends, and looks at all stores first. Then it begins with the main one. Its mark keeps every later run out,
// so no other store can refuse afterwards, unless a run goes on without the main one.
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
	marked.NeverStarted = name.schedule == "" && s.neverStarted(ctx, entries, r.Key, name.id)

	marked.Already, err = v.markEverywhere(ctx, mark)
	return marked, err
}

// entriesOf returns what each store that answers knows of a key.
func (v *Visit) entriesOf(ctx context.Context, key string) (all []*backends.Entry) {
	v.Each(Any, func(_ *Member, b full.Backend) error {
		entries, err := survey.Collect(b.Survey(ctx, backends.Selection{Keys: []string{key}}))
		all = append(all, entries...)
		return err
	})
	return all
}

// holderOf returns the run that has a slot with this run id in any store, and has not succeeded. Otherwise it returns nil.
func holderOf(entries []*backends.Entry, id string) *backends.HeldError {
	for _, e := range entries {
		for _, s := range e.States {
			succeeded := func(r backends.Record) bool { return r.Token == s.Token && r.Outcome == backends.Succeeded }

			if s.State == backends.Held && s.RunID == id && !slices.ContainsFunc(e.Recent, succeeded) {
				held := &backends.HeldError{Key: s.Key, Holder: s.Holder, Token: s.Token, Since: *s.AcquiredAt, Until: *s.ExpiresAt, Reason: s.Reason}
				cause.SetLockDelay(held, cause.LockDelay(&s))
				return held
			}
		}
	}
	return nil
}

// markEverywhere writes the mark to each store that lacks it. If none does, it returns when the run has succeeded.
func (v *Visit) markEverywhere(ctx context.Context, mark backends.Record) (already *backends.DoneError, _ error) {
	changed := false

	for _, m := range v.set.Members {
		var answer error
		v.Ask(m, func(b full.Backend) error {
			answer = v.set.retry(ctx, func(ctx context.Context) error { return b.MarkDone(ctx, mark) })
			if backends.Positive(answer) {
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
		case isHeld: // not a refusal any more, so it must not be wrapped
			return nil, fmt.Errorf("marked it in some stores, but not on %s: %v; run lockrun done again", m.Name(), held)
		case v.Err() != nil && changed:
			return nil, fmt.Errorf("marked it in some stores, but not in all: %w; then run lockrun done again", v.Err())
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
