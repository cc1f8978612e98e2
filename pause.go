package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storeset"
	"github.com/lockrun/lockrun/internal/ui"
)

// doPause keeps a key, or many, from being acquired in any of the stores.
func doPause(c *call) int { return c.withStores(c.pause) }

func (c *call) pause(ctx context.Context, set *storeset.Set) (int, error) {
	p := backends.Pause{By: c.operator(), Reason: c.cfg.Reason, For: c.cfg.For}
	paused, err := set.Pause(ctx, storeset.Keys{Names: c.cfg.Keys, Prefix: c.cfg.Prefix}, p)

	until := "until it is resumed"
	if p.For > 0 {
		until = "for " + ui.Duration(p.For)
	} else if len(paused.Keys) > 1 {
		until = "until they are resumed"
	}

	switch {
	case err != nil:
		return 0, err
	case len(paused.Keys) == 0:
		c.ui.Err("nothing to pause: %s has no %s; see lockrun status", set.Name(), c.selection())
		return codeNo, nil
	case !paused.Known:
		c.ui.Warn("paused %q, but %s has never seen this key; check its spelling, or use --all or --prefix for many keys",
			paused.Keys[0], set.Name())
	}
	c.ui.Notice("paused: runs of %s are skipped %s", someKeys(paused.Keys), until)

	if c.cfg.Wait == 0 {
		return codeOK, nil
	}

	running, err := set.Drain(ctx, paused.Keys, c.cfg.Wait, func(keys []string) { c.ui.Notice("waiting for %s to end", someKeys(keys)) })
	if err == nil && len(running) > 0 {
		c.ui.Err("paused, but still running after %s: %s; wait longer, or use lockrun stop", ui.Duration(c.cfg.Wait), someKeys(running))
		return codeNo, nil
	}
	return codeOK, err
}

// doResume ends the pause of a key, or the pauses that were set for many keys at once.
func doResume(c *call) int { return c.withStores(c.resume) }

func (c *call) resume(ctx context.Context, set *storeset.Set) (int, error) {
	resumed, err := set.Resume(ctx, storeset.Keys{Names: c.cfg.Keys, Prefix: c.cfg.Prefix})

	switch {
	case err != nil:
		return 0, err
	case len(resumed.Keys) == 0 && len(c.cfg.Keys) == 0:
		c.ui.Err("nothing to resume: no %s was paused with --all or --prefix; resume others by name", c.selection())
		return codeNo, nil
	case len(resumed.Keys) == 0:
		c.ui.Err("nothing to resume: %q is not paused", c.cfg.Keys[0])
		return codeNo, nil
	}

	c.ui.Notice("resumed: %s can run again", someKeys(resumed.Keys))
	if len(resumed.Left) > 0 {
		c.ui.Notice("still paused by name: %s", someKeys(resumed.Left))
	}
	return codeOK, nil
}

// someKeys names the first few keys, and counts the others.
func someKeys(keys []string) string {
	const most = 3

	var names []string
	for _, key := range keys[:min(len(keys), most)] {
		names = append(names, fmt.Sprintf("%q", key))
	}

	text := strings.Join(names, ", ")
	if len(keys) > most {
		text += fmt.Sprintf(" and %d more", len(keys)-most)
	}

	return text
}

// selection describes what --all or --prefix asks for.
func (c *call) selection() string {
	if c.cfg.Prefix == "" {
		return "key"
	}
	return fmt.Sprintf("key that begins with %q", c.cfg.Prefix)
}
