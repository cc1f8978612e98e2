package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

const (
	defaultKey = "db"
	defaultTTL = 6 * time.Second
)

// run plays a Run as the command would, and keeps what a user could have seen of it. Times are never until they come.
type run struct {
	*process
	Run
	turn
	job   job
	guard guard

	namedByClock bool          // it has a schedule, and was given no run id
	storeDownAt  time.Duration // it said that it waits for the store

	waitingAt time.Duration // it said that it waits
	refusal   error
	refusedAt time.Duration

	outage    bool // it went on without a backend
	grant     backends.Grant
	askedAt   time.Duration // it sent the request that was granted
	grantedAt time.Duration

	furtherGrants []backends.Grant // as in LOCKRUN_HELD
	furtherParts  []*run           // see parts
	whole         *run             // nil unless this is such a part

	stopReason string
	stoppedAt  time.Duration

	outcome    backends.Outcome // that it reported
	releasedAt time.Duration    // the store confirmed the release
	copiedAt   time.Duration    // and the record store its copy
}

func (spec Run) play(w *world) {
	if spec.CatchUp > 0 && spec.Schedule != "" && spec.RunID == "" {
		startSeries(w, spec)
	} else {
		w.startRun(spec)
	}
}

func (w *world) startRun(spec Run) *run { return w.startTurn(spec, turn{}) }

func (w *world) startTurn(spec Run, t turn) *run {
	spec.Key = cmp.Or(spec.Key, defaultKey)
	spec.TTL = cmp.Or(spec.TTL, defaultTTL)
	spec.Slots = max(spec.Slots, 1)

	r := &run{process: newProcess(w, "run", spec.Host, spec.Mishap), Run: spec, turn: t,
		waitingAt: never, refusedAt: never, askedAt: never, grantedAt: never, stoppedAt: never, releasedAt: never, copiedAt: never}
	r.job = job{r: r, ran: span{never, never}, ended: make(chan struct{})}
	r.storeDownAt, r.namedByClock = never, spec.Schedule != "" && spec.RunID == "" && t.series == nil
	r.name, r.old = cmp.Or(spec.Holder, r.name), spec.Old
	r.joinProgram()
	r.onTerm = r.job.forward

	w.runs = append(w.runs, r)
	w.log(r.name, "%s", literal(spec))

	request := r.request()
	r.onDeath = func() {
		r.job.die()
		r.guard.outlive(r, request.Owner)
	}
	r.launch(func(set *storeset.Set) { r.main(set, request) })

	return r
}

func (r *run) request() backends.Request {
	req := backends.Request{
		Key:         r.Key,
		Owner:       fmt.Sprintf("%016x%016x", uint64(now()), r.random.Uint64()),
		Holder:      r.name,
		Host:        r.host,
		PID:         len(r.w.processes),
		TTL:         r.TTL,
		HoldAtLeast: r.Hold,
		LockDelay:   r.Delay,
		RunID:       r.RunID,
		Schedule:    r.Schedule,
		Slots:       r.Slots,
		Attempts:    r.Attempts,
		PauseAfter:  r.PauseAfter,
		Rerun:       r.Rerun,
		Replace:     r.Replace,
		Stoppable:   !r.Script && !r.Old,
		Loose:       r.Script,
		Minded:      r.Script,
		Enclosing:   r.enclosing(),
	}
	if r.Schedule != "" {
		req.Zone = "UTC"
	}

	return req
}

func (r *run) main(set *storeset.Set, req backends.Request) {
	c := r.claim(set, req)
	defer r.endTurn(c)

	c.Options.OnFree = func() { r.guard.willed.Store(true) }

	err := r.take(r.ctx, c)
	if err == nil && r.ctx.Err() != nil {
		err = r.ctx.Err()
		if c.Lease != nil {
			_ = c.Lease.Abandon() // or it expires
		}
	}

	r.sync(func() { r.answered(c, err) })
	if err != nil {
		return
	}

	if c.Lease != nil {
		defer c.Lease.Keep(r.listener())()
	}

	r.sync(r.job.begin)
	<-r.job.ended

	r.finish(c)
}

func (r *run) claim(set *storeset.Set, req backends.Request) *storeset.Acquisition {
	if r.Script { // acquire has no fallback
		set = storeset.New(set.With(storeset.Backend | storeset.Record)...)
	}

	c := &storeset.Acquisition{Set: set, Request: req, Anyway: r.Anyway && set.One(storeset.Fallback) == nil}
	c.Options = holder.Options{With: r.further(), Wait: r.Wait, Standby: r.Standby, CatchUp: r.CatchUp, Grace: r.Grace, OnOutage: func(error) {}}
	c.Options.OnWait = func(*backends.HeldError) {
		r.post("waits", func() { r.waitingAt = min(r.waitingAt, now()) })
	}
	c.OnStoreDown = func(error) {
		r.post("waits for the store", func() { r.storeDownAt = now() })
	}
	c.Prepare = func(context.Context) {
		r.sync(func() { r.named(c) })
	}

	return c
}

func (r *run) answered(c *storeset.Acquisition, err error) {
	r.outage = c.Outage != nil
	if r.series != nil { // it may have been refused with its name
		r.named(c)
	}

	switch {
	case err != nil:
		r.refusal, r.refusedAt = err, now()
		r.outcome = outcomeOf(err)
		r.w.log(r.name, "ends as %s", r.outcome)

	case c.Lease == nil:
		r.askedAt, r.grantedAt = now(), now()
		r.job.deadlines.Stop = never
		r.w.log(r.name, "runs without a lock")

	default:
		r.grant, r.askedAt, r.grantedAt = c.Lease.Grant, c.Lease.AskedAt, now()
		r.furtherGrants = c.Lease.Further()
		r.job.grace = c.Lease.Timing.Grace
		r.guard.willed.Store(true)
		r.w.log(r.name, "has token %d, slot %d, attempt %d of %q", r.grant.Token, r.grant.Slot, r.grant.Attempt, r.RunID)
	}
}

func outcomeOf(refusal error) backends.Outcome {
	switch {
	case backends.IsDrained(refusal):
		return drained
	case errors.As(refusal, new(*backends.HeldError)):
		return backends.Skipped
	case errors.As(refusal, new(*backends.DoneError)):
		return backends.Done
	}
	return backends.Unavailable
}

func (r *run) listener() holder.Listener {
	l := holder.Listener{
		Deadlines: func(d holder.Deadlines) {
			r.post("deadlines", func() { r.job.setDeadlines(d) })
		},
		State: func(s holder.State, _ error) {
			if s == holder.Lost {
				r.post("lost", func() { r.job.stop(backends.Lost) })
			}
		},
	}

	if !r.Script && !r.Old {
		l.Stop = func(reason string) {
			r.post("stop", func() { r.obey(reason) })
		}
	}
	return l
}

func (r *run) obey(reason string) {
	if r.job.running() {
		r.stopReason, r.stoppedAt = reason, now()
		r.w.log(r.name, "is asked to stop: %s", reason)
	}

	r.job.stop(backends.Stopped)
}

// finish releases the lease, and tells the record store.
func (r *run) finish(c *storeset.Acquisition) {
	var end backends.End
	r.sync(func() { end = r.ending() })

	released := c.Lease != nil && r.release(c, &end)
	r.sync(func() {
		r.outcome = end.Outcome
		if released {
			r.releasedAt = now()
		}
		r.w.log(r.name, "ends as %s; released: %t", r.outcome, released)
	})

	if released {
		r.shareTicks(c)
	}
	r.copy(c, end.Outcome)
}

// copy tells the record store.
func (r *run) copy(c *storeset.Acquisition, outcome backends.Outcome) {
	if err := c.Set.Copy(context.Background(), recordOf(c, outcome)); err == nil {
		r.sync(func() { r.copiedAt = min(r.copiedAt, now()) })
	}
}

func (r *run) release(c *storeset.Acquisition, end *backends.End) bool {
	if c.Lease.StopRenewing() == holder.Lost {
		end.Outcome = backends.Lost
	}

	copyEarly := sync.OnceFunc(func() { r.copy(c, end.Outcome) })
	c.Lease.OnLateReport = func(error, bool) { copyEarly() }

	var err error
	if r.Script && end.Outcome != backends.Lost {
		_, err = holder.ReleaseDetached(context.Background(), c.Store, r.Key, c.Lease.Token, *end, holder.Options{})
	} else {
		_, err = c.Lease.Release(context.Background(), *end)
	}

	if errors.Is(err, backends.ErrLost) {
		end.Outcome = backends.Lost

		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = c.Store.Record(ctx, recordOf(c, end.Outcome)) // without it the run stays crashed or unlocked
	}

	return err == nil
}

func (r *run) ending() backends.End {
	end := backends.End{Outcome: r.job.outcome, Signal: r.job.signal, Reason: r.stopReason}
	if r.started() {
		end.Tries, end.Duration = 1, r.job.ran.to-r.job.ran.from
	}
	if r.Fails {
		end.Output = "it went wrong"
	}

	return end
}

func recordOf(c *storeset.Acquisition, outcome backends.Outcome) backends.Record {
	req := c.Request
	rec := backends.Record{Key: req.Key, RunID: req.RunID, Schedule: req.Schedule, Zone: req.Zone,
		Owner: req.Owner, Holder: req.Holder, Host: req.Host, PID: req.PID, Outcome: outcome}

	if l := c.Lease; l != nil {
		rec.Token, rec.Slot, rec.Attempt, rec.StartedAt = l.Token, &l.Slot, l.Attempt, l.AcquiredAt
	}
	return rec
}

func (r *run) granted() bool  { return r.grantedAt != never }
func (r *run) started() bool  { return r.job.ran.from != never }
func (r *run) released() bool { return r.releasedAt != never }

// earliestGrant is the first moment at which a store can have granted its lease. A request without an answer may have got it.
func (r *run) earliestGrant() time.Duration {
	if r.troubled() {
		return r.life.from
	}
	return r.askedAt
}

// asking is the time from its start to its answer.
func (r *run) asking() span { return span{r.life.from, min(r.grantedAt, r.refusedAt, r.life.to)} }

// isDone asks the stores of a run whether its id is done. That costs much less than another run.
func (w *world) isDone(r *run) (done bool) {
	p := newProcess(w, "probe", r.host, Mishap{})
	p.launch(func(set *storeset.Set) {
		store, _ := set.Main().Open()
		err := holder.Probe(p.ctx, store, backends.Request{Key: r.Key, RunID: r.RunID, Slots: 1}, holder.Options{})
		p.sync(func() { done = outcomeOf(err) == backends.Done })
	})

	w.settle(time.Minute)
	return done
}
