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
	"github.com/lockrun/lockrun/internal/dial"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// Acquisition is one run's way to its lease, through all stores of its job.
type Acquisition struct {
	Set     *Set
	Request backends.Request // Take completes it
	Options holder.Options
	Anyway  bool          // --on-unavailable run; a fallback needs only to be in the set
	Delay   time.Duration // how long before Take the run was started

	// Name, unless it is nil, chooses the tick of a scheduled run that was started so long ago. It sets Tick and the run id,
	// and may change Request and Options, or refuse. It is called once Store is open, and again after an outage.
	Name func(ctx context.Context, c *Acquisition, ago time.Duration) error

	// Prepare may ask the store, and change Request and Options. It is called once Store is open and the run has its name.
	// It may be nil.
	Prepare func(context.Context)

	// OnStoreDown hears once that a run which may wait waits for a store that is down at its start. If it is nil, no run does.
	OnStoreDown func(error)

	// OnFallbackDown hears that the run goes on without the fallback's lease. It may be nil.
	OnFallbackDown func(error)

	// The rest is set by Take.

	Tick   holder.Tick   // zero without a schedule
	Store  full.Backend  // the stores that were asked last, as one; nil if none could be opened
	Lease  *holder.Lease // nil if there is none
	Outage error         // why the run lacks the lease of a backend

	began          time.Duration
	outageReported bool      // OnStoreDown was called
	asked          []*Member // for their leases
}

// IsOutage reports whether --on-unavailable applies. It never gets past another version, which may be running the job,
// past a lease or pause that may still last, or past a mistake on this host.
func IsOutage(err error) bool {
	unanswered := err != nil && !backends.Positive(err) && !panics.Is(err)
	jobMayRunElsewhere := errors.Is(err, backends.ErrVersion) || errors.Is(err, waiting.ErrLastSeen) || errors.Is(err, backends.ErrLocal)

	return unanswered && !jobMayRunElsewhere
}

// Take returns nil if the job may start. That is under Lease, or else without a lock.
//
// If a backend is down and the job may run all the same, it is left out, and the others are asked again. So their leases,
// pauses and done-marks still count.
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
			return fmt.Errorf("%w; nor did the fallback answer: %w", c.Outage, err)
		}

		c.Outage = cmp.Or(c.Outage, err)
		c.asked = slices.DeleteFunc(c.asked, func(m *Member) bool { return m == down })
	}

	// No store with leases is left, so the job would run without a lock. A done-mark or a pause in the record store still counts.
	return holder.Veto(ctx, c.others(ctx), c.Request, c.Options)
}

// check is Set.Check, unless ctx ends first.
func (c *Acquisition) check(ctx context.Context) error {
	if len(c.Set.Members) == 1 {
		return nil
	}

	_, err := holder.Call(ctx, holder.Forever, func(context.Context) (struct{}, error) { return struct{}{}, c.Set.Check() })
	return err
}

// ask names the run, and asks for the lease. With an error it returns the store that is to blame.
func (c *Acquisition) ask(ctx context.Context) (down *Member, err error) {
	unnamed := c.Request
	c.Options.Spent = 0

	waited, err := holder.Reach(ctx, c.Options, func(ctx context.Context) (err error) {
		c.Request = unnamed // Name may have failed half-way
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

// prepare calls Prepare. A run that does not wait for its store has one timeout for everything, and keeps half of what is left
// for the lease.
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

// timeoutClock returns the time that counts against the backend timeout, which excludes the DNS allowance.
func (c *Acquisition) timeoutClock(ctx context.Context) time.Duration {
	return c.Options.Now() - dial.AllowanceUsed(ctx)
}

// reach opens the stores, and names the run. With an error it returns the store that is to blame.
func (c *Acquisition) reach(ctx context.Context) (down *Member, err error) {
	if down, err := c.open(ctx); err != nil {
		return down, err
	}

	err = c.nameRun(ctx)

	// Prepare does not wait for a store that is down. So ask the store here, unless naming the run has just done that.
	askedClock := !c.Tick.At.IsZero()
	if err == nil && c.Prepare != nil && c.Options.AwaitsStore() && !askedClock {
		_, err = holder.Read(ctx, c.Options, c.Store.Now)
	}

	// To read the store's clock is only the first step of taking the lease, and would sound like a fault of the clock.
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

// open makes Store of the members that are asked.
//
// While the backends work, the fallback's lease is held beside theirs. Otherwise a run that has fallen back and one that has
// not would know nothing of each other. But until it is needed, a fallback that is down stops nothing.
func (c *Acquisition) open(ctx context.Context) (down *Member, _ error) {
	var stores []full.Backend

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

// openWithin gives up when ctx ends. Opening takes long if the embedded store has to be migrated.
func openWithin(ctx context.Context, m *Member) (full.Backend, error) {
	if store := m.opened(); store != nil {
		return store, nil
	}
	return holder.Call(ctx, holder.Forever, func(context.Context) (full.Backend, error) { return m.Open() })
}

func (c *Acquisition) fallbackDown(err error) {
	if c.OnFallbackDown != nil {
		c.OnFallbackDown(err)
	}
}

// others returns the stores that have a veto: all that are asked but the first, and the record store.
func (c *Acquisition) others(ctx context.Context) (all []full.Backend) {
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

// nameRun names a scheduled run after the tick of its start, however long ago that was. The first store that answers decides.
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

// Probe returns the refusal that a request would get from the stores that are asked. It changes nothing. Store must be open.
func (c *Acquisition) Probe(ctx context.Context, r backends.Request) error {
	if done := holder.Veto(ctx, c.others(ctx), r, c.Options); errors.As(done, new(*backends.DoneError)) {
		return done
	}
	return holder.Probe(ctx, c.Store, r, c.Options)
}

// blame returns the store that an error names, or else the first.
func (c *Acquisition) blame(err error) *Member {
	failure, named := errors.AsType[*backends.Error](err)
	i := slices.IndexFunc(c.asked, func(m *Member) bool { return named && m.Name() == failure.Backend })

	return c.asked[max(i, 0)]
}

// closeUnused frees the connection to the record store, which would be idle for as long as the job runs.
func (c *Acquisition) closeUnused() {
	if m := c.Set.One(Record); m != nil && m.Roles == Record {
		m.closeForNow()
	}
}

// Combined returns the backends as one, for a lease that another process has taken.
func (s *Set) Combined() (full.Backend, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}

	var stores []full.Backend
	for _, m := range s.With(Backend) {
		store, err := m.Open()
		if err != nil {
			return nil, err
		}
		stores = append(stores, store)
	}

	return holder.Combine(stores...), nil
}

// Copy writes a record to the record store, if there is one.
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
