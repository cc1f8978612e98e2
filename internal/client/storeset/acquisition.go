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

	// Name, if not nil, replaces the default way of choosing which tick a scheduled run executes.
	// The callback must either set a.Tick and a.Request.RunID, or return an error that says why the
	// job should not run. It may also make other changes to a.Request and a.Options.
	//
	// Name is called after a.Store has been opened. A call that fails because of a store outage may
	// be retried. `ago` is the time since the run started.
	Name func(ctx context.Context, a *Acquisition, ago time.Duration) error

	// Prepare, if not nil, is called after Store has been opened and the run's tick has been
	// chosen. It may query the store, and change Request and Options.
	Prepare func(context.Context)

	// OnStoreDown is called once if the run waits for a store that is unavailable from the start.
	// If OnStoreDown is nil, the run does not wait for such a store.
	OnStoreDown func(error)

	// OnFallbackDown, if not nil, is called when the fallback store fails and the run continues
	// with only its other stores.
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

// IsOutage reports whether err means that the store is unavailable, so that the --on-unavailable
// policy applies.
//
// The policy may start the job without the store's lease. IsOutage therefore returns false for
// these errors, which mean that the job could be running on another host:
//   - ErrVersion: an incompatible version of lockrun uses the store.
//   - ErrLastSeen: a lease or pause seen before the outage may still be in effect.
//   - ErrLocal: only this host is misconfigured.
func IsOutage(err error) bool {
	unanswered := err != nil && !backends.IsRefusal(err) && !panics.Is(err)
	jobMayRunElsewhere := errors.Is(err, backends.ErrVersion) || errors.Is(err, waiting.ErrLastSeen) || errors.Is(err, backends.ErrLocal)

	return unanswered && !jobMayRunElsewhere
}

// Take acquires the lease and stores it in a.Lease. The job may start if there is no error. If the
// job is to run without a lock, Take succeeds but leaves a.Lease nil.
//
// If a store is unavailable and --on-unavailable lets the job run anyway, Take retries with the
// remaining stores, so that their leases, pauses and recorded successes still apply.
func (a *Acquisition) Take(ctx context.Context) error {
	a.began = a.Options.Now() - a.Delay
	fallback := a.Set.One(Fallback)
	a.Options.Continues = a.Anyway || fallback != nil
	if a.OnStoreDown != nil && !a.Options.Continues {
		a.Options = a.Options.AwaitingStore(a.Request.Schedule, a.Delay, a.storeDown)
	}
	defer a.closeUnused()

	if err := a.check(ctx); err != nil {
		return err
	}

	for a.asked = a.Set.With(Leases); len(a.asked) > 0; {
		down, err := a.ask(ctx)

		continues := IsOutage(err) && a.Options.Continues && ctx.Err() == nil
		switch {
		case !continues:
			return err
		case down == fallback && a.Outage != nil:
			return fmt.Errorf("%w; the fallback store is also unavailable: %w", a.Outage, err)
		}

		a.Outage = cmp.Or(a.Outage, err)
		a.asked = slices.DeleteFunc(a.asked, func(m *Member) bool { return m == down })
	}

	// No store that grants leases is available, so the job is about to run without a lock. First
	// check the record store, which keeps a copy of the history: the job must not run if the key is
	// paused there, or if the run id has already succeeded.
	return holder.Veto(ctx, a.others(ctx), a.Request, a.Options)
}

// check calls Set.Check, but returns early if ctx ends.
func (a *Acquisition) check(ctx context.Context) error {
	if len(a.Set.Members) == 1 {
		return nil
	}

	_, err := holder.Call(ctx, holder.Forever, func(context.Context) (struct{}, error) { return struct{}{}, a.Set.Check() })
	return err
}

// ask determines which tick the run belongs to, and requests the lease. On error, down is the store
// that caused it.
func (a *Acquisition) ask(ctx context.Context) (down *Member, err error) {
	unnamed := a.Request
	a.Options.Spent = 0

	waited, err := holder.Reach(ctx, a.Options, func(ctx context.Context) (err error) {
		a.Request = unnamed // undo any changes made by a failed call to Name
		down, err = a.reach(ctx)
		return err
	})
	a.Request.Waited += waited
	if err != nil {
		return down, err
	}

	if a.Prepare != nil {
		a.prepare(ctx)
	}

	options := a.Options
	options.Others = a.others(ctx)

	answer, err := holder.Acquire(ctx, a.Store, a.Request, options)
	a.Lease, a.Request.Waited = answer.Lease, answer.Waited

	return a.blame(err), err
}

// prepare calls a.Prepare. Unless the run is configured to wait for an unavailable store, all of
// its requests share one timeout. a.Prepare is then limited to half of the remaining time, leaving
// the other half for acquiring the lease.
func (a *Acquisition) prepare(ctx context.Context) {
	if a.Options.AwaitsStore() {
		a.Prepare(ctx)
		return
	}

	began := a.timeoutClock(ctx)
	ctx, cancel := dial.WithTimeout(ctx, (cmp.Or(a.Options.Timeout, backends.DefaultTimeout)-a.Options.Spent)/2)
	defer cancel()

	a.Prepare(ctx)
	a.Options.Spent += a.timeoutClock(ctx) - began
}

// timeoutClock returns the current time for the purpose of measuring the backend timeout. Time
// spent on DNS lookups is subtracted, up to dial.Allowance, because it does not count towards that
// timeout.
func (a *Acquisition) timeoutClock(ctx context.Context) time.Duration {
	return a.Options.Now() - dial.AllowanceUsed(ctx)
}

// reach opens the stores and determines which tick the run belongs to. On error, down is the store
// that caused it.
func (a *Acquisition) reach(ctx context.Context) (down *Member, err error) {
	if down, err := a.open(ctx); err != nil {
		return down, err
	}

	err = a.nameRun(ctx)

	// a.Prepare runs next and cannot report that the store is down. If the run is configured to
	// wait for the store, read the store's clock first, so that holder.Reach sees any outage and
	// waits for it to end. A run that has a tick has just read the clock.
	askedClock := !a.Tick.At.IsZero()
	if err == nil && a.Prepare != nil && a.Options.AwaitsStore() && !askedClock {
		_, err = holder.Read(ctx, a.Options, a.Store.Now)
	}

	// Report the error as a failure to acquire the lease. A message about reading the store's clock
	// would wrongly suggest a clock problem.
	if failure, ok := err.(*backends.Error); ok {
		reworded := *failure
		reworded.Op = "take the lease"
		err = &reworded
	}
	return a.asked[0], err
}

func (a *Acquisition) storeDown(err error) {
	if !a.outageReported {
		a.outageReported = true
		a.OnStoreDown(err)
	}
}

// open opens the stores in a.asked, and combines them into a.Store. On error, it also returns the
// store that failed.
//
// The fallback store is included even when there is no outage, so that this run cannot overlap with
// a run that holds only the fallback's lease. As long as all regular stores are available, the
// fallback is optional, and its failures do not stop the run.
func (a *Acquisition) open(ctx context.Context) (down *Member, _ error) {
	var stores []core.Backend

	for _, m := range a.asked {
		store, err := openWithin(ctx, m)

		switch advisory := m.Is(Fallback) && a.Outage == nil; {
		case advisory && err != nil:
			a.fallbackDown(err)
		case advisory:
			stores = append(stores, holder.Advisory(store, BesideNote+a.Set.Name(), a.fallbackDown))
		case err != nil:
			return m, err
		default:
			stores = append(stores, store)
		}
	}

	a.Store = holder.Combine(stores...)
	return nil, nil
}

// openWithin opens m, but returns early if ctx ends. Opening can be slow if the embedded store has
// to be migrated.
func openWithin(ctx context.Context, m *Member) (core.Backend, error) {
	if store := m.opened(); store != nil {
		return store, nil
	}
	return holder.Call(ctx, holder.Forever, func(context.Context) (core.Backend, error) { return m.Open() })
}

func (a *Acquisition) fallbackDown(err error) {
	if a.OnFallbackDown != nil {
		a.OnFallbackDown(err)
	}
}

// others returns the job's stores except the first one that receives the lease request and any that
// are known to be unavailable. The --record store is included. The run checks these stores before
// it starts the job, because one of them may show that the key is paused or that the run id has
// already succeeded.
func (a *Acquisition) others(ctx context.Context) (all []core.Backend) {
	for _, m := range a.Set.Members {
		i := slices.Index(a.asked, m)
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

// nameRun sets the run id of a scheduled run. The id is the tick at which the run started, even if
// later ticks have passed while the run waited. The time comes from the first available store.
func (a *Acquisition) nameRun(ctx context.Context) (err error) {
	switch {
	case a.Request.Schedule == "" || a.Request.RunID != "":
		return nil
	case a.Name != nil:
		return a.Name(ctx, a, a.Options.Now()-a.began)
	}

	asked := a.timeoutClock(ctx)
	a.Tick, err = holder.FindTick(ctx, a.Store, a.Request.Schedule, a.Request.Zone, a.Options.Now()-a.began, a.Options)
	if err != nil {
		return err
	}

	a.Options.Spent = a.timeoutClock(ctx) - asked
	a.Request.RunID, a.Request.Zone = a.Tick.RunID(), a.Tick.Zone
	a.Request.LatestTick = true
	return nil
}

// Probe returns the refusal that r would currently receive, without modifying any store. a.Store
// must be open.
func (a *Acquisition) Probe(ctx context.Context, r backends.Request) error {
	if done := holder.Veto(ctx, a.others(ctx), r, a.Options); errors.As(done, new(*backends.DoneError)) {
		return done
	}
	return holder.Probe(ctx, a.Store, r, a.Options)
}

// blame returns the store that caused err. If err does not identify a store, blame returns the
// first store in a.asked.
func (a *Acquisition) blame(err error) *Member {
	failure, named := errors.AsType[*backends.Error](err)
	i := slices.IndexFunc(a.asked, func(m *Member) bool { return named && m.Name() == failure.Backend })

	return a.asked[max(i, 0)]
}

// closeUnused disconnects from the --record store, unless that store also grants leases. The
// connection would otherwise be idle while the job runs.
func (a *Acquisition) closeUnused() {
	if m := a.Set.One(Record); m != nil && m.Roles == Record {
		m.closeForNow()
	}
}

// Combined opens all stores that have the Backend role, and wraps them in a single core.Backend.
// Use it to renew or release a lease that another process acquired.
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

// Copy writes rec to the record store, an optional store that keeps a copy of the run history. It
// does nothing if no record store is configured.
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
