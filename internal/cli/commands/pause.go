package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

var pauseRow = &config.Command{
	Name: "pause", Args: "KEY|--all|--prefix P|--host NAME", MaxArgs: 1,
	Help: "skip future runs of a key; a running job continues",
	Long: "With --host, pause drains one host instead: that host stops starting jobs, while the other hosts continue to run them.",

	Access: config.Writes, Since: config.FirstRelease,
	Options: "wait holder all prefix host for reason", FlagsOnly: "wait prefix",
	Variants: map[string]config.Variant{
		"wait":   {Help: "how long to wait for running jobs to finish"},
		"holder": {Help: signatureHelp},
		"host":   {Help: "stop this host from starting jobs (see `lockrun hosts`)"},
	},
	Check: checkPause,
}

const signatureHelp = "operator name to record in the history. It does not select a host"

func checkPause(in *config.Input) {
	checkSelection(in)

	if in.Flagged("holder") && len(in.Keys) == 0 && in.Host == "" {
		in.Caution("this pauses the jobs on every host, because --holder only records who set the pause; to drain one host: %s",
			terminal.AdviserFor(in.Config).Command("pause", "--host", in.Holder))
	}
}

// checkSelection keeps a script's empty $KEY from selecting all keys.
func checkSelection(in *config.Input) {
	if !checkHostAlone(in) && len(in.Keys) == 0 && !in.All && in.Prefix == "" {
		in.MissingArgument()
	}
}

// doPause keeps a key, or many, from being acquired in any of the stores.
func doPause(c *invocation.Invocation) error {
	if c.Cfg.Host != "" {
		return withStores(c, pauseHost)
	}
	return withStores(c, pause)
}

func pause(ctx context.Context, c *invocation.Invocation, set *storeset.Set) error {
	p := backends.Pause{By: c.Operator(), Reason: c.Cfg.Reason, For: c.Cfg.For}
	keys := storeset.Keys{Names: c.Cfg.Keys, Prefix: c.Cfg.Prefix}

	warnIfShortened := watchPause(ctx, c, set)
	paused, err := set.Pause(ctx, keys, p)
	if err != nil {
		return err
	}
	recordAct(ctx, c, set, backends.WasPaused)
	warnIfShortened()

	if len(keys.Names) > 0 {
		reportPausedKey(c, set, paused)
	} else {
		reportPausedKeys(c, set, paused)
	}

	if c.Cfg.Wait == 0 {
		return nil
	}

	running, err := set.Await(ctx, keys, c.Cfg.Wait, waitNotice(c))
	return stillRunning(c, running, err)
}

func waitNotice(c *invocation.Invocation) func(keys []string) {
	return func(keys []string) { c.UI.Notice("waiting for %s to end", someKeys(keys)) }
}

// stillRunning ends pause --wait.
func stillRunning(c *invocation.Invocation, running []string, err error) error {
	if err == nil && len(running) > 0 {
		c.UI.Err("the pause is in effect, but jobs are still running after %s: %s; wait longer, or use %s",
			ui.Duration(c.Cfg.Wait), someKeys(running), c.CommandLine("stop", "KEY"))
		return invocation.ErrFailed
	}
	return err
}

func reportPausedKey(c *invocation.Invocation, set *storeset.Set, paused storeset.Paused) {
	if !paused.Known {
		c.UI.Warn("paused %q, but %s has never seen this key; check its spelling, or use --all or --prefix to pause a group of keys",
			paused.Keys[0], set.Name())
	}

	c.UI.Notice("paused: runs of %s are skipped %s", someKeys(paused.Keys), pauseEnd(c, "it is resumed"))
}

// reportPausedKeys needs no terminal, since the log of a maintenance script should show what it has stopped.
func reportPausedKeys(c *invocation.Invocation, set *storeset.Set, paused storeset.Paused) {
	until := pauseEnd(c, resumeCommand(c, backends.PrefixScope(c.Cfg.Prefix)))
	if !paused.Known {
		c.UI.Warn("paused every %s %s, but %s has no matching key yet; see %s", selection(c), until, set.Name(), c.CommandLine("status"))
		return
	}

	c.UI.Announce("paused: runs of %s, and of any new %s, are skipped %s", someKeys(paused.Keys), selection(c), until)
}

func pauseEnd(c *invocation.Invocation, resumed string) string {
	if c.Cfg.For > 0 {
		return "for " + ui.Duration(c.Cfg.For)
	}
	return "until " + resumed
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
func selection(c *invocation.Invocation) string {
	if c.Cfg.Prefix == "" {
		return "key"
	}
	return fmt.Sprintf("key that begins with %q", c.Cfg.Prefix)
}
