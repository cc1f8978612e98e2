package sim

import (
	"fmt"
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// This file checks what a run reports to its caller: its outcome, its exit code and its hook
// events.

// exitsOfTheManual maps an outcome to the name of its documented exit code. For all other outcomes,
// lockrun exits with the job's code.
var exitsOfTheManual = map[backends.Outcome]string{
	"skipped": "skipped", drained: "skipped", "done": "done", "unavailable": "unavailable", "lost": "lost", "stopped": "stopped",
	interrupted: "interrupted", "not-started": "lost", // in a simulation, the only cause is a late grant
}

// problemsOfTheManual are the outcomes that are documented to fire the problem hook.
var problemsOfTheManual = []backends.Outcome{"failed", "lost", "unavailable", "not-started"}

// checkResult checks the outcome, exit code and events of a run that lived long enough to report an
// outcome.
func (w *world) checkResult(r *run, rivals []*run) {
	if r.outcome == "" {
		return
	}

	w.checkOutcome(r)
	w.checkExit(r)

	if !r.Script && !r.killed() {
		w.checkDuplicate(r, rivals)
		w.checkProblem(r)
		w.checkRecovery(r, rivals)
	}
}

func (r *run) killed() bool {
	return r.harmedAt != never && (r.mishap.Harm == Kill || r.mishap.Harm == KillLockrun)
}

// checkOutcome compares r's outcome with that of its job. checkEnd and checkReport decide when the
// outcome may be "lost" instead.
func (w *world) checkOutcome(r *run) {
	if r.started() && r.outcome != r.job.outcome && r.outcome != backends.Lost {
		w.violate(TrueResults, "%s ends as %s, but its job as %s", r.name, r.outcome, r.job.outcome)
	}
	if !r.started() && (r.outcome == backends.Succeeded || r.outcome == backends.Failed) {
		w.violate(TrueResults, "%s ends as %s without a job", r.name, r.outcome)
	}
}

func (w *world) checkExit(r *run) {
	want, got := exitsOfTheManual[r.outcome], string(r.exit)

	switch {
	case r.outcome == backends.Lost && r.Continues && r.started():
		want = ""
	case r.declined() && got == "done": // started between ticks, with no tick owed
		return
	}

	if want == "" {
		want = fmt.Sprint(r.job.expectedExit())
	}
	if got == "" && r.exitCode != nil {
		got = fmt.Sprint(*r.exitCode)
	}

	if got != want {
		w.violate(TrueResults, "%s ends as %s, and exits with %q instead of %q", r.name, r.outcome, got, want)
	}
}

// count returns how often r fired event for itself, as opposed to for another run's crash.
func (r *run) count(event string) (n int) {
	for _, f := range r.events {
		if string(f.event) == event && f.crash == "" {
			n++
		}
	}
	return n
}

func (w *world) checkProblem(r *run) {
	want := 0
	if slices.Contains(problemsOfTheManual, r.outcome) || r.duplicate { // checkDuplicate verifies r.duplicate
		want = 1
	}

	if got := r.count("problem"); got != want {
		w.violate(TrueEvents, "%s ends as %s, and fires the problem event %d times", r.name, r.outcome, got)
	}
}

// checkRecovery checks that the recovered event fires only after a problem, and that the first
// success after a failure fires it.
func (w *world) checkRecovery(r *run, rivals []*run) {
	fired := r.count("recovered")
	if fired > 0 {
		w.reach("a job recovers")
	}

	// If a key is unlocked while a run is still acquiring its other keys, the history shows a
	// problem although no run reported one.
	mayBeHarmed := func(o *run) bool {
		forgotten := w.lostData(o.life, r.life.to) != "" // a run whose release was lost looks like a crash
		return o.faulted() || w.disturbed(o.life) || forgotten || (o.sentAcquire && w.commandedAny(Unlock, o, o.life))
	}
	mayHaveGoneWrong := func(o *run) bool {
		return o.life.from < r.life.to && (mayBeHarmed(o) || (o.granted() && o.outcome != backends.Succeeded))
	}
	hadProblem := mayBeHarmed(r) || slices.ContainsFunc(rivals, mayHaveGoneWrong)

	switch {
	case fired > 1, fired == 1 && (r.outcome != backends.Succeeded || !hadProblem):
		w.violate(TrueEvents, "%s ends as %s, and fires the recovered event %d times", r.name, r.outcome, fired)
	case fired == 0 && r.Hooks && r.outcome == backends.Succeeded:
		if failed := w.failureBefore(r, rivals); failed != nil {
			w.violateUnless(w.recoveryExemptions(r, failed, rivals), TrueEvents,
				"%s is the first success after a failure, but does not fire the recovered event", r.name)
		}
	}
}

// failureBefore returns the run before r if that run failed, in a history without faults. It
// ignores scheduled runs, because the success of an old tick need not resolve the failure of a
// newer tick.
func (w *world) failureBefore(r *run, rivals []*run) *run {
	plain := func(o *run) bool {
		return o.Slots == 1 && o.Schedule == "" && !o.faulted() && o.whole == nil
	}
	if !plain(r) || w.disturbed(span{0, r.life.to}) {
		return nil
	}

	var last *run
	for _, o := range rivals {
		switch {
		case o.life.from > r.life.to:
		case !plain(o), o.granted() && o.grantedAt > r.grantedAt && o.grantedAt < r.life.to:
			return nil
		case o.grantedAt < r.grantedAt && (last == nil || o.grantedAt > last.grantedAt):
			last = o
		}
	}
	if last == nil || last.outcome != backends.Failed || last.life.to > r.grantedAt {
		return nil
	}
	return last
}

// recoveryExemptions returns the reasons why the job's health may not have shown the failure that
// preceded r.
func (w *world) recoveryExemptions(r, failed *run, rivals []*run) []exemption {
	all, apart := span{0, r.life.to}, r.grantedAt-failed.life.to

	// The job's health orders runs by the store's clock. An imprecise clock cannot order two runs
	// that are close together.
	mayLookLater := func(o *run) bool {
		return o.outcome == backends.Succeeded && o.grantedAt < failed.grantedAt && failed.grantedAt-o.life.to < 2*w.blur()
	}

	return []exemption{
		w.forgot(r.Key, "", all), w.pruned(all), w.maybeUnlocked(r, r.life.to),
		exemptIf(apart >= historyAge-day, retention),
		exemptIf(w.blur() > 0 && (apart < 2*w.blur() || slices.ContainsFunc(rivals, mayLookLater)), impreciseClock),
	}
}
