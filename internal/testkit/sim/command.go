package sim

import (
	"cmp"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
)

// stopWait is the --wait of lockrun stop.
const stopWait = 10 * time.Second

// command executes a Command and records its result.
type command struct {
	*process
	Command

	answered bool
	err      error
	resumed  bool          // there was a pause to end
	keys     []string      // the keys that pause listed or prune removed
	broken   []string      // the holders whose leases unlock ended
	brokenAt time.Duration // when unlock reported them, before its wait
	stopped  []storeset.Stopped
	records  []backends.Record
	entry    *core.Entry // what Status has read

	foundDone bool // lockrun done had nothing to mark
}

func (spec Command) play(w *world) { w.startCommand(spec) }

func (w *world) startCommand(spec Command) *command {
	if !spec.All {
		spec.Key = cmp.Or(spec.Key, defaultKey)
	}

	c := &command{process: newProcess(w, "op", spec.Host, spec.Mishap), Command: spec, brokenAt: never}
	w.commands = append(w.commands, c)
	w.log(c.name, "%s", literal(spec))

	c.launch(func(set *storeset.Set) {
		var told command
		told.err = c.carryOut(set, &told)

		c.sync(func() {
			c.answered, c.err, c.keys, c.stopped, c.records = true, told.err, told.keys, told.stopped, told.records
			c.resumed, c.foundDone, c.entry = told.resumed, told.foundDone, told.entry
			w.log(c.name, "ends; done: %t, refused: %t", c.succeeded(), c.refused())
		})
	})

	return c
}

func (c *command) carryOut(set *storeset.Set, told *command) (err error) {
	keys := storeset.Keys{Prefix: c.Prefix}
	if !c.All {
		keys = storeset.Keys{Names: []string{c.Key}}
	}

	switch c.Verb {
	case Pause:
		var paused storeset.Paused
		paused, err = set.Pause(c.ctx, keys, backends.Pause{By: c.name, For: c.For, Bulk: c.All})
		told.keys = paused.Keys
	case Resume:
		var resumed storeset.Resumed
		resumed, err = set.Resume(c.ctx, keys)
		told.resumed = resumed.Ended
	case Stop:
		told.stopped, err = set.Stop(c.ctx, storeset.StopRequest{Key: c.Key, Reason: "by " + c.name, Wait: stopWait})
	case Unlock:
		_, err = set.Unlock(c.ctx, storeset.UnlockRequest{Key: c.Key, Reason: "by " + c.name, Broken: c.noteBroken})
	case Forget:
		err = set.Forget(c.ctx, storeset.ForgetRequest{Key: c.Key, RunID: c.RunID})
	case Done:
		var marked storeset.Marked
		marked, err = set.MarkDone(c.ctx, storeset.DoneRequest{Key: c.Key, RunID: c.RunID, By: c.name})
		told.foundDone = marked.Already != nil
	case Apply:
		err = c.apply(set)
	case Prune:
		removed := func(key string) { told.keys = append(told.keys, key) }
		err = set.Prune(c.ctx, storeset.PruneRequest{PruneOptions: core.PruneOptions{Idle: c.For, OnIdle: removed}})
	case Status:
		for entry, failure := range (storeset.Report{Set: set}).Survey(c.ctx, core.Selection{Keys: keys.Names}) {
			told.entry, err = entry, failure
		}
	case History, Table:
		told.records, err = c.history(set)
	}
	return err
}

func (c *command) noteBroken(leases []core.Unlocked) {
	c.sync(func() {
		c.brokenAt = now()
		for _, lease := range leases {
			c.broken = append(c.broken, lease.Holder)
		}
	})
}

func (c *command) history(set *storeset.Set) (all []backends.Record, _ error) {
	report := storeset.Report{Set: storeset.New(set.Main())}
	q := backends.Query{Key: c.Key, Notes: c.Verb == Table}

	for rec, err := range report.Records(c.ctx, q, core.Selection{Outputs: true}) {
		if err != nil {
			return nil, err
		}
		all = append(all, rec)
	}

	return all, nil
}

func (c *command) succeeded() bool { return c.answered && c.err == nil }

// refused reports whether the command returned a definite refusal, and therefore changed nothing.
func (c *command) refused() bool {
	return c.answered && (backends.IsRefusal(c.err) || errors.As(c.err, new(*storeset.InUse)))
}

// effect returns the period in which the command may have changed a store.
func (c *command) effect() span {
	switch {
	case c.faulted():
		return c.life.longer(longestDelay)
	case c.refused():
		return span{never, never}
	}
	return c.life
}
