package main

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/caught"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// claim turns the options of run and acquire into a lease. Package holder does the asking.
type claim struct {
	call
	signals *signals
	onWait  func(place int) // may be nil

	req     backends.Request
	tick    holder.Tick      // zero without --schedule
	splayed time.Duration    // how long --splay made it wait
	asked   time.Duration    // how long the store took to grant or refuse, waiting included
	store   backends.Backend // nil until it is open
	lease   *holder.Lease    // nil if there is none
	outage  error            // why the run has the fallback's lease, or none
}

// newClaim catches signals from now on, so that none is missed while the store is asked.
func newClaim(c *call) *claim {
	return &claim{call: *c, signals: &signals{Signals: supervise.Listen()}, req: newRequest(c.cfg)}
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
		RunID:       cfg.RunID,
		Schedule:    cfg.Schedule,
		Slots:       cfg.Slots,
		Rerun:       cfg.Rerun,
		Replace:     cfg.Replace,
		Stoppable:   cfg.Verb == "run",
		Loose:       cfg.Verb == "acquire",
		Minded:      cfg.WhilePID != 0,
	}
}

func holderOptions(cfg *config.Config) holder.Options {
	o := holder.Options{Wait: cfg.Wait, Standby: cfg.Standby, Heartbeat: cfg.Heartbeat, Grace: cfg.Grace}
	if cfg.ExplicitBackendTimeout {
		o.Timeout = cfg.BackendTimeout
	}

	return o
}

// acquire takes the lease. A signal interrupts it at any moment, and then nothing is held.
func (c *claim) acquire() error {
	sig, err := c.signals.interruptible(func(ctx context.Context) error {
		c.splay(ctx)

		err := c.ask(ctx, c.open)
		if isOutage(err) && c.cfg.Fallback != nil && ctx.Err() == nil {
			return c.fallBack(ctx, err)
		}
		return err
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

// isOutage reports whether --on-unavailable applies. It never gets past another version, which may be running the job.
func isOutage(err error) bool {
	return codeOf(err) == codeUnavailable && !errors.Is(err, backends.ErrVersion)
}

// splay waits as long as --splay says.
func (c *claim) splay(ctx context.Context) {
	if c.cfg.Splay == 0 {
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

// ask opens the store, completes the request and asks for the lease.
func (c *claim) ask(ctx context.Context, open opener) (err error) {
	began := boottime.Now()
	defer func() {
		c.asked += boottime.Now() - began
		if caught.Is(err) {
			c.store = nil
		}
	}()

	c.store, err = holder.Call(ctx, holder.Forever, func(context.Context) (backends.Backend, error) { return open(c.cfg) })
	if err != nil {
		return err
	}
	c.holdFallbackToo()

	if err := c.nameRun(ctx, boottime.Now()-began); err != nil {
		return err
	}
	if err := c.askRecordStore(ctx); err != nil {
		return err
	}
	if c.cfg.AutoTTL {
		c.req.TTL = c.autoTTL(ctx)
		c.cfg = c.cfg.WithTTL(c.req.TTL)
	}

	return c.take(ctx)
}

// take asks for the lease, and waits for it.
func (c *claim) take(ctx context.Context) error {
	o := holderOptions(c.cfg)
	o.OnWait = c.waiting
	if c.cfg.OnUnavail != "run" && c.cfg.OnUnavail != "fallback" {
		o.OnOutage = func(err error) { c.progress("still waiting, but the store does not answer: %v", err) }
	}

	nested := heldByEnclosingRun(ctx, c.store, c.req, c.io.Env, c.cfg.BackendTimeout)
	if nested {
		o.Wait, o.Standby = 0, 0
		c.req.Replace = false
	}

	answer, err := holder.Acquire(ctx, c.store, c.req, o)
	c.lease = answer.Lease
	c.req.Waited = answer.Waited
	if nested && codeOf(err) == codeSkipped {
		return nestedError{err}
	}
	if err != nil {
		return err
	}

	c.ui.Info("took token %d of %q on %s (waited %s)", c.lease.Token, c.req.Key, c.store.Name(), ui.Duration(c.req.Waited))
	c.warn(c.lease.Warning)
	c.warn(zoneWarning(c.req, c.lease.LastZone))

	return nil
}

// nameRun names a scheduled run after the tick of its start, however long opening the store took. The fallback keeps the name
// that the backend gave.
func (c *claim) nameRun(ctx context.Context, opening time.Duration) (err error) {
	if c.req.Schedule == "" || c.req.RunID != "" {
		return nil
	}

	c.tick, err = holder.FindTick(ctx, c.store, c.req.Schedule, c.splayed+c.asked+opening, holderOptions(c.cfg))
	if err != nil {
		return err
	}

	c.req.RunID = c.tick.RunID()
	c.req.Zone = c.tick.Zone
	return nil
}

// askRecordStore refuses a run id that the --record store has as done, since the lease's store may have forgotten it. A record
// store that is down stops nothing.
func (c *claim) askRecordStore(ctx context.Context) error {
	if c.cfg.Record == nil || c.req.RunID == "" {
		return nil
	}

	records, err := openStore(c.cfg, *c.cfg.Record)
	if err != nil {
		return nil // copying the record will warn
	}
	defer holder.Close(records)

	err = holder.Probe(ctx, records, c.req, holderOptions(c.cfg))
	switch {
	case codeOf(err) == codeDone:
		c.writeRecord(c.store, c.req.Refused(err, time.Time{}))
		return err
	case errors.Is(err, backends.ErrVersion):
		return err
	}
	return nil
}

// autoTTL derives the TTL from the key's history. If the store is down, the request for the lease will report it.
func (c *claim) autoTTL(ctx context.Context) time.Duration {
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
func successes(ctx context.Context, store backends.Backend, key string, n int, limit time.Duration) ([]backends.Record, error) {
	return holder.Call(ctx, limit, func(ctx context.Context) ([]backends.Record, error) {
		return store.History(ctx, backends.Query{Key: key, Outcomes: []backends.Outcome{backends.Succeeded}, Limit: n})
	})
}

// holdFallbackToo adds the fallback to the stores, so that this run excludes one that falls back, and the reverse.
func (c *claim) holdFallbackToo() {
	if c.cfg.Fallback == nil || c.outage != nil {
		return
	}

	warn := func(err error) {
		c.ui.Alarm("the fallback does not answer, so a run that falls back may overlap with this one: %v", err)
	}

	fallback, err := openFallback(c.cfg)
	if err != nil {
		warn(err)
		return
	}
	c.store = holder.Combine(c.store, holder.Advisory(fallback, "beside the lease of "+c.store.Name(), warn))
}

// fallBack takes the fallback's lease, because the backend did not answer.
func (c *claim) fallBack(ctx context.Context, outage error) error {
	c.close()
	c.outage = outage

	err := c.ask(ctx, openFallback)
	switch codeOf(err) {
	case codeOK:
		c.ui.Alarm("%v; using the fallback (%s) instead, so another host may run this job at the same time, and there is no token",
			outage, c.cfg.Fallback.Shown())
	case codeUnavailable:
		err = fmt.Errorf("%w; nor did the fallback answer: %w", outage, err)
	}

	return err
}

// close closes the store. It releases nothing.
func (c *claim) close() {
	if c.store != nil && (c.lease == nil || !c.lease.Panicked()) {
		holder.Close(c.store)
	}
}
