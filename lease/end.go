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

// errMustRead means that the key's document is not enough to decide a report.
var errMustRead = errors.New("the store has to be read")

// reportCall is one attempt of Report.
type reportCall struct {
	*held
	end     backends.End
	endedAt time.Duration // on the boot clock
	via     route

	recorded // by the last decision
}

// Report implements full.Lease.
//
// A prompt report of a lease that lives needs one write of the document that this process has written last. Any other has to
// read the store. A late one needs the pauses of many keys, to correct the ticks since the job's end. For a lease that is gone,
// it needs the mark of its run id, and a record that says what became of it.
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
	if c.via.backend == c.b { // the spare backend has no cached document
		if err := c.b.store.ChangeCached(ctx, c.key, c.decidePrompt); !errors.Is(err, errMustRead) {
			return err
		}
	}

	return c.via.store.Change(ctx, c.key, c.slot.RunID, func(d *state.Document, at state.Moment) error { return c.decide(ctx, d, at) })
}

// begin starts a decision, and returns the report as of now.
func (c *reportCall) begin(d *state.Document, at state.Moment) state.Report {
	ago := boottime.Now() - c.endedAt
	if ago < time.Second { // the store's own time is better than one that was counted back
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
	case known != nil && known.Outcome.Released(): // an earlier try has worked, and only its answer was lost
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

// decideGoneAdditionalKey is for the lease of a further key. That has no record, so only its lock delay may be left to settle.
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
