package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/lease"
)

var migrateRow = &config.Command{
	Name: "migrate", MayBeProgram: true,
	Help: "migrate data written by an older version of lockrun",
	Long: "After migration, the old binaries can never use the store again. migrate exits 75 if an old binary is running a job. " +
		"Migration deletes nothing and is idempotent.",

	Access: config.Writes, RequiredStores: "record",
	Options: "from print",
	Check:   func(in *config.Input) { in.KeepLayout = true },
}

// doMigrate migrates the data written by lockrun 0.1.0. An old job that is still running in one
// store does not block the migration of the other stores.
func doMigrate(inv *invocation.Invocation) error {
	// Migration holds a key's whole history in memory, and on Kafka the history of all keys. With
	// the default GC target, the heap would grow to twice that size.
	defer debug.SetGCPercent(debug.SetGCPercent(40))

	return withStores(inv, migrateStores)
}

// migrationStep merges old data into one store.
type migrationStep struct {
	into      *storeset.Member
	from      *storeset.Member // equal to into when migrating the store's own data
	marksOnly bool
}

// migrationSteps returns the steps that migrate every store in set. from is the --from store, or
// nil.
func migrationSteps(cfg *config.Config, set *storeset.Set, from *storeset.Member) (steps []migrationStep) {
	for _, m := range set.Members {
		steps = append(steps, migrationStep{into: m, from: m})
	}

	for i, m := range set.With(storeset.Backend) {
		if from != nil && cfg.From.URL != cfg.Backends[i].URL {
			steps = append(steps, migrationStep{into: m, from: from})
		}
		// Version 0.1.0 kept its done-marks only in the record store.
		if record := set.One(storeset.Record); record != nil {
			steps = append(steps, migrationStep{into: m, from: record, marksOnly: true})
		}
	}
	return steps
}

func migrateStores(ctx context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	var from *storeset.Member
	if inv.Cfg.From != nil {
		b, err := inv.Open(inv.Cfg, *inv.Cfg.From)
		if err != nil {
			return err
		}
		defer b.Close()
		from = storeset.Opened(storeset.Backend, b)
	}

	// Return an ExitError if work remains, because --exit-code skipped=0 is meant for jobs and must
	// not hide an incomplete migration.
	var unfinished error
	visit := set.Visit(storeset.Any)
	for _, step := range migrationSteps(inv.Cfg, set, from) {
		exitErr := step.run(ctx, inv, visit)
		if errors.Is(exitErr, invocation.ErrFailed) {
			return cmp.Or(visit.Err(), exitErr)
		}
		unfinished = cmp.Or(unfinished, exitErr)
	}

	return cmp.Or(visit.Err(), unfinished)
}

// run performs the step and returns its [invocation.ExitError], if any. Other errors are recorded
// in visit.
func (step migrationStep) run(ctx context.Context, inv *invocation.Invocation, visit *storeset.Visit) (exitErr error) {
	o := lease.MigrateOptions{MarksOnly: step.marksOnly, DryRun: inv.Cfg.Print}
	useAsSource := func(b core.Backend) error {
		o.From = core.Public(b)
		return nil
	}
	if step.from != step.into && !visit.Ask(step.from, useAsSource) {
		return nil
	}

	visit.Ask(step.into, func(into core.Backend) error {
		err := migrate(ctx, inv, storeset.Whole(into), o)
		if errors.As(err, new(invocation.ExitError)) {
			exitErr = err
			return nil
		}
		return err
	})
	return exitErr
}

// migrate performs one migration and prints its progress and result.
func migrate(ctx context.Context, inv *invocation.Invocation, into core.Backend, o lease.MigrateOptions) error {
	subject := into.Name()
	if o.From != nil {
		subject += ", from " + o.From.Name()
	}

	var shown time.Time
	o.Progress = func(n lease.Migrated) {
		if !o.DryRun && time.Since(shown) >= time.Second {
			shown = time.Now()
			inv.UI.Notice("%s: %d of %d keys, %d records", subject, n.Earlier+n.Keys, n.Total, n.Records)
		}
	}

	n, err := lease.Migrate(ctx, core.Public(into), o)
	for _, tick := range n.Ahead {
		inv.UI.Warn("the future tick %s of %q will be skipped, because it was run early and succeeded at %s; "+
			"to let it run on schedule, run %s",
			tick.RunID, tick.Key, tick.At.Format(time.RFC3339), inv.CommandLine("forget", "--run-id", tick.RunID, "--", tick.Key))
	}

	switch held := errors.As(err, new(*backends.HeldError)); {
	case held && o.DryRun:
		return inv.Print(fmt.Sprintf("%s: %s\n%s: %v\n", subject, migrationSummary(n, true), subject, err))
	case held:
		inv.UI.Err("%s: %v; run lockrun migrate again when that job has ended", subject, err)
		return invocation.ErrUnfinished
	case err != nil:
		return err
	case !n.Found && o.From != nil && !o.MarksOnly:
		inv.UI.Err("%s has no data written by lockrun %s; check --from", o.From.Name(), layout0.Release)
		return invocation.ErrFailed
	}
	return inv.Print(subject + ": " + migrationSummary(n, o.DryRun) + "\n")
}

func migrationSummary(n lease.Migrated, dryRun bool) string {
	counts := fmt.Sprintf("(keys: %d, records: %d, run ids: %d)", n.Keys, n.Records, n.RunIDs)
	switch {
	case !n.Found:
		return "nothing to migrate"
	case n.Keys == 0 && n.Earlier > 0:
		return "all keys are migrated"
	case dryRun:
		return "would lock out lockrun " + layout0.Release + " and merge its data " + counts
	}
	return "migrated " + counts
}
