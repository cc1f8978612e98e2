package storeset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Acquisition acquires one run's lease from all of the job's stores.
type Acquisition struct {
	Set     *Set
	Request backends.Request // Take fills in the run id and the time waited
	Options holder.Options
	Anyway  bool          // run the job even if a store is unavailable; implied if Set has a fallback store
	Delay   time.Duration // the time between the start of the run and the call to Take

	// Name, if not nil, replaces the default way of choosing which tick a scheduled run executes. The callback must either
	// set a.Tick and a.Request.RunID, or return an error that says why the job should not run. It may also make other
	// changes to a.Request and a.Options.
	//
	// Name is called after a.Store has been opened. A call that fails because of a store outage may be retried. `ago` is the
	// time since the run started.
	Name func(ctx context.Context, c *Acquisition, ago time.Duration) error

	// Prepare, if not nil, is called after Store has been opened and the run's tick has been chosen. It may query the
	// store, and change Request and Options.
	Prepare func(context.Context)

	// OnStoreDown is called once if the run waits for a store that is unavailable from the start. If OnStoreDown is nil, the
	// run does not wait for such a store.
	OnStoreDown func(error)

	// OnFallbackDown, if not nil, is called when the fallback store fails and the run continues with only its other stores.
	OnFallbackDown func(error)

	// Take sets the following fields.

	Tick   holder.Tick   // zero if the job has no schedule
	Store  core.Backend  // the stores used for the last request, combined; nil if none could be opened
	Lease  *holder.Lease // nil if the run has no lease
	Outage error         // the store failure that made the run continue without one of its backends

	began          time.Duration
	outageReported bool      // OnStoreDown was called
	asked          []*Member // the stores from which the lease is requested
}

// IsOutage reports whether err means that the store is unavailable, so that the --on-unavailable policy applies.
//
// The policy may start the job without the store's lease. IsOutage therefore returns false for these errors, which mean
// that the job could be running on another host:
//   - ErrVersion: an incompatible version of lockrun uses the store.
//   - ErrLastSeen: a lease or pause seen before the outage may still be in effect.
//   - ErrLocal: only this host is misconfigured.
func IsOutage(err error) bool {
	unanswered := err != nil && !backends.Positive(err) && !panics.Is(err)
	jobMayRunElsewhere := errors.Is(err, backends.ErrVersion) || errors.Is(err, waiting.ErrLastSeen) || errors.Is(err, backends.ErrLocal)

	return unanswered && !jobMayRunElsewhere
}

// Take acquires the lease and stores it in a.Lease. The job may start if there is no error. If the job is to run
// without a lock, Take succeeds but leaves a.Lease nil.
//
// If a store is unavailable and --on-unavailable lets the job run anyway, Take retries with the remaining stores, so that
// their leases, pauses and recorded successes still apply.
func (c *Acquisition) Take(ctx context.Context) error {
	c.began = c.Options.Now() - c.Delay
	fallback := c.Set.One(Fallback)
	c.Options.Continues = c.Anyway || fallback != nil
	if c.OnStoreDown != nil && !c.Options.Continues {
		c.Options = c.Options.AwaitingStore(c.Request.Schedule, c.Delay, c.storeDown)
	}
	defer c.closeUnused()

	if err := c.check(ctx); err != nil {
		return err
	}

	for c.asked = c.Set.With(Leases); len(c.asked) > 0; {
		down, err := c.ask(ctx)

		continues := IsOutage(err) && c.Options.Continues && ctx.Err() == nil
		switch {
		case !continues:
			return err
		case down == fallback && c.Outage != nil:
			return fmt.Errorf("%w; the fallback store is also unavailable: %w", c.Outage, err)
		}

		c.Outage = cmp.Or(c.Outage, err)
		c.asked = slices.DeleteFunc(c.asked, func(m *Member) bool { return m == down })
	}

	// No store that grants leases is available, so the job is about to run without a lock. First check the record store,
	// which keeps a copy of the history: the job must not run if the key is paused there, or if the run id has already
	// succeeded.
	return holder.Veto(ctx, c.others(ctx), c.Request, c.Options)
}

// check calls Set.Check, but returns early if ctx ends.
func (c *Acquisition) check(ctx context.Context) error {
	if len(c.Set.Members) == 1 {
		return nil
	}

	_, err := holder.Call(ctx, holder.Forever, func(context.Context) (struct{}, error) { return struct{}{}, c.Set.Check() })
	return err
}

// ask determines which tick the run belongs to, and requests the lease. On error, down is the store that caused it.
func (c *Acquisition) ask(ctx context.Context) (down *Member, err error) {
	unnamed := c.Request
	c.Options.Spent = 0

	waited, err := holder.Reach(ctx, c.Options, func(ctx context.Context) (err error) {
		c.Request = unnamed // undo any changes made by a failed call to Name
		down, err = c.reach(ctx)
		return err
	})
	c.Request.Waited += waited
	if err != nil {
		return down, err
	}

	if c.Prepare != nil {
		c.prepare(ctx)
	}

	options := c.Options
	options.Others = c.others(ctx)

	answer, err := holder.Acquire(ctx, c.Store, c.Request, options)
	c.Lease, c.Request.Waited = answer.Lease, answer.Waited

	return c.blame(err), err
}

// prepare calls a.Prepare. Unless the run is configured to wait for an unavailable store, all of its requests share one
// timeout. a.Prepare is then limited to half of the remaining time, leaving the other half for acquiring the lease.
func (c *Acquisition) prepare(ctx context.Context) {
	if c.Options.AwaitsStore() {
		c.Prepare(ctx)
		return
	}

	began := c.timeoutClock(ctx)
	ctx, cancel := dial.WithTimeout(ctx, (cmp.Or(c.Options.Timeout, backends.DefaultTimeout)-c.Options.Spent)/2)
	defer cancel()

	c.Prepare(ctx)
	c.Options.Spent += c.timeoutClock(ctx) - began
}

// timeoutClock returns the current time for the purpose of measuring the backend timeout. Time spent on DNS lookups is
// subtracted, up to dial.Allowance, because it does not count towards that timeout.
func (c *Acquisition) timeoutClock(ctx context.Context) time.Duration {
	return c.Options.Now() - dial.AllowanceUsed(ctx)
}

// reach opens the stores and determines which tick the run belongs to. On error, down is the store that caused it.
func (c *Acquisition) reach(ctx context.Context) (down *Member, err error) {
	if down, err := c.open(ctx); err != nil {
		return down, err
	}

	err = c.nameRun(ctx)

	// a.Prepare runs next and cannot report that the store is down. If the run is configured to wait for the store,
	// read the store's clock first, so that holder.Reach sees any outage and waits for it to end. A run that has a tick
	// has just read the clock.
	askedClock := !c.Tick.At.IsZero()
	if err == nil && c.Prepare != nil && c.Options.AwaitsStore() && !askedClock {
		_, err = holder.Read(ctx, c.Options, c.Store.Now)
	}

	// Report the error as a failure to acquire the lease. A message about reading the store's clock would wrongly
	// suggest a clock problem.
	if failure, ok := err.(*backends.Error); ok {
		reworded := *failure
		reworded.Op = "take the lease"
		err = &reworded
	}
	return c.asked[0], err
}

func (c *Acquisition) storeDown(err error) {
	if !c.outageReported {
		c.outageReported = true
		c.OnStoreDown(err)
	}
}

// open opens the stores in a.asked, and combines them into a.Store. On error, it also returns the store that failed.
//
// The fallback store is included even when there is no outage, so that this run cannot overlap with a run that holds only
// the fallback's lease. As long as all regular stores are available, the fallback is optional, and its failures do not stop
// the run.
func (c *Acquisition) open(ctx context.Context) (down *Member, _ error) {
	var stores []core.Backend

	for _, m := range c.asked {
		store, err := openWithin(ctx, m)

		switch advisory := m.Is(Fallback) && c.Outage == nil; {
		case advisory && err != nil:
			c.fallbackDown(err)
		case advisory:
			stores = append(stores, holder.Advisory(store, BesideNote+c.Set.Name(), c.fallbackDown))
		case err != nil:
			return m, err
		default:
			stores = append(stores, store)
		}
	}

	c.Store = holder.Combine(stores...)
	return nil, nil
}

// openWithin opens m, but returns early if ctx ends. Opening can be slow if the embedded store has to be migrated.
func openWithin(ctx context.Context, m *Member) (core.Backend, error) {
	if store := m.opened(); store != nil {
		return store, nil
	}
	return holder.Call(ctx, holder.Forever, func(context.Context) (core.Backend, error) { return m.Open() })
}

func (c *Acquisition) fallbackDown(err error) {
	if c.OnFallbackDown != nil {
		c.OnFallbackDown(err)
	}
}

// others returns the job's stores except the first one that receives the lease request and any that are known to be
// unavailable. The --record store is included. The run checks these stores before it starts the job, because one of
// them may show that the key is paused or that the run id has already succeeded.
func (c *Acquisition) others(ctx context.Context) (all []core.Backend) {
	for _, m := range c.Set.Members {
		i := slices.Index(c.asked, m)
		leftOutAsDown := i < 0 && m.Roles != Record
		if i == 0 || leftOutAsDown {
			continue
		}

		if store, err := openWithin(ctx, m); err == nil {
			all = append(all, store)
		}
	}

	return all
}

// nameRun sets the run id of a scheduled run. The id is the tick at which the run started, even if later ticks have passed
// while the run waited. The time comes from the first available store.
func (c *Acquisition) nameRun(ctx context.Context) (err error) {
	switch {
	case c.Request.Schedule == "" || c.Request.RunID != "":
		return nil
	case c.Name != nil:
		return c.Name(ctx, c, c.Options.Now()-c.began)
	}

	asked := c.timeoutClock(ctx)
	c.Tick, err = holder.FindTick(ctx, c.Store, c.Request.Schedule, c.Options.Now()-c.began, c.Options)
	if err != nil {
		return err
	}

	c.Options.Spent = c.timeoutClock(ctx) - asked
	c.Request.RunID, c.Request.Zone = c.Tick.RunID(), c.Tick.Zone
	c.Request.LatestTick = true
	return nil
}

// Probe returns the refusal that r would currently receive, without modifying any store. a.Store must be open.
func (c *Acquisition) Probe(ctx context.Context, r backends.Request) error {
	if done := holder.Veto(ctx, c.others(ctx), r, c.Options); errors.As(done, new(*backends.DoneError)) {
		return done
	}
	return holder.Probe(ctx, c.Store, r, c.Options)
}

// blame returns the store that caused err. If err does not identify a store, blame returns the first store in a.asked.
func (c *Acquisition) blame(err error) *Member {
	failure, named := errors.AsType[*backends.Error](err)
	i := slices.IndexFunc(c.asked, func(m *Member) bool { return named && m.Name() == failure.Backend })

	return c.asked[max(i, 0)]
}

// closeUnused disconnects from the --record store, unless that store also grants leases. The connection would otherwise
// be idle while the job runs.
func (c *Acquisition) closeUnused() {
	if m := c.Set.One(Record); m != nil && m.Roles == Record {
		m.closeForNow()
	}
}

// Combined opens all stores that have the Backend role, and wraps them in a single core.Backend. Use it to renew or release
// a lease that another process acquired.
func (s *Set) Combined() (core.Backend, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}

	var stores []core.Backend
	for _, m := range s.With(Backend) {
		store, err := m.Open()
		if err != nil {
			return nil, err
		}
		stores = append(stores, store)
	}

	return holder.Combine(stores...), nil
}

// Copy writes rec to the record store, an optional store that keeps a copy of the run history. It does nothing if no record
// store is configured.
func (s *Set) Copy(ctx context.Context, rec backends.Record) error {
	m := s.One(Record)
	if m == nil {
		return nil
	}

	_, err := holder.Retry(ctx, s.Timeout, func(ctx context.Context) (none struct{}, err error) {
		records, err := m.Open()
		if err != nil {
			return none, err
		}
		return none, records.Record(ctx, rec)
	})
	return err
}
