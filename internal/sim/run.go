package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/storeset"
)

const (
	defaultKey = "db"
	defaultTTL = 6 * time.Second
)

// run plays a Run as the command would, and keeps what a user could have seen of it. Times are never until they come.
type run struct {
	*process
	Run
	job job

	waitingAt time.Duration // it said that it waits
	refusal   error
	refusedAt time.Duration

	grant     backends.Grant
	askedAt   time.Duration // it sent the request that was granted
	grantedAt time.Duration

	stopReason string
	stoppedAt  time.Duration

	outcome    backends.Outcome // that it reported
	releasedAt time.Duration    // the store confirmed the release
}

func (spec Run) play(w *world) { w.startRun(spec) }

func (w *world) startRun(spec Run) *run {
	spec.Key = cmp.Or(spec.Key, defaultKey)
	spec.TTL = cmp.Or(spec.TTL, defaultTTL)
	spec.Slots = max(spec.Slots, 1)

	r := &run{process: w.newProcess("run", spec.Host, spec.Mishap), Run: spec,
		waitingAt: never, refusedAt: never, askedAt: never, grantedAt: never, stoppedAt: never, releasedAt: never}
	r.job = job{r: r, ran: span{never, never}, ended: make(chan struct{})}
	r.onTerm = r.job.forward
	r.onDeath = r.job.die

	w.runs = append(w.runs, r)
	w.log(r.name, "%s", literal(spec))

	request := r.request()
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
		RunID:       r.RunID,
		Schedule:    r.Schedule,
		Slots:       r.Slots,
		Rerun:       r.Rerun,
		Replace:     r.Replace,
		Stoppable:   !r.Script,
		Loose:       r.Script,
		Minded:      r.Script,
	}
	if r.Schedule != "" {
		req.Zone = "UTC"
	}

	return req
}

func (r *run) main(set *storeset.Set, req backends.Request) {
	var stores []backends.Backend
	for _, m := range set.With(storeset.Backend) {
		store, _ := m.Open()
		stores = append(stores, store)
	}
	store := holder.Combine(stores...)

	held, err := r.acquire(store, &req)
	r.sync(func() { r.answered(req, held, err) })
	if err != nil {
		return
	}

	defer held.Keep(r.listener())()

	r.sync(r.job.begin)
	<-r.job.ended

	r.release(store, req, held)
}

func (r *run) acquire(store backends.Backend, req *backends.Request) (*holder.Lease, error) {
	o := holder.Options{Wait: r.Wait, Standby: r.Standby, OnOutage: func(error) {}}
	o.OnWait = func(*backends.HeldError) {
		r.post("waits", func() { r.waitingAt = min(r.waitingAt, now()) })
	}

	if req.Schedule != "" && req.RunID == "" {
		tick, err := holder.FindTick(r.ctx, store, req.Schedule, 0, o)
		if err != nil {
			return nil, err
		}

		req.RunID = tick.RunID()
		r.sync(func() { r.RunID = req.RunID })
	}

	answer, err := holder.Acquire(r.ctx, store, *req, o)
	if err == nil && r.ctx.Err() != nil {
		_ = answer.Lease.Abandon() // or it expires
		return nil, r.ctx.Err()
	}

	return answer.Lease, err
}

func (r *run) answered(req backends.Request, held *holder.Lease, err error) {
	if err != nil {
		r.refusal, r.refusedAt = err, now()
		r.outcome = outcomeOf(err)
		r.w.log(r.name, "ends as %s", r.outcome)
		return
	}

	r.grant, r.askedAt, r.grantedAt = held.Grant, held.AskedAt, now()
	r.job.grace = held.Timing.Grace
	r.w.log(r.name, "has token %d, slot %d, attempt %d of %q", r.grant.Token, r.grant.Slot, r.grant.Attempt, req.RunID)
}

func outcomeOf(refusal error) backends.Outcome {
	switch {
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

	if !r.Script {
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

func (r *run) release(store backends.Backend, req backends.Request, held *holder.Lease) {
	var end backends.End
	r.sync(func() { end = r.ending() })
	if held.StopRenewing() == holder.Lost {
		end.Outcome = backends.Lost
	}

	var err error
	if r.Script && end.Outcome != backends.Lost {
		_, err = holder.ReleaseDetached(context.Background(), store, req.Key, held.Token, end, holder.Options{})
	} else {
		_, err = held.Release(context.Background(), end)
	}

	if errors.Is(err, backends.ErrLost) {
		end.Outcome = backends.Lost
		recordLoss(store, req, held.Grant)
	}

	r.sync(func() {
		r.outcome = end.Outcome
		if err == nil {
			r.releasedAt = now()
		}
		r.w.log(r.name, "ends as %s; released: %t", r.outcome, err == nil)
	})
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

func recordLoss(store backends.Backend, req backends.Request, grant backends.Grant) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()

	_ = store.Record(ctx, backends.Record{ // without it the run stays crashed or unlocked
		Key: req.Key, RunID: req.RunID, Schedule: req.Schedule, Zone: req.Zone, Holder: req.Holder, Host: req.Host, PID: req.PID,
		Token: grant.Token, Slot: &grant.Slot, Attempt: grant.Attempt, StartedAt: grant.AcquiredAt, Outcome: backends.Lost,
	})
}

func (r *run) granted() bool  { return r.grantedAt != never }
func (r *run) started() bool  { return r.job.ran.from != never }
func (r *run) released() bool { return r.releasedAt != never }

// asking is the time from its start to its answer.
func (r *run) asking() span { return span{r.life.from, min(r.grantedAt, r.refusedAt, r.life.to)} }

// isDone asks the stores of a run whether its id is done. That costs much less than another run.
func (w *world) isDone(r *run) (done bool) {
	p := w.newProcess("probe", r.host, Mishap{})
	p.launch(func(set *storeset.Set) {
		store, _ := set.Main().Open()
		err := holder.Probe(p.ctx, store, backends.Request{Key: r.Key, RunID: r.RunID, Slots: 1}, holder.Options{})
		p.sync(func() { done = outcomeOf(err) == backends.Done })
	})

	w.settle(time.Minute)
	return done
}
