package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/lease"
)

// migrationStep merges old data into one store.
type migrationStep struct {
	into      config.Store
	from      *config.Store // nil: its own
	marksOnly bool
}

// migrationSteps covers each store that cfg names.
func migrationSteps(cfg *config.Config) (steps []migrationStep) {
	stores := slices.Clone(cfg.Backends)
	if cfg.Record != nil {
		stores = append(stores, *cfg.Record)
	}
	for _, st := range stores {
		steps = append(steps, migrationStep{into: st})
	}

	for _, st := range cfg.Backends {
		if cfg.From != nil && cfg.From.URL != st.URL {
			steps = append(steps, migrationStep{into: st, from: cfg.From})
		}
		if cfg.Record != nil { // the old release kept its done-marks only there
			steps = append(steps, migrationStep{into: st, from: cfg.Record, marksOnly: true})
		}
	}
	return steps
}

// doMigrate brings over what the first release has stored. An old job in one store does not hold up the others.
func doMigrate(c *Call) error {
	// A key's whole history is in memory, and on Kafka that of all keys. By default the heap would be twice that.
	defer debug.SetGCPercent(debug.SetGCPercent(40))

	steps := migrationSteps(c.Cfg)
	opened := map[config.Store]backends.Backend{}
	for _, step := range steps {
		st := *cmp.Or(step.from, &step.into)
		b, err := c.Open(st)
		if err != nil {
			return err
		}
		defer b.Close()
		opened[st] = b
	}

	var left error
	for _, step := range steps {
		o := lease.MigrateOptions{MarksOnly: step.marksOnly, DryRun: c.Cfg.Print}
		if step.from != nil {
			o.From = opened[*step.from]
		}

		err := migrate(c, opened[step.into], o)
		if errors.Is(err, Unfinished) {
			left = err
		} else if err != nil {
			return err
		}
	}
	return left // --exit-code skipped=0 is meant for jobs, and would hide that work is left
}

// migrate carries out one step, and says what came of it.
func migrate(c *Call, into backends.Backend, o lease.MigrateOptions) error {
	subject := into.Name()
	if o.From != nil {
		subject += ", from " + o.From.Name()
	}

	var shown time.Time
	o.Progress = func(n lease.Migrated) {
		if !o.DryRun && time.Since(shown) >= time.Second {
			shown = time.Now()
			c.UI.Notice("%s: %d of %d keys, %d records", subject, n.Earlier+n.Keys, n.Total, n.Records)
		}
	}

	n, err := lease.Migrate(context.Background(), into, o)
	for _, tick := range n.Ahead {
		c.UI.Warn("the coming tick %s of %q counts as done, since it succeeded at %s; to run it, use lockrun forget with --run-id",
			tick.RunID, tick.Key, tick.At.Format(time.RFC3339))
	}

	switch held := errors.As(err, new(*backends.HeldError)); {
	case held && o.DryRun:
		return c.print(fmt.Sprintf("%s: %s\n%s: %v\n", subject, migrationSummary(n, true), subject, err))
	case held:
		c.UI.Err("%s: %v; run lockrun migrate again when it has ended", subject, err)
		return Unfinished
	case err != nil:
		return err
	case !n.Found && o.From != nil && !o.MarksOnly:
		c.UI.Err("%s has no data of lockrun %s; check --from", o.From.Name(), layout0.Release)
		return No
	}
	return c.print(subject + ": " + migrationSummary(n, o.DryRun) + "\n")
}

func migrationSummary(n lease.Migrated, dryRun bool) string {
	counts := fmt.Sprintf("(keys: %d, records: %d, run ids: %d)", n.Keys, n.Records, n.RunIDs)
	switch {
	case !n.Found:
		return "nothing to migrate"
	case n.Keys == 0 && n.Earlier > 0:
		return "all keys are migrated"
	case dryRun:
		return "would shut out lockrun " + layout0.Release + " and merge its data " + counts
	}
	return "migrated " + counts
}
