package lease

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/lease/internal/archive"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// errMustRead means that the cached document is not sufficient to record a job's result.
var errMustRead = errors.New("cannot record the job's result from cached state; the key must be read from the store")

// reportCall holds the state of one attempt to report a job's result.
type reportCall struct {
	*held
	end     backends.End
	endedAt time.Duration // when the job ended, according to boottime.Now
	via     route

	recorded // the result of the latest try at updating the key's document
}

// Report implements full.Lease. It records the job's result and releases the lease. The parameter ago is the time that
// has passed since the job ended.
//
// Normally the job has just ended and the lease is still live, so a single write based on the cached document is
// enough. In two cases Report must read the store first:
//
//   - The job ended a second or more ago. Scheduled runs since then wrongly appear to have been blocked by the job,
//     and Report needs the store-wide pause rules to correct their status.
//   - The lease has already ended. Report then needs the stored state of the run id, and any record of how the lease
//     ended.
func (l *held) Report(ctx context.Context, end backends.End, ago time.Duration) (full.Receipt, error) {
	endedAt := boottime.Now() - ago

	r, err := l.release(ctx, end, func(ctx context.Context, via route) (recorded, error) {
		c := &reportCall{held: l, end: end, endedAt: endedAt, via: via}
		err := c.send(ctx)
		return c.recorded, err
	})
	if err == nil && r.broken != nil {
		return r.receipt, r.broken
	}
	return r.receipt, l.b.store.Explain("report the end of the job", err)
}

func (c *reportCall) send(ctx context.Context) error {
	// Try the cached document first, unless this attempt uses the spare connection, which has no cached document.
	if c.via.backend == c.b {
		if err := c.b.store.ChangeCached(ctx, c.key, c.decidePrompt); !errors.Is(err, errMustRead) {
			return err
		}
	}

	return c.via.store.Change(ctx, c.key, c.slot.RunID, func(d *state.Document, at state.Moment) error { return c.decide(ctx, d, at) })
}

// begin returns the job's result as a state.Report, ready to be applied to the key's document d. It also clears what an
// earlier call left in c, because the update is retried after a write conflict.
func (c *reportCall) begin(d *state.Document, at state.Moment) state.Report {
	ago := boottime.Now() - c.endedAt
	if ago < time.Second { // the job has only just ended, so the store's current time is the more reliable end time
		ago = 0
	}

	c.d, c.at, c.ended = d, at, at.Now.Add(-ago)
	c.receipt, c.broken = full.Receipt{}, nil

	return state.Report{Lease: c.slot, End: c.end, Ago: ago}
}

func (c *reportCall) leaseLives() bool {
	own := c.d.LeaseOf(c.slot.Owner, c.at)
	return own != nil && own.Token == c.slot.Token
}

func (c *reportCall) decidePrompt(d *state.Document, at state.Moment) error {
	report := c.begin(d, at)
	if report.Ago > 0 || !c.leaseLives() {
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
	if !c.leaseLives() {
		return c.decideGone(ctx, report)
	}

	c.decideLive(report)
	return nil
}

func (c *reportCall) decideLive(report state.Report) {
	c.restoreTerms(c.d)
	c.d.Report(report, c.b.store.Settings, c.at, storage.OutputName)
}

func (c *reportCall) decideGone(ctx context.Context, report state.Report) (err error) {
	d, at := c.d, c.at
	if c.slot.Job != "" {
		return c.decideGoneAdditionalKey(report)
	}

	report.Known, err = archive.FindRecord(ctx, c.via.store, d, c.slot.Token, c.slot.At)
	c.receipt.Repeated = c.end.Outcome != backends.NotStarted && d.RepeatedAfter(&c.slot)

	switch known := report.Known; {
	case err != nil:
		return err
	case known != nil && known.Outcome.Released(): // an earlier request succeeded, but its response was lost
		c.ended = known.EndedAt
		return storage.ErrUnchanged
	case known != nil && known.Outcome == backends.Unlocked:
		c.broken = &full.BrokenError{By: known.Reason}
		d.CompleteUnlocked(report, c.b.store.Settings, at, storage.OutputName)
	default:
		c.receipt.Gone = true
		d.Report(report, c.b.store.Settings, at, storage.OutputName)
	}
	return nil
}

// decideGoneAdditionalKey handles the end of a job for an additional key (one locked with --with) whose lease has
// already ended.
//
// It adds no history record, because the job's result belongs to the main key. It may still need to update the
// --lock-delay, the time for which the key stays blocked after a job ends abnormally.
func (c *reportCall) decideGoneAdditionalKey(report state.Report) error {
	if slices.Contains(c.d.Broken, c.slot.Token) {
		c.broken = &full.BrokenError{By: "broken by an operator"}
	}
	if c.d.FindSlot(func(s *state.Slot) bool { return s.Token == c.slot.Token && !s.Released }) == nil {
		return storage.ErrUnchanged
	}

	c.d.Report(report, c.b.store.Settings, c.at, storage.OutputName)
	return nil
}
