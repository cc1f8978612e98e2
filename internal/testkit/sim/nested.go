package sim

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
)

// A job may start a nested run. A pause or drain that covers the nested run blocks it, unless it
// also covers the enclosing job.

// stepKey is the key of nested runs. Like defaultKey, it has the prefix that generated pauses use.
const stepKey = "db-step"

// startStep starts r's nested run if r's job is still running.
func (r *run) startStep() {
	if !r.job.running() {
		return
	}

	r.w.reach("a job starts a nested run")
	r.w.startTurn(Run{At: now(), Host: r.Host, Key: r.Step, Holder: r.Holder}, turn{outer: r})
}

// enclosure simulates lockrun's lookup of the run that encloses a nested run. The enclosing run
// never holds the nested run's key.
type enclosure struct{ outer *run }

func (e enclosure) Runs(context.Context, core.Backend) *backends.EnclosingRun {
	return &backends.EnclosingRun{Key: e.outer.Key, Holder: e.outer.name}
}

func (enclosure) Blocks(context.Context, core.Backend, holder.Key) bool { return false }

// spares reports whether the pause c must let r start, because c also covers r's enclosing job.
func (c *command) spares(r *run) bool { return r.outer != nil && c.covers(r.outer.Key) }

// nest gives r's job a nested run, and adds a bulk pause while the job runs.
func (g *generator) nest(r *Run) {
	r.Step, r.Job = stepKey, max(r.Job, 2*time.Second)

	if r.Holder == "" { // otherwise r is already drained
		g.add(Command{At: r.At + g.upTo(r.Job/2), Verb: Pause, All: true, Prefix: pick(g.Rand, "", "d"), For: g.upTo(10 * time.Second)})
	}
}
