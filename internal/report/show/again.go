package show

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/reason"
)

// WhyCrashed names both causes of a crash. The store knows only that nobody has reported the end of the run.
const WhyCrashed = "its host or lockrun died, or could not reach the store"

// Reason returns the reason of a record. For a crash without one, it returns [WhyCrashed].
func Reason(r *backends.Record) string {
	if r.Outcome == backends.Crashed && r.Reason == "" {
		return WhyCrashed
	}
	return r.Reason
}

// reasonOf is Reason for a table. A terminal would cut off one of the causes of a crash, so there they stand below the table.
func (t *table) reasonOf(r *backends.Record, p *Page) string {
	if p.terminal && Reason(r) != r.Reason {
		t.footnote = "crashed: " + WhyCrashed
		return r.Reason
	}
	return Reason(r)
}

// Repeat is what a person has to know before they repeat a run that went wrong.
type Repeat struct {
	Run *backends.Record

	RunningOn     string // the holder that repeats it now, if there is one
	NoAttemptLeft bool   // the store knows that only if it has refused a later run
}

// NoteLeases looks among the key's leases for a run that repeats this one.
func (r *Repeat) NoteLeases(states []backends.State) {
	for _, s := range health.OwnRuns(&backends.Entry{States: states}) {
		if s.RunID == r.Run.RunID && s.Token > r.Run.Token {
			r.RunningOn = s.Holder
		}
	}
}

// NoteRecord looks whether another record of the key is a refusal to repeat the run.
func (r *Repeat) NoteRecord(other *backends.Record) {
	sameRun := other.RunID == r.Run.RunID && other.Key == r.Run.Key && r.Run.Attempt > 0
	if sameRun && other.Outcome.Refusal() && reason.IsOutOfAttempts(other.Reason) {
		r.NoAttemptLeft = true
	}
}

// Attempts returns the value of --attempts that allows one more start, or 0 if none is known to be needed.
func (r *Repeat) Attempts() int {
	if !r.NoAttemptLeft {
		return 0
	}
	return r.Run.Attempt + 1
}

// Caution says what to do before the run is repeated, or returns "".
func (r *Repeat) Caution() string {
	switch {
	case r.NoAttemptLeft:
		return "it has no attempt left, and its work may be half done; look before you allow another attempt"
	case cutShort(r.Run):
		return "it was interrupted, and its work may be half done; look before you run it again"
	}
	return ""
}

// cutShort reports whether something else than the job itself has ended a run.
func cutShort(r *backends.Record) bool {
	kind := r.Outcome.Kind()
	return kind == backends.KindCutOff || kind == backends.KindStop || r.Outcome == backends.TimedOut || health.AskedToEnd(r)
}
