package cleanup

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// stepThroughRunStates calls cleanRunStates on the next batch of the key's archived run ids. A key
// may have millions, so the position is saved in Document.Cursor and the next cleanup continues
// from there.
func (s *sweeper) stepThroughRunStates(ctx context.Context) error {
	prefix := storage.RunStates.Dir(s.d.Key)
	after := ""
	if s.d.Cursor != "" {
		after = prefix + s.d.Cursor
	}

	names, err := s.store.ListFrom(ctx, prefix, after, sweepStep)
	if err != nil {
		return err
	}

	// Avoid reading documents that are too recent to have expired. There are two exceptions. If the
	// key has a schedule, recent documents may hold ticks that can be stored more compactly. If the
	// key was ever removed with "lockrun forget", they may hold data from before the removal, which
	// must be deleted.
	if !s.d.Scheduled() && s.d.Forgot.Rev == 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return storage.PeriodOf(name).After(s.runStatesSince()) })
	}
	if err := s.cleanRunStates(ctx, names); err != nil {
		return err
	}

	cursor := ""
	if len(names) == sweepStep {
		cursor = strings.TrimPrefix(names[sweepStep-1], prefix)
	}
	if cursor == s.d.Cursor {
		return nil
	}
	return s.change(ctx, func(d *state.Document) { d.Cursor = cursor })
}

// cleanRunStates cleans up the named archive documents, each of which holds one run id. It deletes
// those that have expired or been forgotten, and moves old ticks to the more compact format of
// state.TickLines.
func (s *sweeper) cleanRunStates(ctx context.Context, names []string) error {
	v, err := s.store.Timed().Load(ctx, names...)
	if err != nil {
		return err
	}

	var expired, folded []backends.Item
	ticks, schedules := map[string]state.RunState{}, s.d.Schedules()
	for _, it := range v.Items {
		runState, found := storage.ArchivedRunState(it, "")
		switch {
		case storage.IsTombstone(it) && s.closed(it.Name):
			expired = append(expired, it)
		case !found:
		case !s.retains(runState):
			expired = append(expired, it)
		case len(schedules) > 0:
			id, isTick := legacy.InferTick(it.Name, runState)
			if _, twice := ticks[id]; isTick && !twice && schedules.Foldable(id, runState, s.at) {
				ticks[id] = runState
				folded = append(folded, it)
			}
		}
	}

	err = s.fold(ctx, ticks)
	if errors.Is(err, archive.ErrTicksFull) {
		folded = nil
	} else if err != nil {
		return err
	}
	return s.remove(ctx, append(expired, folded...))
}

// closed reports whether all hosts have stopped writing to the named document, which archives a run
// id's state. Hosts write to it only during the time period given in its name. closed allows one
// extra day, in case a host's clock is behind.
func (s *sweeper) closed(name string) bool {
	return s.at.Early.Sub(storage.PeriodOf(name)) > storage.Period+24*time.Hour
}

// fold compacts archived ticks. It copies each tick from its individual document into a shared
// document that stores many ticks as ranges. The caller then deletes the individual documents.
//
// A store may read the two documents in either order, so a concurrent run could read the shared one
// before the copy and the individual one after its deletion. The run would find the tick in
// neither, and repeat a completed tick.
//
// To prevent this, fold rewrites the key's document after the copy. The run read that document
// first, so its compare-and-swap now fails and it reads everything again.
func (s *sweeper) fold(ctx context.Context, ticks map[string]state.RunState) error {
	if len(ticks) == 0 || s.dry {
		return nil
	}

	if err := archive.Ticks(ctx, s.store, s.d, ticks); err != nil {
		return err
	}
	return s.change(ctx, func(*state.Document) {})
}

// cleanTicks removes obsolete ticks from the named archive documents. A tick is obsolete if it has
// expired or was recorded before the key was removed with "lockrun forget".
func (s *sweeper) cleanTicks(ctx context.Context, names []string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return s.d.Forgot.Rev == 0 && name > storage.TicksName(s.d.Key, s.runStatesSince())
	})
	v, err := s.store.Timed().Load(ctx, names[:min(len(names), s.limit)]...)
	if err != nil {
		return err
	}

	for _, it := range v.Items {
		if len(it.Data) <= 1 { // already emptied; see sweeper.remove
			continue
		}

		lines := state.ParseTicks(it.Data)
		lines.Retain(s.retains)
		if err := s.shorten(ctx, it, lines.Encode()); err != nil {
			return err
		}
	}
	return nil
}

// anyArchivedStarted reports whether the archive retains any run id that is done or has at least
// one attempt.
func (s *sweeper) anyArchivedStarted(ctx context.Context) (bool, error) {
	for _, kind := range []storage.Kind{storage.Ticks, storage.RunStates} {
		for names, err := range s.store.Scan(ctx, kind.Dir(s.d.Key), storage.MaxLoad) {
			if err != nil {
				return false, err
			}

			v, err := s.store.Timed().Load(ctx, names...)
			if err != nil || slices.ContainsFunc(v.Items, s.hasStarted) {
				return true, err
			}
		}
	}
	return false, nil
}

func (s *sweeper) hasStarted(it backends.Item) bool {
	if storage.RunStates.Has(it.Name) {
		runState, _ := storage.ArchivedRunState(it, "")
		return runState.Started() && s.retains(runState)
	}

	lines := state.ParseTicks(it.Data)
	lines.Retain(s.retains)
	return lines.AnyStarted()
}

func (s *sweeper) retains(runState state.RunState) bool {
	return s.d.Retains(runState, s.retention, s.at)
}
