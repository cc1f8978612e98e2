package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	product "github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

const (
	defaultKey = "db"
	defaultTTL = 6 * time.Second
)

// run plays a Run with package run, as the command does, and keeps what a user could have seen of it. Times are never until they come.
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
	exit       product.Exit
	exitCode   *int // of its job
	events     []fired
	warnedOf   string        // the holder of the interrupted attempt that it says it starts again
	releasedAt time.Duration // the store confirmed the release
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
		waitingAt: never, refusedAt: never, askedAt: never, grantedAt: never, stoppedAt: never, releasedAt: never}
	r.job = job{r: r, ran: span{never, never}, deadlines: holder.Deadlines{Stop: never}, ended: make(chan struct{})}
	r.storeDownAt, r.namedByClock = never, spec.Schedule != "" && spec.RunID == "" && t.series == nil
	r.name, r.old = cmp.Or(spec.Holder, r.name), spec.Old
	r.snapshots.fault = spec.Snapshots
	r.joinProgram()
	r.onTerm = r.job.forward

	w.runs = append(w.runs, r)
	w.log(r.name, "%s", literal(spec))

	options := r.spec()
	r.onDeath = func() {
		r.job.die()
		r.guard.outlive(r, options.Owner)
	}
	r.launch(func(set *storeset.Set) { r.main(set, options) })

	return r
}

// spec stands for the command line.
func (r *run) spec() product.Spec {
	s := product.Spec{
		Key: r.Key, With: r.further(), Slots: r.Slots,
		Owner: fmt.Sprintf("%016x%016x", uint64(now()), r.random.Uint64()), Holder: r.name, Host: r.host, PID: len(r.w.processes),
		TTL: r.TTL, Grace: r.Grace, HoldAtLeast: r.Hold, LockDelay: r.Delay,
		RunID: r.RunID, Schedule: r.Schedule, Attempts: r.Attempts, PauseAfter: r.PauseAfter, Rerun: r.Rerun, Replace: r.Replace,
		Wait: r.Wait, Standby: r.Standby, CatchUp: r.CatchUp,
		ContinueIfLost: r.Continues, Script: r.Script, AutoRenewed: r.Script, Noun: "the job",
	}

	if r.Schedule != "" {
		s.Zone = "UTC"
	}
	if r.Anyway && !r.w.hasFallback() {
		s.OnUnavailable = product.RunAnyway
	}
	if r.outer != nil {
		s.Enclosure = enclosure{r.outer}
	}
	return s
}

func (r *run) main(set *storeset.Set, spec product.Spec) {
	if r.Script { // acquire has no fallback
		set = storeset.New(set.With(storeset.Backend | storeset.Record)...)
	}

	u := &user{r: r, shutdown: product.ContextShutdown{Context: r.ctx}}
	u.run = product.New(spec, set, now, &u.shutdown)
	u.run.Listener, u.run.Observer, u.run.Series = u, u, r.series
	u.run.LiveOutput = r.liveOutput()

	if r.Script {
		u.playScript()
		return
	}

	r.endTurn(u.run, u.run.Do(u))
}

// interrupted is the outcome of a run that got TERM before its job could start.
const interrupted backends.Outcome = "interrupted"

// outcomeOf returns the outcome that a user takes from an ending.
func outcomeOf(e product.Ending) backends.Outcome {
	switch {
	case e.Exit == product.Interrupted:
		return interrupted
	case backends.IsDrained(e.Refusal):
		return drained
	}
	return e.Outcome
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

// granting is when a store can have granted its lease, if that was after the lease of another run.
func (r *run) granting(after *run) span {
	s := span{r.askedAt, r.grantedAt}
	if i := slices.IndexFunc(r.bids, func(at time.Duration) bool { return at >= after.askedAt }); i >= 0 && r.troubled() {
		s.from = min(s.from, r.bids[i])
	}
	return s
}

// asking is the time from its start to its answer.
func (r *run) asking() span { return span{r.life.from, min(r.grantedAt, r.refusedAt, r.life.to)} }

// isDone asks the stores of a run whether its id is done. That costs much less than another run.
func (w *world) isDone(r *run) (done bool) {
	p := newProcess(w, "probe", r.host, Mishap{})
	p.launch(func(set *storeset.Set) {
		store, _ := set.Main().Open()
		err := holder.Probe(p.ctx, store, backends.Request{Key: r.Key, RunID: r.RunID, Slots: 1}, holder.Options{})
		p.sync(func() { done = errors.As(err, new(*backends.DoneError)) })
	})

	w.settle(time.Minute)
	return done
}
