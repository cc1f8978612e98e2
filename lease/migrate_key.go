package lease

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/layout0"
)

// merger adds one old key to today's documents, which other hosts may be using. Each step can be repeated.
type merger struct {
	*migration
	b   *backend // on the target
	old layout0.Key

	marksSeen int
	lastRun   time.Time // the end of the old release's last one
}

func (m *migration) merger(k layout0.Key) *merger {
	b, _ := unwrap(New(m.target, backends.Options{Keep: m.into.settings, Timeout: m.into.timeout}))
	return &merger{migration: m, b: b, old: k}
}

// all merges the state last, since that lets runs start.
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
func (m *merger) change(ctx context.Context, edit decision) error {
	return m.b.change(ctx, m.old.Name, "", false, func(d *document, at moment) error {
		text := func() string { return fmt.Sprint(string(marshalKeeping(d)), d.Log.recent) }

		before := text()
		if err := edit(d, at); err != nil {
			return err
		}
		if text() == before {
			return errSame
		}

		d.Did = "migrated"
		return nil
	})
}

// current reads the key's document.
func (m *merger) current(ctx context.Context) (d *document, err error) {
	err = m.change(ctx, func(is *document, _ moment) error {
		d = is
		return errSame
	})
	return d, err
}

// marks archives run ids. Those in the key's document are merged there, both before and after, since a run may move
// one in or out meanwhile.
func (m *merger) marks(ctx context.Context, marks []layout0.Mark) error {
	if len(marks) == 0 {
		return nil
	}

	var seen *document
	var now moment
	inDocument := func(d *document, at moment) error {
		seen, now = d, at
		d.mergeMarks(marks, at)
		return nil
	}

	if err := m.change(ctx, inDocument); err != nil {
		return err
	}
	if err := m.archiveMarks(ctx, seen, marks, now); err != nil {
		return err
	}

	for _, mark := range marks {
		if tick, ok := tickOf(mark.RunID); ok && !mark.Done.IsZero() && tick.After(now.late.Add(time.Minute)) {
			m.count.Ahead = append(m.count.Ahead, backends.DoneError{Key: m.old.Name, RunID: mark.RunID, At: mark.Done})
		}
	}
	m.count.RunIDs += len(marks)
	m.marksSeen += len(marks)
	m.report()
	return m.change(ctx, inDocument)
}

func (d *document) mergeMarks(marks []layout0.Mark, at moment) {
	d.Moved = true
	for _, old := range marks {
		if have, known := d.Runs[old.RunID]; known {
			d.Runs[old.RunID] = have.with(old)
		}
		if tick, ok := tickOf(old.RunID); ok && tick.After(at.early) {
			d.Layout.Early = latest(d.Layout.Early, old.Done)
		}
	}
}

// with has the higher number of attempts, and is done if either one is.
func (r run) with(old layout0.Mark) run {
	merged := r
	merged.Attempts, merged.At, merged.Done = max(r.Attempts, old.Attempts), latest(r.At, old.At), cmp.Or(r.Done, old.Done)
	if merged != r {
		merged.Rev = max(r.Rev+1, old.At.UnixMicro())
	}
	return merged
}

// archiveMarks gives each run id a document, which every release reads. Only the past ticks of a busy schedule go into
// ranges.
func (m *merger) archiveMarks(ctx context.Context, d *document, marks []layout0.Mark, at moment) error {
	const busySchedule, past = 1024, 48 * time.Hour

	ticks := map[string]run{}
	var others []layout0.Mark
	for _, old := range marks {
		tick, isTick := tickOf(old.RunID)
		if isTick && m.marksSeen >= busySchedule && at.now.Sub(tick) > past {
			ticks[old.RunID] = run{}.with(old)
		} else {
			others = append(others, old)
		}
	}

	err := m.b.archiveTicks(ctx, d, ticks)
	if errors.Is(err, errTicksFull) {
		others = marks
	} else if err != nil {
		return err
	}

	return backends.Each(len(others), func(i int) error { return m.archiveMark(ctx, d, others[i], at) })
}

func (m *merger) archiveMark(ctx context.Context, d *document, old layout0.Mark, at moment) error {
	names := runNames(d.Key, old.RunID, at.early.Add(-d.keep(m.b.settings).DoneAge), at.now)
	for {
		v, err := m.b.load(ctx, names...)
		if err != nil {
			return err
		}

		var archived document
		for _, it := range v.items {
			if mark, found := archivedMark(it, old.RunID); found {
				archived.restore(old.RunID, mark)
			}
		}
		have := archived.Runs[old.RunID]
		merged := have.with(old)
		if merged == have {
			return nil
		}

		err = m.b.replace(ctx, v.items[0], marshalKeeping(&merged))
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}

// state merges token, attempts, pause and slots.
func (m *merger) state(ctx context.Context) error {
	busy := m.old.Held() != nil
	return m.change(ctx, func(d *document, at moment) error {
		if busy && d.Layout.Checked {
			return errSame // another process has seen the job end
		}

		d.Token = max(d.Token, m.old.Token)
		if good := d.Log.Good; !busy && (good == nil || !good.EndedAt.After(m.lastRun)) {
			d.Starts = max(d.Starts, m.old.Starts)
		}
		d.mergePause(m.old.Pause, at)

		if m.origin == "" {
			d.Slots = slices.DeleteFunc(d.Slots, func(l slot) bool { return l.mirrorsOldLease() })
			d.Layout.Checked = !busy
		}
		for _, l := range m.old.Leases {
			d.mergeLease(l, at)
		}
		return nil
	})
}

// mergePause takes an old pause that still lasts, unless somebody has paused or resumed the key since.
func (d *document) mergePause(old *layout0.Pause, at moment) {
	if old == nil || !old.Until.IsZero() && !at.now.Before(old.Until) {
		return
	}

	pausedSince := d.Pause != nil && !d.Pause.At.Before(old.At)
	resumedSince := slices.ContainsFunc(d.Pauses, func(p pause) bool { return p.Until.After(old.At) })
	if pausedSince || resumedSince {
		return
	}

	d.endPause(at)
	d.Pause = &pause{By: old.By, Reason: old.Reason, At: old.At, Until: old.Until}
}
