package lease

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// errMustRead means that the caller must reread the key's document before recording a job's result;
// see Report.
var errMustRead = errors.New("cannot record the job's result from cached state; the key must be read from the store")

// reportCall holds the state of one attempt to report a job's result.
type reportCall struct {
	*held
	end     backends.End
	endedAt time.Duration // when the job ended, according to boottime.Now
	via     route

	recorded // the result of the latest try at updating the key's document
}

// Report implements core.Lease. It records the job's result and releases the lease. The parameter
// ago is the time that has passed since the job ended.
//
// Normally the job has just ended and the lease is still live, so a single write based on the
// cached document is enough. In three cases Report must read the store first:
//
//   - The job ended a second or more ago. The key has remained held since then, so ticks in that
//     interval wrongly appear to have been blocked by a running job. Correcting their status
//     requires the store-wide pause rules.
//   - The lease has already ended. Report then needs the stored state of the run id, and any record
//     of how the lease ended.
//   - The job did not start, and another run may have used its attempt number. Even a live lease
//     does not rule that out, because a failover can restore a released lease.
func (l *held) Report(ctx context.Context, end backends.End, ago time.Duration) (core.Receipt, error) {
	endedAt := boottime.Now() - ago

	r, err := l.release(ctx, end, func(ctx context.Context, via route) (recorded, error) {
		c := &reportCall{held: l, end: end, endedAt: endedAt, via: via}
		err := c.send(ctx)
		return c.recorded, err
	})
	if err == nil {
		act, _ := r.d.AutoPauseRecord(r.at)
		r.receipt.Paused = act.Outcome == backends.WasPaused
	}
	if err == nil && r.broken != nil {
		return r.receipt, r.broken
	}
	return r.receipt, l.b.store.Explain("report the end of the job", err)
}

// ReportFor implements core.Backend.
func (b *backend) ReportFor(ctx context.Context, key, owner string, end backends.End, ago time.Duration) error {
	endedAt := boottime.Now() - ago

	var found *held
	err := b.store.Change(ctx, key, "", func(d *state.Document, at state.Moment) error {
		at.Died = nil // the holder has usually exited by now
		if own := d.LeaseOf(owner, at); own != nil {
			found = &held{b: b, key: key, slot: *own}
			found.firstPage.Store(int64(d.Log.Next))
		}
		return storage.ErrUnchanged
	})
	if err != nil || found == nil {
		return b.store.Explain("find the lease", err)
	}

	_, err = found.Report(ctx, end, boottime.Now()-endedAt)
	return err
}

func (c *reportCall) send(ctx context.Context) error {
	// Try the cached document first. A hedged attempt cannot, because it uses a second connection
	// with an empty cache.
	if c.via.backend == c.b {
		if err := c.b.store.ChangeCached(ctx, c.key, c.decidePrompt); !errors.Is(err, errMustRead) {
			return err
		}
	}

	return c.via.store.Change(ctx, c.key, c.slot.RunID, func(d *state.Document, at state.Moment) error { return c.decide(ctx, d, at) })
}

// begin starts one attempt to write the job's result to the key's document d, and returns the
// state.Report to apply. The write is retried after a conflict, so begin also resets the fields of
// c that the previous attempt set.
func (c *reportCall) begin(d *state.Document, at state.Moment) state.Report {
	ago := boottime.Now() - c.endedAt
	if ago < time.Second { // the job has only just ended, so the store's current time is the more reliable end time
		ago = 0
	}

	c.recorded = recorded{d: d, at: at, ended: at.Now.Add(-ago)}

	return state.Report{Lease: c.slot, End: c.end, Ago: ago, FirstPage: int(c.firstPage.Load())}
}

func (c *reportCall) leaseLives() bool {
	own := c.d.LeaseOf(c.slot.Owner, c.at)
	return own != nil && own.Token == c.slot.Token
}

// mayBeReused reports whether the job did not start, and the key's document cannot rule out that
// another run has since used its attempt number.
func (c *reportCall) mayBeReused() bool {
	if c.end.Outcome != backends.NotStarted || c.slot.RunID == "" || c.slot.Job != "" {
		return false
	}
	return int64(c.d.Log.Next) != c.firstPage.Load() || c.d.Log.Newest(c.slot.AttemptReusedBy) != nil
}

func (c *reportCall) decidePrompt(d *state.Document, at state.Moment) error {
	report := c.begin(d, at)
	if report.Ago > 0 || !c.leaseLives() || c.mayBeReused() {
		return errMustRead
	}

	c.decideLive(report)
	return nil
}

func (c *reportCall) decide(ctx context.Context, d *state.Document, at state.Moment) error {
	if err := c.via.check(d); err != nil {
		return err
	}

	report := c.begin(d, at)
	if c.mayBeReused() {
		other, err := c.findRecord(ctx, c.via, d, c.slot.AttemptReusedBy)
		if err != nil {
			return err
		}
		report.Reused = other != nil
	}
	if !c.leaseLives() {
		return c.decideGone(ctx, report)
	}

	c.decideLive(report)
	return nil
}

func (c *reportCall) decideLive(report state.Report) {
	c.d.Report(report, c.b.store.Settings, c.at, c.outputName)
}

func (c *reportCall) decideGone(ctx context.Context, report state.Report) (err error) {
	d, at := c.d, c.at
	if c.slot.Job != "" {
		return c.decideGoneAdditionalKey(report)
	}

	d.EndUnlockDelay(c.slot.Owner)

	duplicate := !c.mayOverlap && d.HasDuplicate(report, c.exclusiveUntil())

	report.Known, err = c.findRecord(ctx, c.via, d, c.isOwnRecord)
	if report.Known != nil {
		c.output = report.Known.Output
	}
	c.receipt.Repeated = c.end.Outcome != backends.NotStarted && d.RepeatedAfter(&c.slot)

	switch known := report.Known; {
	case err != nil:
		return err
	case known != nil && known.Outcome.Released(): // an earlier request succeeded, but its response was lost
		c.ended, c.receipt.Duplicate = known.EndedAt, reason.IsDuplicate(known.Reason)
		c.receipt.Repeated = c.receipt.Repeated && c.receipt.Duplicate // otherwise the next attempt began after that request
		return confirmFound(ctx, known)
	case known != nil && known.Outcome == backends.Unlocked:
		c.broken = &core.BrokenError{By: known.Reason}
		d.CompleteUnlocked(report, c.b.store.Settings, at, c.outputName)
	default:
		c.receipt.Gone, c.receipt.Duplicate = true, duplicate
		if duplicate {
			report.End.Reason = reason.WithDuplicate(report.End.Reason)
		}
		d.Report(report, c.b.store.Settings, at, c.outputName)
	}
	return nil
}

// decideGoneAdditionalKey updates a key that was locked with --with, if its lease ended before the
// job's result was reported.
//
// The result belongs in the history of the job's main key, so no record is added here. However, the
// result may still determine whether this key stays blocked for --lock-delay.
func (c *reportCall) decideGoneAdditionalKey(report state.Report) error {
	if slices.Contains(c.d.Broken, c.slot.Token) {
		c.broken = &core.BrokenError{By: "broken by an operator"}
	}
	if c.d.EndUnlockDelay(c.slot.Owner) {
		return nil
	}
	if c.d.FindSlot(func(s *state.Slot) bool { return s.Token == c.slot.Token && !s.Released }) == nil {
		return storage.ErrUnchanged
	}

	c.d.Report(report, c.b.store.Settings, c.at, c.outputName)
	return nil
}
