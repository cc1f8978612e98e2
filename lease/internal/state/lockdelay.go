package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A lock delay keeps a slot taken for a while after a job that did not end by itself. Work that the job has sent elsewhere, like
// an SQL statement, may go on after its processes are gone.
//
// The delay is stored as the slot's minimum hold, which every release obeys. Nobody can write it for a host that has died. So
// the grant and each renewal move the hold ahead, and only the release of a job that ended by itself takes it back.

// startLockDelay keeps the slot taken for its lock delay, which began so long ago. A provisional lease has no job yet, and so
// no delay.
func (l *Slot) startLockDelay(ago time.Duration, at Moment) {
	if l.LockDelay <= 0 || l.Provisional {
		return
	}

	// A hold is judged by Now, which may be ahead of the true time, and by a clock that may run fast.
	margin := at.Now.Sub(at.Early) + Drift(l.LockDelay)
	l.Hold = schedule.Latest(l.Hold, at.Late.Add(l.LockDelay+margin-ago))
}

// settleLockDelay decides whether the slot stays taken for its lock delay, after a job that ended so long ago.
func (l *Slot) settleLockDelay(end backends.End, ago time.Duration, at Moment) {
	switch {
	case l.LockDelay <= 0:
	case !endedByItself(end):
		l.startLockDelay(ago, at)
	case l.HoldAtLeast > 0:
		l.Hold, l.LockDelay = l.At.Add(l.HoldAtLeast), 0
	default:
		l.Hold, l.LockDelay = time.Time{}, 0
	}
}

// LiftOwnHold is for an owner that asks again after its lease has run out. It never heard of that lease, and has started no job.
// So no minimum hold or lock delay is due.
func (d *Document) LiftOwnHold(owner string, at Moment) {
	if l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Released && !l.Live(at) }); l != nil {
		l.Hold = time.Time{}
	}
}

// endedByItself reports whether a job came to its own end, good or bad. A script that a signal has killed cannot be told from
// one that reports this of its command, so the exit codes that shells use for signals count as a kill.
func endedByItself(end backends.End) bool {
	const firstKilled, lastKilled = 128 + 1, 128 + 64

	finished := end.Outcome == backends.Succeeded || end.Outcome == backends.Failed
	askedToEnd := end.Signal != "" || end.Interrupted
	killed := end.ExitCode != nil && firstKilled <= *end.ExitCode && *end.ExitCode <= lastKilled

	return finished && !askedToEnd && !killed
}

// holdReason says why a slot is taken although its lease has ended.
func (l *Slot) holdReason() string {
	if l.LockDelay > 0 && l.Hold.After(l.At.Add(l.HoldAtLeast)) {
		return backends.LockDelay
	}
	return backends.MinimumHold
}

// lockDelayRefusal refuses a run id during the lock delay of its last attempt, even if another slot is free. A minimum
// hold that lasts longer hides the end of the delay, so the refusal lasts as long.
func (d *Document) lockDelayRefusal(id string, at Moment) error {
	l := d.FindSlot(func(l *Slot) bool { return l.RunID == id && l.occupied(at) && l.LockDelay > 0 })
	if l == nil {
		return nil
	}

	no := l.heldError(d.Key, l.holdReason(), l.Hold, at)
	no.SameRun = true
	return no
}
