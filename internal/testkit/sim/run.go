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
	"github.com/lockrun/lockrun/internal/core"
)

const (
	defaultKey = "db"
	defaultTTL = 6 * time.Second
)

// run executes a Run with package run, as the lockrun command does, and records what a user could
// have observed. Each time field holds the constant never until its event occurs.
type run struct {
	*process
	Run
	turn
	job   job
	guard guard

	repeater *process // repeats an unanswered release; nil if there is none

	namedByClock bool          // the run has a schedule and no explicit run id
	storeDownAt  time.Duration // when it reported that it was waiting for the store

	waitingAt time.Duration // when it first reported that it was waiting for the lease
	refusal   error
	refusedAt time.Duration

	outage    bool // it continued without a backend store
	grant     backends.Grant
	askedAt   time.Duration // when it sent the request that was granted
	grantedAt time.Duration

	additionalGrants []backends.Grant // as in LOCKRUN_HELD
	additionalParts  []*run           // see parts
	whole            *run             // the run that this is a part of, or nil

	stopReason string
	stoppedAt  time.Duration
	loss       error // what the job was told about the loss of its lease
	lossAt     time.Duration

	outcome    backends.Outcome // as reported by the run
	exit       product.Exit
	exitCode   *int // the job's exit code
	events     []fired
	duplicate  bool          // the reason that its hooks received mentions a duplicate
	warnedOf   string        // the holder of the interrupted attempt that the run warned about
	releasedAt time.Duration // when the store confirmed the release

	pauseWarnings, pauseAlerts int // how often it told the user, and the problem hook, of an automatic pause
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
	r.name, r.far = cmp.Or(spec.Holder, r.name), spec.Far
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

// spec returns the options that the command line would produce.
func (r *run) spec() product.Spec {
	s := product.Spec{
		Key: r.Key, About: r.About, With: r.additionalKeys(), Slots: r.Slots,
		Owner: fmt.Sprintf("%016x%016x", uint64(now()), r.random.Uint64()), Holder: r.name, Host: r.host, PID: len(r.w.processes),
		TTL: r.TTL, Grace: r.Grace, HoldAtLeast: r.Hold, LockDelay: r.Delay,
		RunID: r.RunID, Schedule: r.Schedule, Attempts: r.Attempts, PauseAfter: r.PauseAfter, Rerun: r.Rerun, Replace: r.Replace,
		Wait: r.Wait, Standby: r.Standby, CatchUp: r.CatchUp, Splay: r.Splay,
		ContinueIfLost: r.Continues, TrustExitCode: r.Trusts, Script: r.Script, AutoRenewed: r.Script, Noun: "the job",
	}

	if r.Schedule != "" {
		s.Zone, _ = zoneOf(r.Schedule)
		s.Zone = cmp.Or(r.Zone, s.Zone)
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
	if r.Script { // lockrun acquire has no fallback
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

	e := u.run.Do(u)
	r.startRepeater(u.run)
	r.endTurn(u.run, e)
}

// interrupted is the outcome of a run that received SIGTERM before its job could start.
const interrupted backends.Outcome = "interrupted"

// outcomeOf returns the outcome of e as a user would see it.
func outcomeOf(e product.Ending) backends.Outcome {
	switch {
	case e.Exit == product.Interrupted:
		return interrupted
	case core.IsDrained(e.Refusal):
		return drained
	}
	return e.Outcome
}

func (r *run) granted() bool  { return r.grantedAt != never }
func (r *run) started() bool  { return r.job.ran.from != never }
func (r *run) released() bool { return r.releasedAt != never }

// earliestGrant returns the earliest time at which a store can have granted r's lease. After a
// fault, an earlier request may have succeeded without a response.
func (r *run) earliestGrant() time.Duration {
	if r.faulted() {
		return r.life.from
	}
	return r.askedAt
}

// granting returns the period in which a store can have granted r's lease, given that the grant
// followed the lease of after.
func (r *run) granting(after *run) span {
	s := span{r.askedAt, r.grantedAt}
	if i := slices.IndexFunc(r.acquireTimes, func(at time.Duration) bool { return at >= after.askedAt }); i >= 0 && r.faulted() {
		s.from = min(s.from, r.acquireTimes[i])
	}
	return s
}

// acquiring returns the period from r's start until its grant, refusal or death.
func (r *run) acquiring() span { return span{r.life.from, min(r.grantedAt, r.refusedAt, r.life.to)} }

// isDone probes whether r's run id is done, which is much cheaper than simulating another run.
func (w *world) isDone(r *run) bool { return w.isDoneIn(0, r) }

// isDoneIn is like isDone, for the plan's store at index.
func (w *world) isDoneIn(index int, r *run) (done bool) {
	p := newProcess(w, "probe", r.host, Mishap{})
	p.launch(func(set *storeset.Set) {
		store, _ := set.Members[index].Open()
		err := holder.Probe(p.ctx, store, backends.Request{Key: r.Key, RunID: r.RunID, Slots: 1}, holder.Options{})
		p.sync(func() { done = errors.As(err, new(*backends.DoneError)) })
	})

	w.settle(time.Minute)
	return done
}
