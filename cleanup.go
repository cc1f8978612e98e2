package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// eachCleaner calls do for each store that has the keys' data, until one call gives another exit code than 0.
func (c *call) eachCleaner(do func(name string, store backends.Cleaner) int) int {
	stores := slices.Clone(c.cfg.Backends)
	if c.cfg.Record != nil {
		stores = append(stores, *c.cfg.Record)
	}
	if c.cfg.Fallback != nil && !slices.ContainsFunc(stores, c.cfg.Fallback.Same) {
		stores = append(stores, *c.cfg.Fallback)
	}

	var opened []backends.Backend
	for _, st := range stores {
		b, err := openStore(c.cfg, st)
		if err != nil {
			return c.failed(err)
		}
		defer b.Close()
		opened = append(opened, b)
	}

	for _, b := range opened {
		code := do(b.Name(), b.(backends.Cleaner))
		if code != codeOK {
			return code
		}
	}
	return codeOK
}

// doForget removes a key, or one of its done-marks.
func doForget(c *call) int {
	key, id, found := c.cfg.Keys[0], c.cfg.RunID, false

	code := c.eachCleaner(func(name string, store backends.Cleaner) int {
		err := c.forget(name, store)
		held, isHeld := errors.AsType[*backends.HeldError](err)

		switch {
		case isHeld:
			c.ui.Err("cannot forget it on %s: %v; try again when that run has ended", name, held)
			return codeNo
		case err == nil:
			found = true
		case !errors.Is(err, backends.ErrNotHeld):
			return c.failed(err)
		}
		return codeOK
	})

	switch {
	case code != codeOK:
		return code
	case !found && id != "":
		c.ui.Err("nothing to forget: run %q of %q is not done; lockrun history shows the run ids", id, key)
		return codeNo
	case !found:
		c.ui.Err("nothing to forget: there is no key %q; lockrun status lists the keys", key)
		return codeNo
	case id != "":
		c.ui.Notice("forgot run %q of %q: it can run again", id, key)
	default:
		c.ui.Notice("forgot %q with its history, done-marks and pause", key)
	}
	return codeOK
}

func (c *call) forget(name string, store backends.Cleaner) error {
	if c.cfg.RunID != "" {
		return store.ForgetRun(context.Background(), c.cfg.Keys[0], c.cfg.RunID)
	}

	return store.Forget(context.Background(), c.cfg.Keys[0], everySecond(func(sum backends.Pruned) {
		c.ui.Notice("%s: removed %s so far", name, quantity(sum.Documents, "document"))
	}))
}

// doPrune removes what is past its retention. With --print it lists the idle keys instead, and counts the rest.
func doPrune(c *call) int { return c.eachCleaner(c.prune) }

func (c *call) prune(name string, store backends.Cleaner) int {
	out := bufio.NewWriter(c.io.Out)
	o := backends.PruneOptions{Prefix: c.cfg.Prefix, Idle: c.cfg.Idle, DryRun: c.cfg.Print}
	o.Keep = func(key string) backends.Keep { return cmp.Or(c.cfg.JobKeep[key], c.cfg.Keep) }
	o.Progress = everySecond(func(sum backends.Pruned) { c.ui.Notice("%s: so far %s", name, pruneSummary(sum, o.DryRun)) })
	if o.DryRun {
		o.OnIdle = func(key string) { fmt.Fprintf(out, "would remove %q\n", key) }
	}

	sum, err := store.Prune(context.Background(), o)
	if err != nil {
		_ = out.Flush() // the store's error matters more
		return c.failed(err)
	}

	if sum.Skipped > 0 {
		c.ui.Warn("%s: skipped %s that this lockrun cannot read; upgrade lockrun on this host",
			name, quantity(sum.Skipped, "key"))
	}
	if o.DryRun {
		fmt.Fprintf(out, "%s: %s\n", name, pruneSummary(sum, true))
	} else {
		c.ui.Notice("%s: %s", name, pruneSummary(sum, false))
	}
	return c.printed(out.Flush(), codeOK)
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
