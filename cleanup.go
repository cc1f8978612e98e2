package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storeset"
)

// doForget removes a key, or one of its done-marks.
func doForget(c *call) int { return c.withStores(c.forget) }

func (c *call) forget(ctx context.Context, set *storeset.Set) (int, error) {
	key, id := c.cfg.Keys[0], c.cfg.RunID

	var store string
	progress := everySecond(func(sum backends.Pruned) {
		c.ui.Notice("%s: removed %s so far", store, quantity(sum.Documents, "document"))
	})
	err := set.Forget(ctx, storeset.ForgetRequest{Key: key, RunID: id, Progress: func(name string, sum backends.Pruned) {
		store = name
		progress(sum)
	}})

	switch found := !errors.Is(err, backends.ErrNotHeld); {
	case errors.As(err, new(*storeset.InUse)):
		c.ui.Err("%v; try again when that run has ended", err)
		return codeNo, nil
	case found && err != nil:
		return 0, err
	case !found && id != "":
		c.ui.Err("nothing to forget: run %q of %q is not done; lockrun history shows the run ids", id, key)
		return codeNo, nil
	case !found:
		c.ui.Err("nothing to forget: there is no key %q; lockrun status lists the keys", key)
		return codeNo, nil
	case id != "":
		c.ui.Notice("forgot run %q of %q: it can run again", id, key)
	default:
		c.ui.Notice("forgot %q with its history, done-marks and pause", key)
	}
	return codeOK, nil
}

// doPrune removes what is past its retention. With --print it lists the idle keys instead, and counts the rest.
func doPrune(c *call) int { return c.withStores(c.prune) }

func (c *call) prune(ctx context.Context, set *storeset.Set) (int, error) {
	var name string // of the store that is being pruned
	out := bufio.NewWriter(c.io.Out)
	o := backends.PruneOptions{Prefix: c.cfg.Prefix, Idle: c.cfg.Idle, DryRun: c.cfg.Print}
	o.Keep = func(key string) backends.Keep { return cmp.Or(c.cfg.JobKeep[key], c.cfg.Keep) }
	o.Progress = everySecond(func(sum backends.Pruned) { c.ui.Notice("%s: so far %s", name, pruneSummary(sum, o.DryRun)) })
	if o.DryRun {
		o.OnIdle = func(key string) { fmt.Fprintf(out, "would remove %q\n", key) }
	}

	err := set.Prune(ctx, storeset.PruneRequest{
		PruneOptions: o,
		Begin:        func(store string) { name = store },
		End:          func(store string, sum backends.Pruned) { c.tellPruned(out, store, sum) },
	})

	return c.printed(out.Flush(), codeOK), err
}

func (c *call) tellPruned(out io.Writer, name string, sum backends.Pruned) {
	if sum.Skipped > 0 {
		c.ui.Warn("%s: skipped %s that this lockrun cannot read; upgrade lockrun on this host",
			name, quantity(sum.Skipped, "key"))
	}
	if c.cfg.Print {
		fmt.Fprintf(out, "%s: %s\n", name, pruneSummary(sum, true))
	} else {
		c.ui.Notice("%s: %s", name, pruneSummary(sum, false))
	}
}

func pruneSummary(sum backends.Pruned, dry bool) string {
	format := "removed %d of %s, and cleaned up %s"
	if dry {
		format = "would remove %d of %s, and clean up %s"
	}
	return fmt.Sprintf(format, sum.Idle, quantity(sum.Keys, "key"), quantity(sum.Documents, "other document"))
}

func quantity(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// everySecond passes on at most one report a second, and none in the first.
func everySecond(report func(backends.Pruned)) func(backends.Pruned) {
	last := time.Now()

	return func(sum backends.Pruned) {
		if time.Since(last) >= time.Second {
			last = time.Now()
			report(sum)
		}
	}
}
