package commands

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

var pruneRow = &config.Command{
	Name: "prune", MayBeProgram: true,
	Help: "delete data that is older than its retention period",
	Long: "prune never removes a lease, a pause or a queue entry. " +
		"The done_days setting determines how long the store remembers whether a tick or run id has succeeded, and how many times it was attempted.",

	Access:  config.Writes,
	Options: "prefix idle print",
	Check:   (*config.Input).ResolveJobKeep,
}

// doPrune removes data that is older than its retention period. With --print, it only lists the
// idle keys and counts the other documents.
func doPrune(inv *invocation.Invocation) error { return withStores(inv, prune) }

func prune(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	var name string // the store that is being pruned
	out := bufio.NewWriter(inv.Out)
	o := core.PruneOptions{Prefix: inv.Cfg.Prefix, Idle: inv.Cfg.Idle, DryRun: inv.Cfg.Print}
	o.Keep = func(key string) backends.Keep { return cmp.Or(inv.Cfg.JobKeep[key], inv.Cfg.Keep) }
	o.Progress = everySecond(func(sum core.Pruned) { inv.UI.Notice("%s: so far %s", name, pruneSummary(sum, o.DryRun)) })
	if o.DryRun {
		o.OnIdle = func(key string) { fmt.Fprintf(out, "would remove %q\n", key) }
	}

	err := set.Prune(ctx, storeset.PruneRequest{
		PruneOptions: o,
		Begin:        func(store string) { name = store },
		End:          func(store string, sum core.Pruned) { reportPruned(inv, out, store, sum) },
	})

	return cmp.Or(err, inv.Printed(out.Flush(), nil))
}

func reportPruned(inv *invocation.Invocation, out io.Writer, name string, sum core.Pruned) {
	if sum.Skipped > 0 {
		inv.UI.Warn("%s: skipped %s that this version of lockrun cannot read; upgrade lockrun on this host",
			name, quantity(sum.Skipped, "key"))
	}
	if inv.Cfg.Print {
		fmt.Fprintf(out, "%s: %s\n", name, pruneSummary(sum, true))
	} else {
		inv.UI.Notice("%s: %s", name, pruneSummary(sum, false))
	}
}

func pruneSummary(sum core.Pruned, dry bool) string {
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

// everySecond rate-limits report to one call per second, and drops the calls in the first second.
func everySecond(report func(core.Pruned)) func(core.Pruned) {
	last := time.Now()

	return func(sum core.Pruned) {
		if time.Since(last) >= time.Second {
			last = time.Now()
			report(sum)
		}
	}
}
