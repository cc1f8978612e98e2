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
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/reword"
	"github.com/lockrun/lockrun/internal/ui/duration"
)

// These errors explain why --catch-up declined to run the most recent tick, even though that tick
// has no successful run. They typically occur when lockrun is started between ticks instead of on
// schedule.
var (
	ErrNotOwed = errors.New("the run was due while the job was paused, or before the job had this schedule")
	ErrTooOld  = errors.New("the tick is too old")
)

// holdSlack is the extra time that a run allows when it waits for the previous run's
// --hold-at-least or --lock-delay to end.
const holdSlack = 10 * time.Second

// lateStart is how long after its tick a run must be started, not counting --splay, for the tick to
// count as already missed. A pause that begins after such a tick does not cancel it.
const lateStart = time.Minute

// Take acquires the lease for the next run of the series by calling acq.Take.
//
// While Take waits, an older tick (scheduled time) may turn out to need running, for example
// because the job that holds the key crashes. Take then releases the unused lease and requests the
// older tick instead.
func (s *Series) Take(ctx context.Context, acq *storeset.Acquisition) error {
	request, options, began := acq.Request, acq.Options, acq.Options.Now()-acq.Delay

	for {
		if err := acq.Take(ctx); err != nil || !s.passesOwedTick(ctx, acq) {
			return err
		}

		// The run has been waiting, so it also waits for a store that fails now.
		_, err := holder.Reach(ctx, acq.Options, func(context.Context) error { return acq.Lease.Abandon() })
		acq.Lease = nil
		if err != nil {
			return err
		}

		request.Waited = acq.Request.Waited
		acq.Request, acq.Options, acq.Delay = request, options, acq.Options.Now()-began
	}
}

// passesOwedTick is called just after acq has acquired its lease, and reports whether a tick older
// than acq.Tick still has to run first. If the store does not respond quickly, passesOwedTick
// returns false, so the run proceeds and the next invocation catches up on any older tick.
func (s *Series) passesOwedTick(ctx context.Context, acq *storeset.Acquisition) bool {
	if acq.Lease == nil || acq.Outage != nil {
		return false
	}
	if acq.Request.Waited == 0 && !acq.Lease.Takeover { // no run has ended since the tick was chosen
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, acq.Lease.TTL/8) // nothing renews the lease yet
	defer cancel()

	key, err := holder.Call(ctx, cmp.Or(acq.Options.Timeout, backends.DefaultTimeout), reader(acq))
	if err != nil {
		return false
	}

	owed := s.oldestOwed(ctx, acq, newLedger(acq.Request.Schedule, s.current.Zone, key), acq.Tick.At)
	return !owed.IsZero() && ctx.Err() == nil
}

// Name chooses the tick for the next run, and sets the run id in acq.Request accordingly. It
// chooses the oldest missed or interrupted tick, or the current tick if there is nothing to catch
// up on. It returns an error if the run must not start, for example because the tick is too old.
// Name is the callback for storeset.Acquisition.Name.
func (s *Series) Name(ctx context.Context, acq *storeset.Acquisition, ago time.Duration) error {
	l, err := s.read(ctx, acq, ago)
	if err != nil {
		return err
	}

	// A run that starts just before a tick is assigned to that tick, to allow for schedulers that
	// fire early. Sleep until the tick is actually due. Otherwise, if cron starts lockrun every
	// minute to check for missed ticks, the invocation just before midnight could start a midnight
	// job before the day is over.
	if early := s.current.At.Sub(s.current.Started) - ago; early > 0 {
		if !retry.Sleep(ctx, early) {
			return cmp.Or(ctx.Err(), context.DeadlineExceeded) // see retry.Sleep
		}
		if l, err = s.read(ctx, acq, ago+early); err != nil {
			return err
		}
	}

	hold := max(acq.Request.HoldAtLeast, acq.Request.LockDelay)
	if s.ran && hold > 0 { // the previous run still blocks the key; wait, or catching up would end after one tick
		acq.Options.Wait = max(acq.Options.Wait, hold+holdSlack)
	}

	s.owed = s.oldestOwed(ctx, acq, l, s.current.At)
	if !s.Behind() {
		return s.nameCurrent(ctx, acq, l)
	}

	acq.Tick = s.current
	acq.Tick.At, acq.Tick.Next = s.owed, l.cron.After(s.owed)
	acq.Request = s.requestFor(s.owed, acq.Request)
	return nil
}

// oldestOwed returns the oldest missed or interrupted tick (scheduled time) that still has to run
// and is earlier than `before`. It returns the zero time if there is none.
func (s *Series) oldestOwed(ctx context.Context, acq *storeset.Acquisition, l ledger, before time.Time) time.Time {
	if s.tooOld() {
		return time.Time{}
	}

	after := schedule.Latest(s.passed, windowStart(s.current.At, s.window).Add(-1))
	for {
		tick := l.owedBetween(after, before)
		if tick.IsZero() {
			return tick
		}

		refusal := s.probe(ctx, acq, tick) // unlike the ledger, a probe takes attempt counts and the other stores into account
		if !over(refusal) {
			return tick
		}

		acq.Set.CloseTwin(ctx, s.requestFor(tick, acq.Request), refusal) // or the tick would run once its twin is archived
		after = tick
	}
}

// probe returns the refusal that a catch-up run of tick would receive, or nil.
func (s *Series) probe(ctx context.Context, acq *storeset.Acquisition, tick time.Time) error {
	r := s.requestFor(tick, acq.Request)
	r.Owner = "" // probe anonymously, because the store never refuses the owner of the current lease

	return acq.Probe(ctx, r)
}

// requestFor returns a copy of r that requests the lease for the given missed tick.
//
// --catch-up must not rerun failed ticks. The store already enforces that rule for standbys, so the
// request sets r.Standby.
func (s *Series) requestFor(tick time.Time, r backends.Request) backends.Request {
	r.RunID, r.Zone = holder.Tick{At: tick}.RunID(), s.current.Zone
	r.Standby, r.Rerun = true, false
	return r
}

// windowStart returns the start of the catch-up window. tick is the current tick, in the schedule's
// time zone.
//
// The day on which daylight saving time ends has 25 hours. A window of a day or more is extended by
// the extra hour, because otherwise --catch-up 1d would not include the previous night's tick.
func windowStart(tick time.Time, window time.Duration) time.Time {
	start := tick.Add(-window)
	if window < 24*time.Hour {
		return start
	}

	_, now := tick.Zone()
	_, then := start.Add(-time.Hour).Zone()
	return start.Add(-time.Duration(max(then-now, 0)) * time.Second)
}

// tooOld reports whether even the current tick was outside the catch-up window when the series
// started. If so, no tick runs.
func (s *Series) tooOld() bool { return s.current.Started.Sub(s.current.At) > s.window }

// nameCurrent assigns the current tick to the request. It returns a refusal if that tick is too old
// for --catch-up, was due before the job began to use this schedule, or was due during a pause.
func (s *Series) nameCurrent(ctx context.Context, acq *storeset.Acquisition, l ledger) error {
	acq.Tick, acq.Request.RunID, acq.Request.Zone = s.current, s.current.RunID(), s.current.Zone

	if s.current.Started.Sub(s.current.At) >= lateStart {
		acq.Options.MissedTick = s.current.At
	}

	// Avoid repeating work after a schedule change. Suppose that a daily job runs at 02:00, and at
	// noon its schedule is changed to 03:00. Today's 03:00 tick now looks missed, although the
	// day's work is done. A tick that is older than the store's first record of the new schedule is
	// therefore skipped, unless lockrun was started on time for that tick.
	beforeSchedule := s.current.BetweenTicks() && !s.unseen && l.predates(s.current.At)

	switch {
	case acq.Request.Rerun:
	case beforeSchedule:
		return decline(ctx, acq, ErrNotOwed, reason.NewSchedule(acq.Request.RunID))
	case s.tooOld():
		return decline(ctx, acq, ErrTooOld, fmt.Sprintf("tick %s is older than --catch-up %s", acq.Request.RunID, duration.Text(s.window)))
	case l.excused(s.current.At, s.current.Started):
		return decline(ctx, acq, ErrNotOwed, fmt.Sprintf("tick %s came during a pause, so it is not owed", acq.Request.RunID))
	case s.open && acq.Request.Attempts == 0:
		acq.Request.Standby = true // do not rerun the tick if it fails on another host that is also catching up
	}
	return nil
}

// decline skips the run without requesting a lease. It records the skip in the history with the
// message `why`, and returns an error that wraps cause.
//
// If the tick has already succeeded, the run should be reported as done rather than skipped.
// decline then returns nil, so that the caller requests the lease as usual and gets that response
// from the store. A twin in another zone does not count, because the skip makes the store track this
// zone's ticks, and a host whose scheduler uses the twin's zone is never on time for them.
func decline(ctx context.Context, acq *storeset.Acquisition, cause error, why string) error {
	answer := acq.Probe(ctx, acq.Request)
	if twin, isTwin := errors.AsType[*core.TwinError](answer); isTwin && twin.Cause == core.OtherZone {
		alone := acq.Request
		alone.Attempts = 0 // such a request has no twins in other zones
		answer = acq.Probe(ctx, alone)
	}

	held, isHeld := errors.AsType[*backends.HeldError](answer)
	switch {
	case errors.As(answer, new(*backends.DoneError)):
		return nil
	case isHeld && held.Paused && held.Final: // this host is drained, and such refusals are not recorded
		return answer
	case answer != nil && !isHeld && !acq.Options.Continues: // if Continues were set, returning a store error would start the job
		return answer
	}

	refusal := &backends.HeldError{Key: acq.Request.Key, Final: true, Reason: why}
	_, _ = holder.Call(ctx, time.Second, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, acq.Store.Record(ctx, acq.Request.Refused(refusal, time.Time{})) // best effort: the run is refused either way
	})

	return reword.Wrap(refusal.Error(), errors.Join(refusal, cause))
}

// read loads the state of the job's ticks (scheduled times). If the job uses several stores, read
// queries the main store, because no other store tracks all missed ticks.
//
// A scheduled run normally reads the store's clock to determine the current tick. The first call of
// read takes the time from its own response instead, so --catch-up costs no extra request if no
// tick was missed.
func (s *Series) read(ctx context.Context, acq *storeset.Acquisition, ago time.Duration) (_ ledger, err error) {
	var key *core.Entry
	first := s.current.At.IsZero()

	switch {
	case first && acq.Outage != nil:
		s.current, err = holder.FindTick(ctx, acq.Store, acq.Request.Schedule, acq.Request.Zone, ago, acq.Options)
	case first:
		timeOf := func(e *core.Entry) time.Time { return acq.Store.TickTime(e.At) }
		s.current, key, err = holder.FindTickWith(ctx, reader(acq), timeOf, acq.Request.Schedule, acq.Request.Zone, ago, acq.Options)
	case acq.Outage == nil:
		key, err = holder.Read(ctx, acq.Options, reader(acq))
		if acq.Options.Continues { // if the store is unavailable, skip the owed ticks and continue with the current tick
			err = nil
		}
	}
	if err != nil {
		return ledger{}, err
	}

	l := newLedger(acq.Request.Schedule, s.current.Zone, key)
	if first {
		s.open, s.unseen = key != nil && !s.hasFailed(ctx, acq, l), l.neverRan()
	}
	return l, nil
}

// hasFailed reports whether the run for the current tick has ended without success.
//
// The ledger l does not list failed ticks. It also omits ticks that are being rerun or were due
// before the schedule's first run, so a tick's absence does not prove a failure, and hasFailed has
// to query the store.
func (s *Series) hasFailed(ctx context.Context, acq *storeset.Acquisition, l ledger) bool {
	if !l.mayHaveFailed(s.current.At) {
		return false
	}

	refusal := s.probe(ctx, acq, s.current.At)
	return over(refusal) && !errors.As(refusal, new(*backends.DoneError))
}

func reader(acq *storeset.Acquisition) func(context.Context) (*core.Entry, error) {
	main, sel := storeset.Report{Set: storeset.New(acq.Set.Main())}, core.Selection{Keys: []string{acq.Request.Key}}

	return func(ctx context.Context) (*core.Entry, error) {
		entries, err := survey.Collect(main.Survey(ctx, sel))
		if err != nil {
			return nil, err
		}
		return entries[0], nil
	}
}
