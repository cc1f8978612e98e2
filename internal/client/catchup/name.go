package catchup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/duration"
	"github.com/lockrun/lockrun/internal/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A start between ticks may have nothing to do, although its tick is not done. Its refusal then has one of these causes.
var (
	ErrNotOwed = errors.New("the tick came during a pause, or before its schedule")
	ErrTooOld  = errors.New("the tick is too old")
)

// holdSlack is how much longer than a minimum hold or a lock delay the next run waits for it.
const holdSlack = 10 * time.Second

// Take is c.Take for a run of the series.
//
// An older tick may become owed while the run waits, as when the job that it waits for crashes. The run then gives the
// lease back unused, and asks for that tick.
func (s *Series) Take(ctx context.Context, c *storeset.Acquisition) error {
	request, options, began := c.Request, c.Options, c.Options.Now()-c.Delay

	for {
		if err := c.Take(ctx); err != nil || !s.passesOwedTick(ctx, c) {
			return err
		}

		err := c.Lease.Abandon()
		c.Lease = nil
		if err != nil {
			return err
		}

		request.Waited = c.Request.Waited
		c.Request, c.Options, c.Delay = request, options, c.Options.Now()-began
	}
}

// passesOwedTick reports whether a run that has just got its lease would pass an older tick that is owed. If the store
// does not say so at once, the run goes ahead, and that tick is left to the next start.
func (s *Series) passesOwedTick(ctx context.Context, c *storeset.Acquisition) bool {
	if c.Lease == nil || c.Outage != nil {
		return false
	}
	if c.Request.Waited == 0 && !c.Lease.Takeover { // no run has ended since the tick was chosen
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, c.Lease.TTL/8) // nothing renews the lease yet
	defer cancel()

	key, err := holder.Call(ctx, cmp.Or(c.Options.Timeout, backends.DefaultTimeout), reader(c))
	if err != nil {
		return false
	}

	owed := s.oldestOwed(ctx, c, newLedger(c.Request.Schedule, s.current.Zone, key), c.Tick.At)
	return !owed.IsZero() && ctx.Err() == nil
}

// Name gives a run the tick that is next, or refuses it. It is a storeset.Acquisition.Name.
func (s *Series) Name(ctx context.Context, c *storeset.Acquisition, ago time.Duration) error {
	b, err := s.read(ctx, c, ago)
	if err != nil {
		return err
	}

	// A start shortly before a tick is named after it, since some schedulers are early. But a line that fires each minute
	// also starts then, and its job must not close a day before that is over.
	if early := s.current.At.Sub(s.current.Started) - ago; early > 0 {
		if !backends.Sleep(ctx, early) {
			return ctx.Err()
		}
		if b, err = s.read(ctx, c, ago+early); err != nil {
			return err
		}
	}

	hold := max(c.Request.HoldAtLeast, c.Request.LockDelay)
	if s.ran && hold > 0 { // or the series would never get past its first tick
		c.Options.Wait = max(c.Options.Wait, hold+holdSlack)
	}

	s.owed = s.oldestOwed(ctx, c, b, s.current.At)
	if !s.Behind() {
		return s.nameCurrent(ctx, c, b)
	}

	c.Tick = s.current
	c.Tick.At, c.Tick.Next = s.owed, b.cron.After(s.owed)
	c.Request = s.requestFor(s.owed, c.Request)
	return nil
}

// oldestOwed returns the oldest tick before another that the series has yet to make up for, or the zero time.
func (s *Series) oldestOwed(ctx context.Context, c *storeset.Acquisition, b ledger, before time.Time) time.Time {
	if s.tooOld() {
		return time.Time{}
	}

	after := schedule.Latest(s.passed, windowStart(s.current.At, s.window).Add(-1))
	for {
		tick := b.owedBetween(after, before)
		if tick.IsZero() {
			return tick
		}

		if !over(s.probe(ctx, c, tick)) { // only the marks know about attempts, and about the other stores
			return tick
		}
		after = tick
	}
}

// probe returns the refusal that a run would get which makes up for this tick.
func (s *Series) probe(ctx context.Context, c *storeset.Acquisition, tick time.Time) error {
	r := s.requestFor(tick, c.Request)
	r.Owner = "" // the store would not refuse an owner that has a lease

	return c.Probe(ctx, r)
}

// requestFor returns r for an owed tick. Like a standby, it repeats no failure.
func (s *Series) requestFor(tick time.Time, r backends.Request) backends.Request {
	r.RunID, r.Zone = holder.Tick{At: tick}.RunID(), s.current.Zone
	r.Standby, r.Rerun = true, false
	return r
}

// windowStart returns the oldest time at which a tick may be owed. tick is the current one, in the zone of its schedule.
//
// The day on which the clocks are set back has 25 hours. A window of days gets that hour too, or 1d would not reach the
// night before.
func windowStart(tick time.Time, window time.Duration) time.Time {
	start := tick.Add(-window)
	if window < 24*time.Hour {
		return start
	}

	_, now := tick.Zone()
	_, then := start.Add(-time.Hour).Zone()
	return start.Add(-time.Duration(max(then-now, 0)) * time.Second)
}

// tooOld reports whether the series was started more than a window after its current tick. It then runs no tick at all.
func (s *Series) tooOld() bool { return s.current.Started.Sub(s.current.At) > s.window }

// nameCurrent makes the request that of a usual run, unless its tick is not to be made up for.
func (s *Series) nameCurrent(ctx context.Context, c *storeset.Acquisition, b ledger) error {
	c.Tick, c.Request.RunID, c.Request.Zone = s.current, s.current.RunID(), s.current.Zone

	// After a change of the schedule, the job may have done this tick's work at its old time. Only a start at the tick
	// shows that the new line was in place by then.
	beforeSchedule := s.current.BetweenTicks() && !s.unseen && b.predates(s.current.At)

	switch {
	case c.Request.Rerun:
	case beforeSchedule:
		return decline(ctx, c, ErrNotOwed, reason.NewSchedule(c.Request.RunID))
	case s.tooOld():
		return decline(ctx, c, ErrTooOld, fmt.Sprintf("tick %s is older than --catch-up %s", c.Request.RunID, duration.Text(s.window)))
	case b.excused(s.current.At, s.current.Started):
		return decline(ctx, c, ErrNotOwed, fmt.Sprintf("tick %s came during a pause, so it is not owed", c.Request.RunID))
	case s.open && c.Request.Attempts == 0:
		c.Request.Standby = true // hosts that catch up together do not repeat each other's failure
	}
	return nil
}

// decline refuses the run and records that. It leaves a tick that is done to the store, which says so.
func decline(ctx context.Context, c *storeset.Acquisition, cause error, why string) error {
	answer := c.Probe(ctx, c.Request)

	held, isHeld := errors.AsType[*backends.HeldError](answer)
	switch {
	case errors.As(answer, new(*backends.DoneError)):
		return nil
	case isHeld && held.Paused && held.Final: // a drained host leaves no record
		return answer
	case answer != nil && !isHeld && !c.Options.Continues: // with Continues, an outage would start the job
		return answer
	}

	refusal := &backends.HeldError{Key: c.Request.Key, Final: true, Reason: why}
	_, _ = holder.Call(ctx, time.Second, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, c.Store.Record(ctx, c.Request.Refused(refusal, time.Time{})) // the refusal stands, recorded or not
	})

	return backends.InWords(refusal.Error(), errors.Join(refusal, cause))
}

// read reads the key in the main store, which alone knows what is owed. The first reading also tells the time, so a start
// that owes nothing sends no more requests than any scheduled run.
func (s *Series) read(ctx context.Context, c *storeset.Acquisition, ago time.Duration) (_ ledger, err error) {
	var key *backends.Entry
	first := s.current.At.IsZero()

	switch {
	case first && c.Outage != nil:
		s.current, err = holder.FindTick(ctx, c.Store, c.Request.Schedule, ago, c.Options)
	case first:
		timeOf := func(e *backends.Entry) time.Time { return c.Store.TickTime(e.At) }
		s.current, key, err = holder.FindTickWith(ctx, reader(c), timeOf, c.Request.Schedule, ago, c.Options)
	case c.Outage == nil:
		key, err = holder.Read(ctx, c.Options, reader(c))
		if c.Options.Continues { // then without the owed ticks, but with the name of the current one
			err = nil
		}
	}
	if err != nil {
		return ledger{}, err
	}

	b := newLedger(c.Request.Schedule, s.current.Zone, key)
	if first {
		s.open, s.unseen = key != nil && !s.hasFailed(ctx, c, b), b.neverRan()
	}
	return b, nil
}

// hasFailed reports whether the current tick has ended without success. Only its mark knows that for sure: the stretches do
// not have a tick from before the schedule's first run, nor one that runs a second time.
func (s *Series) hasFailed(ctx context.Context, c *storeset.Acquisition, b ledger) bool {
	if !b.mayHaveFailed(s.current.At) {
		return false
	}

	refusal := s.probe(ctx, c, s.current.At)
	return over(refusal) && !errors.As(refusal, new(*backends.DoneError))
}

func reader(c *storeset.Acquisition) func(context.Context) (*backends.Entry, error) {
	main, sel := storeset.Report{Set: storeset.New(c.Set.Main())}, backends.Selection{Keys: []string{c.Request.Key}}

	return func(ctx context.Context) (*backends.Entry, error) {
		entries, err := survey.Collect(main.Survey(ctx, sel))
		if err != nil {
			return nil, err
		}
		return entries[0], nil
	}
}
