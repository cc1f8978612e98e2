package legacy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// merger merges one 0.1.0 key into the current documents, which other hosts may be using
// concurrently. Every step is idempotent.
type merger struct {
	*migration
	store *storage.Client // client for the target store
	old   layout0.Key

	marksSeen int
	lastRun   time.Time // when the last 0.1.0 run ended
}

func (m *migration) merger(k layout0.Key) *merger {
	store := storage.New(m.target, backends.Options{Keep: m.into.Settings, Timeout: m.into.Timeouts.Request})
	return &merger{migration: m, store: store, old: k}
}

// all migrates the key's run ids, history and lease state. The lease state comes last, because
// migrating it allows runs to start.
func (m *merger) all(ctx context.Context) error {
	err := m.source.Marks(ctx, m.old.Name, func(marks []layout0.Mark) error { return m.marks(ctx, marks) })
	if err != nil || m.MarksOnly {
		return err
	}

	if err := m.history(ctx); err != nil {
		return err
	}
	return m.state(ctx)
}

// change writes the key's document if edit has changed it.
func (m *merger) change(ctx context.Context, edit storage.Decision) error {
	return m.store.Change(ctx, m.old.Name, "", func(d *state.Document, at state.Moment) error {
		text := func() string { return fmt.Sprint(string(state.MarshalPreserving(d)), d.Log.Recent) }

		before := text()
		if err := edit(d, at); err != nil {
			return err
		}
		if text() == before {
			return storage.ErrUnchanged
		}

		d.Did = "migrated"
		return nil
	})
}

// marks migrates what version 0.1.0 recorded about each run id (its attempt count and whether it
// succeeded) into the archive.
//
// If a run id also appears in the key's document, that copy must be updated too. marks updates the
// document both before and after writing the archive, because a concurrent run may move a run id
// from one place to the other.
func (m *merger) marks(ctx context.Context, marks []layout0.Mark) error {
	if len(marks) == 0 {
		return nil
	}

	var seen *state.Document
	var now state.Moment
	inDocument := func(d *state.Document, at state.Moment) error {
		seen, now = d, at
		mergeMarks(d, marks, at)
		return nil
	}

	if err := m.change(ctx, inDocument); err != nil {
		return err
	}
	if err := m.archiveMarks(ctx, seen, marks, now); err != nil {
		return err
	}

	for _, mark := range marks {
		if tick, ok := schedule.ParseTick(mark.RunID); ok && !mark.Done.IsZero() && tick.After(now.Late.Add(time.Minute)) {
			m.count.Ahead = append(m.count.Ahead, backends.DoneError{Key: m.old.Name, RunID: mark.RunID, At: mark.Done})
		}
	}
	m.count.RunIDs += len(marks)
	m.marksSeen += len(marks)
	m.report()
	return m.change(ctx, inDocument)
}

func mergeMarks(d *state.Document, marks []layout0.Mark, at state.Moment) {
	d.Archived = true
	for _, old := range marks {
		if have, known := d.Runs[old.RunID]; known {
			d.Runs[old.RunID] = mergeMark(have, old)
		}
		if tick, ok := schedule.ParseTick(old.RunID); ok && tick.After(at.Early) {
			d.Layout.Early = schedule.Latest(d.Layout.Early, old.Done)
		}
	}
}

// mergeMark merges a run id's state from version 0.1.0 (old) into its current state r. The result
// has the higher attempt count, and is marked as done if either state is.
func mergeMark(r state.RunState, old layout0.Mark) state.RunState {
	merged := r
	merged.Attempts, merged.At, merged.Done = max(r.Attempts, old.Attempts), schedule.Latest(r.At, old.At), cmp.Or(r.Done, old.Done)
	if merged != r {
		merged.Rev = max(r.Rev+1, old.At.UnixMicro())
	}
	return merged
}

// archiveMarks archives each run id as a separate document, a format that all lockrun versions can
// read. If the key has very many run ids, ticks older than two days use the more compact format of
// state.TickLines instead.
func (m *merger) archiveMarks(ctx context.Context, d *state.Document, marks []layout0.Mark, at state.Moment) error {
	const busySchedule, past = 1024, 48 * time.Hour

	ticks := map[string]state.RunState{}
	var others []layout0.Mark
	for _, old := range marks {
		tick, isTick := schedule.ParseTick(old.RunID)
		if isTick && m.marksSeen >= busySchedule && at.Now.Sub(tick) > past {
			ticks[old.RunID] = mergeMark(state.RunState{}, old)
		} else {
			others = append(others, old)
		}
	}

	err := archive.Ticks(ctx, m.store, d, ticks)
	if errors.Is(err, archive.ErrTicksFull) {
		others = marks
	} else if err != nil {
		return err
	}

	return parallel.Each(len(others), func(i int) error { return m.archiveMark(ctx, d, others[i], at) })
}

func (m *merger) archiveMark(ctx context.Context, d *state.Document, old layout0.Mark, at state.Moment) error {
	names := storage.RunStateNames(d.Key, old.RunID, at.Early.Add(-d.Retention(m.store.Settings).DoneAge), at.Now)
	for {
		v, err := m.store.Load(ctx, names...)
		if err != nil {
			return err
		}

		var archived state.Document
		for _, it := range v.Items {
			if mark, found := storage.ArchivedRunState(it, old.RunID); found {
				archived.RestoreRunState(old.RunID, mark)
			}
		}
		have := archived.Runs[old.RunID]
		merged := mergeMark(have, old)
		if merged == have {
			return nil
		}

		err = m.store.Replace(ctx, v.Items[0], state.MarshalPreserving(&merged))
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// state migrates the key's token, attempt count, pause and leases.
func (m *merger) state(ctx context.Context) error {
	busy := m.old.Held() != nil
	return m.change(ctx, func(d *state.Document, at state.Moment) error {
		if busy && d.Layout.Checked {
			return storage.ErrUnchanged // another process has already migrated the key after the job ended
		}

		d.Token = max(d.Token, m.old.Token)
		if lastSuccess := d.Log.LastSuccess; !busy && (lastSuccess == nil || !lastSuccess.EndedAt.After(m.lastRun)) {
			d.Starts = max(d.Starts, m.old.Starts)
		}
		mergePause(d, m.old.Pause, at)

		if m.origin == "" {
			d.Slots = slices.DeleteFunc(d.Slots, func(l state.Slot) bool { return strings.HasPrefix(l.Owner, state.OldOwner) && !l.Released })
			d.Layout.Checked = !busy
		}
		for _, l := range m.old.Leases {
			mergeLease(d, l, at)
		}
		return nil
	})
}

// mergePause copies a pause set by lockrun 0.1.0 into d. It does nothing if that pause has expired,
// or if the key was paused or resumed at a later time.
func mergePause(d *state.Document, old *layout0.Pause, at state.Moment) {
	lasts := old != nil && (old.Until.IsZero() || at.Now.Before(old.Until))
	if !lasts {
		return
	}

	d.AdoptPause(state.Pause{By: old.By, Reason: old.Reason, At: old.At, Until: old.Until}, at)
}
