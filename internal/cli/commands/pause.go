package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/nested"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

var pauseRow = &config.Command{
	Name: "pause", Args: "KEY|--all|--prefix P|--host NAME", MaxArgs: 1,
	Help: "skip future runs of a key; a running job continues",
	Long: "With --host, pause drains one host instead: that host stops starting jobs, while the other hosts continue to run them.\n" +
		"Exits 1 if no store is selected although the jobs' crontab lines use only shared stores, unless a selected job has run on the local store.",

	Access:  config.Writes,
	Options: "wait holder all prefix host for reason", FlagsOnly: "wait prefix",
	Variants: map[string]config.Variant{
		"wait":   {Help: "how long to wait for running jobs to finish"},
		"holder": {Help: operatorHelp},
		"host":   {Help: "stop this host from starting jobs (see `lockrun hosts`)"},
	},
	Check: checkPause,
}

const operatorHelp = "operator name to record in the history. It does not select a host"

func checkPause(in *config.Input) {
	checkSelection(in)

	if in.Flagged("holder") && len(in.Keys) == 0 && in.Host == "" {
		in.WarnSerious("this pauses the jobs on every host, because --holder only records who set the pause; to drain one host: %s",
			terminal.AdviserFor(in.Config).Unvalidated().Command("pause", "--host", in.Holder))
	}
}

// checkSelection requires an explicit selection, so that a script's empty $KEY does not select all
// keys.
func checkSelection(in *config.Input) {
	if !checkHostAlone(in) && len(in.Keys) == 0 && !in.All && in.Prefix == "" {
		in.MissingArgument()
	}
}

// doPause pauses a key, a group of keys or a host in all stores.
func doPause(inv *invocation.Invocation) error {
	if inv.Cfg.Host != "" {
		return withStores(inv, pauseHost)
	}
	return withStores(inv, pause)
}

func pause(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	p := backends.Pause{By: inv.Operator(), Reason: inv.Cfg.Reason, For: inv.Cfg.For}
	keys := storeset.Keys{Names: inv.Cfg.Keys, Prefix: inv.Cfg.Prefix}

	warnIfShortened := watchPause(ctx, inv, set)
	paused, err := set.Pause(ctx, keys, p)
	if err != nil {
		return err
	}
	recordAudit(ctx, inv, set, backends.WasPaused)
	warnIfShortened()

	if len(keys.Names) > 0 {
		reportPausedKey(inv, set, paused)
	} else {
		reportPausedKeys(inv, set, paused)
	}

	if inv.Cfg.Wait == 0 {
		return nil
	}

	running, err := set.Await(ctx, keys, inv.Cfg.Wait, waitNotice(inv))
	return stillRunning(ctx, inv, set, running, err)
}

func waitNotice(inv *invocation.Invocation) func(keys []string) {
	return func(keys []string) { inv.UI.Notice("waiting for %s to end", someKeys(keys)) }
}

// stillRunning returns the result of pause --wait, which fails if any job is still running.
func stillRunning(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, running []string, err error) error {
	if err != nil || len(running) == 0 {
		return err
	}

	advice := "wait longer, or use " + inv.CommandLine("stop", "KEY")
	if key := enclosingKey(ctx, inv, set, running); key != "" {
		advice = fmt.Sprintf("the run of %q encloses this command, which waits for that run too; call pause --wait outside that job", key)
	}

	inv.UI.Err("the pause is in effect, but jobs are still running after %s: %s; %s", ui.Duration(inv.Cfg.Wait), someKeys(running), advice)
	return invocation.ErrFailed
}

// enclosingKey returns the key of an awaited run whose job has started this command, or "".
func enclosingKey(ctx context.Context, inv *invocation.Invocation, set *storeset.Set, running []string) (key string) {
	enclosure := nested.Enclosure(inv.Env, run.Spec{BackendTimeout: inv.Cfg.BackendTimeout})
	if enclosure == nil {
		return ""
	}

	set.Visit(0).Each(storeset.Leases, func(_ *storeset.Member, store core.Backend) error {
		for r := enclosure.Runs(ctx, store); r != nil; r = r.Next {
			if slices.Contains(running, r.Key) && (inv.Cfg.Host == "" || inv.Cfg.Host == r.Holder) {
				key = r.Key
			}
		}
		return nil
	})
	return key
}

func reportPausedKey(inv *invocation.Invocation, set *storeset.Set, paused storeset.Paused) {
	switch {
	case paused.Known:
	case selectsNoStore(inv.Cfg):
		inv.UI.Warn("paused %q, but only on the local store, which has never seen this key; %s", paused.Keys[0], selectStore)
	default:
		inv.UI.Warn("paused %q, but %s has never seen this key; check its spelling, or use --all or --prefix to pause a group of keys",
			paused.Keys[0], set.Name())
	}

	inv.UI.Notice("paused: runs of %s are skipped %s", someKeys(paused.Keys), pauseEnd(inv, "it is resumed"))
}

// reportPausedKeys prints its message even without a terminal, so that a maintenance script's log
// shows which keys were paused.
func reportPausedKeys(inv *invocation.Invocation, set *storeset.Set, paused storeset.Paused) {
	until := pauseEnd(inv, resumeCommand(inv, backends.PrefixScope(inv.Cfg.Prefix)))

	remedy, onlyLocal := "; see "+inv.CommandLine("status"), ""
	if selectsNoStore(inv.Cfg) {
		onlyLocal = "; this pause covers only the local store, so " + selectStore
		remedy = onlyLocal
	}

	if !paused.Known {
		inv.UI.Warn("paused every %s %s, but %s has no matching key yet%s", selection(inv), until, set.Name(), remedy)
		return
	}

	inv.UI.Announce("paused: runs of %s, and of any new %s, are skipped %s%s", someKeys(paused.Keys), selection(inv), until, onlyLocal)
}

func pauseEnd(inv *invocation.Invocation, resumed string) string {
	if inv.Cfg.For > 0 {
		return "for " + ui.Duration(inv.Cfg.For)
	}
	return "until " + resumed
}

// someKeys formats the first few keys and the number of remaining keys.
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

// selection describes the keys that --all or --prefix selects.
func selection(inv *invocation.Invocation) string {
	if inv.Cfg.Prefix == "" {
		return "key"
	}
	return fmt.Sprintf("key that begins with %q", inv.Cfg.Prefix)
}
