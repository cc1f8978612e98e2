// Package observe reports a run to external systems through hooks, pings, metrics, traces and the
// result file. None of them can delay the job or change the exit code.
package observe

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/sys/panics"
	"github.com/lockrun/lockrun/internal/ui"
)

// Observers runs the hooks, pings and exports of one run. They run in the background, each limited
// by --hook-timeout, so they cannot delay a kill, a renewal or the release. Only Wait blocks.
type Observers struct {
	cfg *config.Config
	ui  *ui.Printer
	env func(more ...string) []string // returns the job's environment plus more

	crashEnv []string // built in advance, because a crash can be detected while the run modifies env's inputs

	ctx       context.Context
	stop      context.CancelCauseFunc
	startedAt time.Time // when the command started, by this host's clock

	startPing     <-chan struct{} // closed when the ping has finished; nil if none was sent
	stopStartPing context.CancelFunc
	endPing       <-chan struct{} // like startPing
	measured      <-chan struct{} // closed when Measured has finished; nil without metrics
	traced        <-chan struct{} // closed when the span's export has finished; nil without a span

	mu    sync.Mutex
	hooks map[string][]<-chan struct{} // by event; each is closed when its hook has finished
}

// New returns the observers configured in cfg, which may be none.
func New(cfg *config.Config, u *ui.Printer, env func(more ...string) []string) *Observers {
	ctx, stop := context.WithCancelCause(context.Background())
	o := &Observers{cfg: cfg, ui: u, env: env, ctx: ctx, stop: stop, hooks: map[string][]<-chan struct{}{}}

	if o.Wants(run.EventProblem) {
		o.crashEnv = o.hookEnv(config.EventProblem, backends.Record{})
	}
	return o
}

// start calls do in the background, and turns its failure into a warning.
func (o *Observers) start(ctx context.Context, what string, do func(context.Context) error) <-chan struct{} {
	return inBackground(func() {
		ctx, cancel := context.WithTimeout(ctx, o.cfg.HookTimeout)
		defer cancel()
		warn := func(err error) { o.ui.Warn("%s: %v", what, err) }
		defer panics.Catch(warn)
		if err := do(ctx); err != nil {
			warn(err)
		}
	})
}

// Wants reports whether an event has a hook.
func (o *Observers) Wants(event run.Event) bool { return len(o.cfg.Hooks[string(event)]) > 0 }

// Event starts the hooks of a single event, and the start ping for run.EventStarted. Unlike Ended,
// it sends no completion ping.
func (o *Observers) Event(event run.Event, rec backends.Record) {
	var earlier []<-chan struct{}
	if event == run.EventRecovered {
		earlier = o.startedHooks()
	}

	o.startHooks(string(event), rec, earlier)
	if event == run.EventStarted {
		o.pingStart(rec)
	}
}

// startHooks starts the hooks of an event, at most once per run. Each hook first waits for the
// earlier hooks, for at most half of --hook-timeout.
func (o *Observers) startHooks(event string, rec backends.Record, earlier []<-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hooks[event] != nil {
		return
	}
	if len(o.cfg.Hooks[event]) > 0 {
		o.hooks[event] = o.runHooks(event, o.hookEnv(event, rec), rec, earlier)
	}
}

func (o *Observers) hookEnv(event string, rec backends.Record) []string {
	return o.env("LOCKRUN_EVENT="+event, "LOCKRUN_OUTCOME="+string(rec.Outcome), "LOCKRUN_REASON="+ui.OneLine(rec.Reason))
}

func (o *Observers) runHooks(event string, env []string, rec backends.Record, earlier []<-chan struct{}) (done []<-chan struct{}) {
	for _, command := range o.cfg.Hooks[event] {
		done = append(done, o.start(o.ctx, "the hook for "+event, func(ctx context.Context) error {
			half := time.Now().Add(o.cfg.HookTimeout / 2)
			for _, other := range earlier {
				closedWithin(other, time.Until(half))
			}
			return runHook(ctx, command, env, recordJSON(rec), o.ui.File)
		}))
	}

	return done
}

// Crash starts the problem hooks for another run's crash, or for a pause that crashes caused.
func (o *Observers) Crash(crash backends.Record) {
	o.mu.Lock()
	defer o.mu.Unlock()

	name := fmt.Sprint("the crash of ", crash.Token) // distinct from this run's own problem event
	if o.hooks[name] == nil && o.Wants(run.EventProblem) {
		env := append(slices.Clip(o.crashEnv), "LOCKRUN_OUTCOME="+string(crash.Outcome), "LOCKRUN_REASON="+ui.OneLine(crash.Reason)) // the last value wins
		o.hooks[name] = o.runHooks(config.EventProblem, env, crash, nil)
	}
}

func (o *Observers) startedHooks() []<-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(o.hooks))...)
}

func recordJSON(rec backends.Record) []byte {
	text, _ := json.Marshal(rec) // encoding a Record cannot fail
	return text
}

func (o *Observers) pingStart(rec backends.Record) {
	o.startedAt = time.Now()
	if o.cfg.Ping == "" {
		return
	}
	ctx, cancel := context.WithCancel(o.ctx)
	o.stopStartPing = cancel
	o.startPing = o.start(ctx, "start ping", func(ctx context.Context) error {
		return ping(ctx, pingURL(o.cfg, rec), "/start", recordJSON(rec))
	})
}

// pingEnd sends the completion ping in the background, with path appended to its URL.
func (o *Observers) pingEnd(rec backends.Record, path string) {
	if o.cfg.Ping == "" {
		return
	}

	o.endPing = o.start(o.ctx, "completion ping", func(ctx context.Context) error {
		// If the start ping arrived after this one, the job would appear to be still running.
		if o.startPing != nil && !closedWithin(o.startPing, o.cfg.HookTimeout/2) {
			o.stopStartPing()
			<-o.startPing
		}
		return ping(ctx, pingURL(o.cfg, rec), path, recordJSON(rec))
	})
}

// Ended starts the completion ping and the hooks for the events of a run's outcome. code is the
// exit code before --exit-code remaps it. If events is empty, the outcome has already been
// reported.
func (o *Observers) Ended(e run.Ending, code int, rec backends.Record, events []run.Event) {
	newOutcome := len(events) > 0 && events[0] != run.EventProblem // a late report can add only a duplicate

	// Leave the ping to the run that executes the tick, because a ping from every host would exceed
	// the service's rate limit.
	if !e.Taken() && newOutcome {
		o.pingEnd(rec, pingPath(e, code))
	}

	earlier := o.startedHooks() // these hooks may depend on what the started hook created
	for _, event := range events {
		o.startHooks(string(event), rec, earlier)
	}
}

// pingPath translates an ending to the Healthchecks protocol.
func pingPath(e run.Ending, code int) string {
	switch {
	case e.Outcome == backends.Succeeded:
		return ""
	case e.Outcome == backends.Skipped, e.Exit == run.Skipped:
		return "/log"
	case e.Outcome == backends.Lost, e.Outcome == backends.Unavailable:
		return "/fail"
	}
	return "/" + strconv.Itoa(code)
}

// Wait waits for all observers to finish. After a termination signal, it cancels those that are
// still running one second later.
func (o *Observers) Wait(signals *supervise.Signals) {
	pending := o.startedHooks()
	for _, done := range []<-chan struct{}{o.measured, o.endPing, o.traced} {
		if done != nil {
			pending = append(pending, done)
		}
	}
	for _, done := range pending {
		for signals.Await(done, nil) != 0 {
			time.AfterFunc(time.Second, func() { o.stop(errSignalled) })
		}
	}
}
