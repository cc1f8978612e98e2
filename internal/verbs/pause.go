package verbs

import (
	"context"
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/storeset"
	"github.com/lockrun/lockrun/internal/ui"
)

var pauseRow = &config.Verb{
	Name: "pause", Args: "KEY|--all|--prefix P", MaxArgs: 1,
	Help: "skip all runs of a key from now on. A running job continues",

	Access: config.Writes, Since: config.FirstRelease,
	Options: "wait holder all prefix for reason", FlagsOnly: "wait prefix",
	Variants: map[string]config.Variant{
		"wait": {Help: "how long to wait until running jobs have ended"},
	},
	Check: checkSelection,
}

// checkSelection keeps a script's empty $KEY from selecting all keys.
func checkSelection(in *config.Input) {
	if len(in.Keys) == 0 && !in.All && in.Prefix == "" {
		in.MissingArgument()
	}
}

// doPause keeps a key, or many, from being acquired in any of the stores.
func doPause(c *Call) error { return c.withStores(pause) }

func pause(ctx context.Context, c *Call, set *storeset.Set) error {
	p := backends.Pause{By: c.operator(), Reason: c.Cfg.Reason, For: c.Cfg.For}
	paused, err := set.Pause(ctx, storeset.Keys{Names: c.Cfg.Keys, Prefix: c.Cfg.Prefix}, p)

	until := "until it is resumed"
	if p.For > 0 {
		until = "for " + ui.Duration(p.For)
	} else if len(paused.Keys) > 1 {
		until = "until they are resumed"
	}

	switch {
	case err != nil:
		return err
	case len(paused.Keys) == 0:
		c.UI.Err("nothing to pause: %s has no %s; see lockrun status", set.Name(), selection(c))
		return No
	case !paused.Known:
		c.UI.Warn("paused %q, but %s has never seen this key; check its spelling, or use --all or --prefix for many keys",
			paused.Keys[0], set.Name())
	}
	c.UI.Notice("paused: runs of %s are skipped %s", someKeys(paused.Keys), until)

	if c.Cfg.Wait == 0 {
		return nil
	}

	running, err := set.Drain(ctx, paused.Keys, c.Cfg.Wait, func(keys []string) { c.UI.Notice("waiting for %s to end", someKeys(keys)) })
	if err == nil && len(running) > 0 {
		c.UI.Err("paused, but still running after %s: %s; wait longer, or use lockrun stop", ui.Duration(c.Cfg.Wait), someKeys(running))
		return No
	}
	return err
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
func selection(c *Call) string {
	if c.Cfg.Prefix == "" {
		return "key"
	}
	return fmt.Sprintf("key that begins with %q", c.Cfg.Prefix)
}
