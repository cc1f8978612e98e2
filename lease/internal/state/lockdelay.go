package state

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A lock delay keeps a slot occupied for a while after a job is killed or crashes, because remote
// work such as an SQL statement can outlive the job's processes.
//
// The delay is stored in Slot.Hold, the time until which the slot stays occupied, because all
// versions honour that field. A host cannot write anything once it has crashed, so the delay is
// written in advance, when the lease is granted and at every renewal. Releasing the lease cancels
// the delay only if the job exited on its own.

// startLockDelay extends s.Hold so that the key stays blocked for s.LockDelay (--lock-delay), minus
// `ago`, the part of the delay that has already elapsed. A provisional lease needs no delay,
// because its job has not started.
func (s *Slot) startLockDelay(ago time.Duration, at Moment) {
	if s.LockDelay <= 0 || s.Provisional {
		return
	}

	// Add a margin for clock error and drift, so that no host considers the delay to be over too
	// early.
	margin := at.Now.Sub(at.Early) + Drift(s.LockDelay)
	s.Hold = schedule.Latest(s.Hold, at.Late.Add(s.LockDelay+margin-ago))
}

// settleLockDelay starts the lock delay, which keeps the slot occupied after a job is killed or
// crashes. If the job exited on its own, it cancels the delay instead. `ago` is the time since the
// job ended.
func (s *Slot) settleLockDelay(end backends.End, ago time.Duration, at Moment) {
	switch {
	case s.LockDelay <= 0:
	case !endedByItself(end):
		s.startLockDelay(ago, at)
	case s.HoldAtLeast > 0:
		s.Hold, s.LockDelay = s.At.Add(s.HoldAtLeast), 0
	default:
		s.Hold, s.LockDelay = time.Time{}, 0
	}
}

// LiftOwnHold prevents a run from being blocked by its own expired lease. If the response that
// granted a lease is lost, the lease can expire while its owner is still trying to acquire the key.
// The owner cannot have started the job, so LiftOwnHold clears that lease's minimum hold time and
// --lock-delay. Call it only while owner is still trying to acquire the key.
func (d *Document) LiftOwnHold(owner string, at Moment) {
	if l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Released && !l.Live(at) }); l != nil {
		l.Hold = time.Time{}
	}
}

// endedByItself reports whether the job exited on its own, successfully or not. Exit codes 129 to
// 192 count as being killed, because shells use them to report that a command died from a signal.
func endedByItself(end backends.End) bool {
	const firstKilled, lastKilled = 128 + 1, 128 + 64

	finished := end.Outcome == backends.Succeeded || end.Outcome == backends.Failed
	askedToEnd := end.Signal != "" || end.Interrupted
	killed := end.ExitCode != nil && firstKilled <= *end.ExitCode && *end.ExitCode <= lastKilled

	return finished && !askedToEnd && !killed
}

// holdReason returns the reason why the slot is still occupied after its lease has ended.
func (s *Slot) holdReason() string {
	if s.LockDelay > 0 && s.Hold.After(s.At.Add(s.HoldAtLeast)) {
		return backends.LockDelay
	}
	return backends.MinimumHold
}

// lockDelayRefusal returns an error if the run id is still in its --lock-delay, the waiting period
// after an attempt was killed or crashed. This applies even if the key has room for another holder.
//
// If the attempt also had a minimum hold time that ends later, the wait lasts until then, because
// Slot.Hold stores only the later of the two deadlines.
func (d *Document) lockDelayRefusal(id string, at Moment) error {
	l := d.FindSlot(func(l *Slot) bool { return l.RunID == id && l.occupied(at) && l.LockDelay > 0 })
	if l == nil {
		return nil
	}

	held := l.heldError(d.Key, l.holdReason(), l.Hold, at)
	held.SameRun = true
	return held
}
