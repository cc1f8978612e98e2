package lease

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A mark is what the document knows about a run id: its attempts, and whether it is done.

// runRefusal is why r would get no lease because of its run id, whatever slots are free.
func (d *document) runRefusal(r backends.Request, at moment) error {
	if r.RunID == "" {
		return nil
	}

	mark := d.Runs[r.RunID]
	if !mark.Done.IsZero() && !r.Rerun {
		return &backends.DoneError{Key: d.Key, RunID: r.RunID, At: mark.Done, Schedule: mark.Schedule, Zone: mark.Zone}
	}

	if l := d.find(func(l *slot) bool { return l.RunID == r.RunID && l.live(at) }); l != nil {
		no := l.held(d.Key, backends.SameRun, l.Expires, at)
		no.Final = r.Replace && r.Schedule != "" && !r.Rerun // or each host of a fleet would start the tick anew
		no.Unstoppable = r.Replace && !no.Final && !l.Stoppable
		return no
	}

	if r.Standby && !r.Rerun {
		return d.standbyRefusal(r.RunID)
	}
	return nil
}

// standbyRefusal refuses a run id whose last attempt must not be repeated. An older release says so only in its record.
func (d *document) standbyRefusal(id string) error {
	mark := d.Runs[id]
	if mark.Attempts == 0 {
		return nil
	}

	last := d.Log.newest(func(r backends.Record) bool { return r.RunID == id && r.Outcome != backends.NotStarted })
	no := &backends.HeldError{Key: d.Key, Final: true, Since: mark.At, Until: mark.At}
	switch {
	case last != nil && last.Attempt == mark.Attempts && !d.running(id) && conclusive(*last):
		no.Holder, no.Host, no.PID, no.Token = last.Holder, last.Host, last.PID, last.Token
		no.Reason = fmt.Sprintf("run %q has already ended on %s: %s", id, last.Holder, last.Outcome)
	case mark.Failed == mark.Attempts:
		no.Reason = fmt.Sprintf("run %q has already ended without success", id)
	default:
		return nil
	}
	return no
}

// conclusive reports whether the job itself or an operator ended a run without success, and not trouble on its host.
func conclusive(r backends.Record) bool {
	return r.Outcome == backends.TimedOut || r.Outcome == backends.Stopped ||
		r.Outcome == backends.Failed && r.Signal == ""
}

// count adds n to the attempts of a run id, sets its done-mark, and returns the attempts. A done-mark that is there
// stays, whatever becomes of a rerun or of a run that had lost its lease.
func (d *document) count(id string, n int, done time.Time, at moment) int {
	mark := d.Runs[id]
	mark.Rev, mark.At = d.nextRev(at), at.now
	mark.Attempts = max(0, mark.Attempts+n)
	if mark.Done.IsZero() {
		mark.Done = done
	}

	d.setMark(id, mark)
	return mark.Attempts
}

func (d *document) setMark(id string, mark run) {
	if d.Runs == nil {
		d.Runs = map[string]run{}
	}
	d.Runs[id] = mark
}

func (d *document) noteSchedule(id, schedule, zone string) {
	if mark, ok := d.Runs[id]; ok && mark.Done.IsZero() {
		mark.Schedule, mark.Zone = schedule, zone
		d.Runs[id] = mark
	}
}

func (d *document) noteFailure(r backends.Record) {
	if mark, ok := d.Runs[r.RunID]; ok && conclusive(r) {
		mark.Failed = mark.Attempts
		d.Runs[r.RunID] = mark
	}
}

// lastZone is the zone of the previous run with the schedule of r.
func (d *document) lastZone(r backends.Request) string {
	if r.Schedule == "" {
		return ""
	}
	same := func(expr, zone string) bool {
		return zone != "" && (expr == r.Schedule || schedule.Same(expr, r.Schedule))
	}

	if l := d.find(func(l *slot) bool { return l.Owner != r.Owner && same(l.Schedule, l.Zone) }); l != nil {
		return l.Zone
	}
	if last := d.Log.newest(func(r backends.Record) bool { return same(r.Schedule, r.Zone) }); last != nil {
		return last.Zone
	}
	for _, id := range d.newestMarks() {
		if mark := d.Runs[id]; same(mark.Schedule, mark.Zone) {
			return mark.Zone
		}
	}
	return ""
}

// otherSchedule reports whether the previous scheduled run had other times than r.
func (d *document) otherSchedule(r backends.Request) bool {
	if r.Schedule == "" {
		return false
	}

	last := d.Log.newest(func(r backends.Record) bool { return r.Schedule != "" })
	return last != nil && last.Schedule != r.Schedule && !schedule.Same(last.Schedule, r.Schedule)
}

// running reports whether a slot still needs what is known about a run id.
func (d *document) running(id string) bool {
	return d.find(func(l *slot) bool { return l.RunID == id && !l.Released }) != nil
}

// scheduled reports whether a schedule names this key's runs.
func (d *document) scheduled() bool {
	for _, mark := range d.Runs {
		if mark.Schedule != "" {
			return true
		}
	}
	return d.Log.newest(func(r backends.Record) bool { return r.Schedule != "" }) != nil
}

// newestMarks returns the run ids, the one that changed last first.
func (d *document) newestMarks() []string {
	return slices.SortedFunc(maps.Keys(d.Runs), func(a, b string) int {
		return cmp.Or(cmp.Compare(d.Runs[b].Rev, d.Runs[a].Rev), cmp.Compare(b, a))
	})
}

const (
	keptMarks     = 8 // stay in the document
	keptSchedules = 4 // and the last tick of so many schedules, since older releases do not read ranges
)

// spill returns the run ids that can be archived. Those that still run stay.
func (d *document) spill() []string {
	ids := d.newestMarks()

	lastTick := map[string]string{} // by schedule
	for _, id := range ids {
		expr := d.Runs[id].Schedule
		_, isTick := tickOf(id)
		if isTick && (lastTick[expr] != "" || len(lastTick) < keptSchedules) {
			lastTick[expr] = max(lastTick[expr], id)
		}
	}

	return slices.DeleteFunc(ids[min(len(ids), keptMarks):], func(id string) bool {
		return d.running(id) || id == lastTick[d.Runs[id].Schedule]
	})
}

// spilled removes run ids that were archived as old has them.
func (d *document) spilled(old *document, ids []string) {
	for _, id := range ids {
		d.Moved = true
		if d.Runs[id] == old.Runs[id] {
			delete(d.Runs, id)
		}
	}
}

// restore takes an archived mark back into the document, unless that knows better. A done-mark beats any other.
func (d *document) restore(id string, mark run) {
	have, known := d.Runs[id]
	better := mark.Rev > have.Rev
	if mark.Done.IsZero() != have.Done.IsZero() {
		better = have.Done.IsZero()
	}

	if better || !known {
		d.setMark(id, mark)
	}
}
