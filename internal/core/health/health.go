// Package health judges whether a job needs a look. The page, status, check and the metrics all show this judgement.
//
// It needs only a key's leases and its last few runs, which one read of the store yields.
package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Health is the judgement in one word. The words are part of the contract with users.
type Health string

// A job keeps its health until it runs, is paused or is forgotten. Time alone never heals it.
const (
	OK      Health = "ok"
	Failed  Health = "failed"  // its last run went wrong, or a tick that was made up did
	Late    Health = "late"    // it should have started, or each next tick replaces it
	Slow    Health = "slow"    // it has been running for much longer than usual, or its holder has missed a heartbeat
	Paused  Health = "paused"  // an operator already knows
	Unknown Health = "unknown" // no run of it has ever started, and no tick has gone by
)

// Good reports whether the job needs no look.
func (h Health) Good() bool { return h == OK || h == Paused || h == Unknown }

// Verdict is the judgement of one job, with the facts behind it.
type Verdict struct {
	Health Health
	Since  time.Time        // when the trouble began
	Last   *backends.Record // the run that has failed if the health is Failed, or else the newest that has ended; may be nil
	Next   time.Time        // the next tick of its schedule that no pause covers; zero if there is none
	Every  time.Duration    // usual time between starts; 0 if unknown
	Usual  time.Duration    // usual duration of a run; 0 if unknown

	Overdue *backends.State // the lease of a run whose holder has missed a heartbeat, and may be dead; or nil

	About          string // what the job is; "" if no run said
	Schedule, Zone string // as its runs have them; "" if it has none
	Replaced       int    // how many of its last runs in a row the next tick has replaced
	PausedItself   bool   // --pause-after has paused it
	Bad, Of        int    // so many of its last few runs went wrong
}

// Unreliable reports whether the job often goes wrong. That alone needs no look: it may be so by design.
func (v Verdict) Unreliable() bool { return v.Bad >= 3 && 2*v.Bad >= v.Of }

// Judge returns the verdict on a key at the time it was read.
func Judge(e *backends.Entry) Verdict {
	h := habitsOf(e)
	running, pause := OwnRuns(e), PauseOf(e)

	v := Verdict{Health: OK, Next: h.next(e.At, pause), Every: h.every, Usual: h.usual,
		About: about(e), Schedule: h.schedule, Zone: h.zone}
	v.Bad, v.Of = countBad(e.Recent)
	v.Replaced = countReplaced(e.Recent)
	if len(e.Recent) > 0 {
		v.Last = new(e.Recent[0])
	}

	if i := slices.IndexFunc(running, func(s backends.State) bool { return s.Overdue }); i >= 0 {
		v.Overdue = &running[i]
	}

	failure, since := failureOf(e)

	v.PausedItself = pause != nil && pause.Holder == reason.PauseAfter
	if v.PausedItself && failure == nil { // nobody knows of such a pause, so the job needs a look whatever has run since
		failure, since = lastBad(e.Recent), *pause.AcquiredAt
	}

	switch {
	case pause != nil && (!v.PausedItself || failure == nil):
		v.Health = Paused
	case failure != nil:
		v.Health, v.Since, v.Last = Failed, since, failure
	case v.Overdue != nil:
		v.Health, v.Since = Slow, *v.Overdue.RenewedAt
	case len(running) > 0 && h.tooLong(*Oldest(running).AcquiredAt, e.At):
		v.Health, v.Since = Slow, *Oldest(running).AcquiredAt
	case v.NeverFinishes():
		v.Health, v.Since = Late, e.Recent[v.Replaced-1].EndedAt
	case len(running) > 0:
	case v.Last == nil && !h.due.IsZero():
		v.Health, v.Since = Late, h.due
	case v.Last == nil:
		v.Health = Unknown
	case !h.due.IsZero() && e.At.Sub(h.due) > h.slack():
		v.Health, v.Since = Late, h.due
	}

	return v
}

// OwnRuns returns the leases of the key's jobs that have not ended. It leaves out other jobs that hold the key as a further one.
func OwnRuns(e *backends.Entry) []backends.State {
	return slices.DeleteFunc(e.Running(), func(s backends.State) bool { return s.Job != "" })
}

// NeverFinishes reports whether each next tick replaces the job before it has ended.
func (v Verdict) NeverFinishes() bool { return v.Replaced >= 2 }

// NeverSlow is how long any run may take.
const NeverSlow = time.Minute

// TooLong reports whether a run that started at this time, and still has its lease, is slow.
func TooLong(e *backends.Entry, started time.Time) bool {
	h := habitsOf(e)
	return h.tooLong(started, e.At)
}

// Oldest returns the first of one or more leases.
func Oldest(leases []backends.State) backends.State {
	return slices.MinFunc(leases, func(a, b backends.State) int { return a.AcquiredAt.Compare(*b.AcquiredAt) })
}

// about also looks at the runs, since they may come from another store than the state.
func about(e *backends.Entry) string {
	text := e.States[0].About
	for _, r := range e.Recent {
		text = cmp.Or(text, r.About)
	}
	return text
}

// countBad leaves out the oldest run if that is the last success, which is kept however many runs came after it.
func countBad(runs []backends.Record) (bad, of int) {
	for i, r := range runs {
		switch {
		case r.Outcome.Refusal():
			continue
		case i > 0 && i == len(runs)-1 && r.Outcome == backends.Succeeded && runs[i-1].Failures > 1:
			continue
		case r.Outcome.Bad() && !AskedToEnd(&r):
			bad++
		}
		of++
	}

	return bad, of
}

// countReplaced counts only scheduled runs. A service that each deploy replaces is meant to end that way.
func countReplaced(runs []backends.Record) (n int) {
	for _, r := range runs {
		if r.Outcome != backends.Stopped || r.Schedule == "" || !reason.IsReplaced(r.Reason) {
			break
		}
		n++
	}

	return n
}

// PauseOf returns the key's pause, or nil.
func PauseOf(e *backends.Entry) *backends.State {
	if e.States[0].State == backends.Paused {
		return &e.States[0]
	}
	return e.States[0].Pause
}

// AskedToEnd reports whether a run failed because its lockrun was told to stop, as when a service is handed over.
func AskedToEnd(r *backends.Record) bool { return r.Outcome == backends.Failed && r.Signal != "" }

// FailedUntilNow reports whether the runs that have ended make a job failed. It leaves out a run that has begun since.
// It also leaves out an operator's marks, since no hook has heard of those, and the alert is still open.
func FailedUntilNow(e *backends.Entry) bool {
	runs := slices.DeleteFunc(slices.Clone(e.Recent), func(r backends.Record) bool { return IsMark(&r) })

	failure, _ := failureOf(&backends.Entry{At: e.At, Recent: runs, States: []backends.State{{State: backends.Free}}})
	return failure != nil
}

// failureOf returns the run that makes a job failed, or nil, and when the trouble began.
func failureOf(e *backends.Entry) (_ *backends.Record, since time.Time) {
	runs := inTurn(e.Recent)
	if len(runs) > 0 && runs[0].Outcome.Bad() && !handedOver(e, &runs[0]) {
		return &runs[0], failingSince(runs)
	}

	for _, r := range failedBackfills(e.Recent, runningOf(e)) {
		if !handedOver(e, &r) {
			return &r, r.StartedAt
		}
	}

	return nil, time.Time{}
}

func lastBad(runs []backends.Record) *backends.Record {
	if i := slices.IndexFunc(runs, func(r backends.Record) bool { return r.Outcome.Bad() }); i >= 0 {
		return new(runs[i])
	}
	return nil
}

func failingSince(runs []backends.Record) (since time.Time) {
	for _, r := range runs {
		if !r.Outcome.Bad() {
			break
		}
		since = r.StartedAt
	}

	return since
}

const (
	handoverTime = time.Minute // a successor that starts later is just the next run
	provenAfter  = time.Hour   // a service that failed has recovered once its successor has run this long
)

// handedOver reports whether another run carries on for the last one. A service never succeeds, so that has to do.
func handedOver(e *backends.Entry, last *backends.Record) bool {
	askedToEnd := AskedToEnd(last)
	if askedToEnd && len(e.States[0].Queue) > 0 {
		return true
	}

	cutOff := last.Outcome.Kind() == backends.KindCutOff

	return slices.ContainsFunc(OwnRuns(e), func(s backends.State) bool {
		prompt := s.AcquiredAt.Sub(last.EndedAt) < handoverTime
		proven := last.Schedule == "" && e.At.Sub(last.EndedAt) > provenAfter
		tookOver := prompt && (cutOff || proven)
		return s.Token > last.Token && (askedToEnd || tookOver)
	})
}
