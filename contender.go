package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/ui"
)

// contender is one run or acquire on its way to a lease: what it asks for, and what it got. Package storeset does the asking.
type contender struct {
	call
	signals *signals
	series  *catchup.Series // nil without --catch-up
	hooks   holder.Options

	set     *storeset.Set
	req     backends.Request
	span    *observe.Span // nil without --trace
	tick    holder.Tick   // zero without --schedule
	splayed time.Duration // how long --splay made it wait
	asked   time.Duration // how long the store took to grant or refuse, waiting included
	store   full.Backend  // nil until it is open
	lease   *holder.Lease // nil if there is none
	refusal error         // why it has none, if the job may not start
	outage  error         // why the run lacks the lease of a backend
	broken  bool          // a store has panicked, and must not be used again

	wasFailed func() bool // see lookAtHealth; nil if no hook hears of a recovery
}

// newContender catches signals from now on, so that none is missed while the store is asked.
func newContender(c *call) *contender { return contenderWith(c, listen()) }

func contenderWith(c *call, signals *signals) *contender {
	span := observe.StartSpan(c.cfg, c.io.Env)
	req := newRequest(c.cfg)
	req.TraceID = span.TraceID()

	return &contender{call: *c, signals: signals, set: c.stores(), req: req, span: span}
}

// newRequest returns a request with a new owner.
func newRequest(cfg *config.Config) backends.Request {
	host, _ := os.Hostname() // only shown to people, so the run can do without it

	return backends.Request{
		Key:         cfg.Key,
		Owner:       backends.NewOwner(),
		Holder:      cfg.Holder,
		Host:        host,
		PID:         os.Getpid(),
		TTL:         cfg.TTL,
		HoldAtLeast: cfg.HoldAtLeast,
		LockDelay:   cfg.LockDelay,
		RunID:       cfg.RunID,
		Schedule:    cfg.Schedule,
		Zone:        cfg.BackfillZone,
		About:       cfg.About,
		Slots:       cfg.Slots,
		Attempts:    cfg.Attempts,
		PauseAfter:  cfg.PauseAfter,
		Rerun:       cfg.Rerun,
		Replace:     cfg.Replace,
		Stoppable:   cfg.Verb == "run",
		Loose:       cfg.Verb == "acquire",
		Minded:      cfg.WhilePID != 0,
	}
}

func holderOptions(cfg *config.Config) holder.Options {
	o := holder.Options{With: cfg.With, Wait: cfg.Wait, Standby: cfg.Standby, CatchUp: cfg.CatchUp, Heartbeat: cfg.Heartbeat, Grace: cfg.Grace}
	if cfg.ExplicitBackendTimeout {
		o.Timeout = cfg.BackendTimeout
	}

	return o
}

// acquire takes the lease. A signal interrupts it at any moment, and then nothing is held.
func (c *contender) acquire() error {
	sig, err := c.signals.interruptible(func(ctx context.Context) error {
		c.splay(ctx)
		return c.ask(ctx)
	})
	if sig == 0 {
		return err
	}

	if c.lease != nil {
		err = c.lease.Abandon()
		c.lease = nil
	}
	if errors.As(err, new(holder.AbandonError)) {
		c.ui.Warn("cannot release the lock, so %q may stay taken for %s: %v", c.req.Key, ui.Duration(c.req.TTL), err)
	}

	return interrupted(sig)
}

// splay waits as long as --splay says.
func (c *contender) splay(ctx context.Context) {
	splayedBefore := c.series != nil && c.series.Begun() // an earlier run of this catch-up
	if c.cfg.Splay == 0 || splayedBefore {
		return
	}

	delay := splayOf(c.req.Key, c.req.Host, c.cfg.Splay)
	c.ui.Notice("waiting %s before the start (--splay)", ui.Duration(delay))

	began := boottime.Now()
	backends.Sleep(ctx, delay)
	c.splayed = boottime.Now() - began
}

// splayOf returns a part of d that differs from host to host, but not from run to run.
func splayOf(key, host string, d time.Duration) time.Duration {
	sum := sha256.Sum256([]byte(key + "\x00" + host))
	return time.Duration(binary.BigEndian.Uint64(sum[:]) % uint64(d))
}

// ask asks the job's stores for the lease, and waits for it. Without an error and a lease, the job runs without a lock.
func (c *contender) ask(ctx context.Context) error {
	asking := &storeset.Acquisition{Set: c.set, Request: c.req, Anyway: c.cfg.OnUnavail == "run", Delay: c.splayed}
	asking.OnFallbackDown = func(err error) {
		c.ui.Alarm("the fallback does not answer, so a run that falls back may overlap with this one: %v", err)
	}
	if c.cfg.OnUnavail == "fail" {
		asking.OnStoreDown = func(err error) { c.progress("%s; waiting for it (key %q)", storeFailure(err), c.req.Key) }
	}
	asking.Options = c.waitOptions()

	nested := false
	asking.PrepareAsks = c.cfg.AutoTTL || c.sharesKeyWithEnclosingRun() || len(c.enclosingKeys()) > 0
	asking.Prepare = func(ctx context.Context) { nested = c.prepareRequest(ctx, asking) }

	began := boottime.Now()
	err := c.take(ctx, asking)
	c.asked = boottime.Now() - began

	c.req, c.tick, c.store, c.lease, c.outage = asking.Request, asking.Tick, asking.Store, asking.Lease, asking.Outage
	c.refusal = err

	switch {
	case panics.Is(err):
		c.store, c.broken = nil, true
	case nested && codeOf(err) == codeSkipped:
		return nestedError{err}
	case err == nil && c.lease != nil:
		c.ui.Info("took token %d of %q on %s (waited %s)", c.lease.Token, c.req.Key, c.store.Name(), ui.Duration(c.req.Waited))
		c.announceTick()
		c.warn(c.lease.Warning)
		c.warn(zoneWarning(c.req, c.lease.LastZone))
	}

	return err
}

func (c *contender) waitOptions() holder.Options {
	o := holderOptions(c.cfg)
	o.OnFront, o.OnFree, o.OnCrash = c.hooks.OnFront, c.hooks.OnFree, c.hooks.OnCrash
	if c.watched() { // the message costs a look at the whole queue each minute
		o.OnWait = c.waiting
	}
	o.OnOutage = func(err error) { c.progress("%s; still waiting", storeFailure(err)) }

	return o
}

// prepareRequest adds to the request what depends on the store. It reports whether a run around this one has the key.
func (c *contender) prepareRequest(ctx context.Context, asking *storeset.Acquisition) (nested bool) {
	c.store = asking.Store

	if c.cfg.AutoTTL {
		asking.Request.TTL = c.autoTTL(ctx)
		c.cfg = c.cfg.WithTTL(asking.Request.TTL)
		asking.Options.Heartbeat, asking.Options.Grace = c.cfg.Heartbeat, c.cfg.Grace
	}

	asking.Request.Enclosing = c.findEnclosingRuns(ctx)

	nested = slices.ContainsFunc(c.keys(), func(key holder.Key) bool { return c.heldByEnclosingRun(ctx, key) })
	if nested {
		asking.Options.Wait, asking.Options.Standby = 0, 0
		asking.Request.Replace = false
	}

	return nested
}

// autoTTL derives the TTL from the key's history. If the store is down, the request for the lease will report it.
func (c *contender) autoTTL(ctx context.Context) time.Duration {
	runs, err := successes(ctx, c.store, c.req.Key, config.AutoTTLRuns, c.cfg.BackendTimeout)

	ttl := config.TTLFor(runs)
	if err != nil {
		c.ui.Warn("cannot read the history, so --ttl auto is %s: %v", ui.Duration(ttl), err)
	} else {
		c.ui.Info("--ttl auto is %s, from %d successful runs", ui.Duration(ttl), len(runs))
	}

	return ttl
}

// successes returns the last n successful runs of a key.
func successes(ctx context.Context, store full.Backend, key string, n int, limit time.Duration) ([]backends.Record, error) {
	return holder.Call(ctx, limit, func(ctx context.Context) ([]backends.Record, error) {
		return store.History(ctx, backends.Query{Key: key, Outcomes: []backends.Outcome{backends.Succeeded}, Limit: n})
	})
}

// keys returns the run's own key, and then its further ones.
func (c *contender) keys() []holder.Key {
	return append([]holder.Key{{Name: c.req.Key, Slots: c.req.Slots}}, c.cfg.With...)
}

// close closes the stores. It releases nothing.
func (c *contender) close() {
	if !c.broken && (c.lease == nil || !c.lease.Panicked()) {
		_ = c.set.Close() // all that matters has been answered
	}
}
