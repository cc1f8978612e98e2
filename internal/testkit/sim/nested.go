package sim

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
)

// A job may start a nested run. A pause or a drain that also covers that job does not refuse the nested run, and any other does.

// stepKey begins with the prefix that pauses are drawn with. So does one of the keys of the other runs.
const stepKey = "db-step"

// startStep starts the nested run of a job that still runs.
func (r *run) startStep() {
	if !r.job.running() {
		return
	}

	r.w.reach("a job starts a nested run")
	r.w.startTurn(Run{At: now(), Host: r.Host, Key: r.Step, Holder: r.Holder}, turn{outer: r})
}

// enclosure stands for what lockrun finds when it looks up the run around a nested one. That never has the nested run's key.
type enclosure struct{ outer *run }

func (e enclosure) Runs(context.Context, core.Backend) *backends.EnclosingRun {
	return &backends.EnclosingRun{Key: e.outer.Key, Holder: e.outer.name}
}

func (enclosure) Blocks(context.Context, core.Backend, holder.Key) bool { return false }

// spares reports whether a pause must let a run start, because it covers the job around that run.
func (c *command) spares(r *run) bool { return r.outer != nil && c.covers(r.outer.Key) }

// nest gives a job a nested run, and pauses many keys while the job runs.
func (d *drawing) nest(r *Run) {
	r.Step, r.Job = stepKey, max(r.Job, 2*time.Second)

	if r.Holder == "" { // or else it is drained
		d.add(Command{At: r.At + d.upTo(r.Job/2), Verb: Pause, All: true, Prefix: pick(d.Rand, "", "d"), For: d.upTo(10 * time.Second)})
	}
}
