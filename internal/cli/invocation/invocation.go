// Package invocation holds the options, standard streams and stores of one invocation of lockrun,
// and builds a run from them.
package invocation

import (
	"context"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/help"
	"github.com/lockrun/lockrun/internal/cli/nested"
	"github.com/lockrun/lockrun/internal/cli/pod"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/internal/ui"
)

// IO holds the standard streams and environment that an invocation inherits from its parent.
type IO struct {
	In, Out, Err *os.File
	Env          []string
}

// Invocation is one invocation of lockrun. It gives a subcommand its options, its standard streams
// and access to the stores.
type Invocation struct {
	IO
	Cfg    *config.Config
	UI     *ui.Printer
	Manual help.Manual

	// Stores returns the stores of a configuration, without opening them.
	Stores func(*config.Config) *storeset.Set

	// Open opens one store, which need not be part of the configuration. It does not use the
	// network.
	Open func(*config.Config, config.Store) (core.Backend, error)

	// CheckURL validates the syntax and scheme of a store's URL, without opening the store.
	CheckURL func(config.Store) error

	// ExitCode returns lockrun's exit code for a subcommand that returned err, which must be nil or
	// satisfy [IsReported]. Package main exits with that code; subcommands need it only for other
	// purposes, such as the result file.
	ExitCode func(cfg *config.Config, err error) int

	result resultMode
}

// Configure sets the invocation's options, and creates a printer from them.
func (inv *Invocation) Configure(cfg *config.Config) {
	inv.Cfg = cfg
	inv.UI = ui.New(inv.Err, ui.Options{JSON: cfg.LogFormat == config.LogFormatJSON, Quiet: cfg.Quiet, Verbose: cfg.Verbose, Key: cfg.Key})
}

// outagePolicies translates --on-unavailable. A fallback store is one of the run's stores, so the
// run fails only if the fallback is unavailable too.
var outagePolicies = [...]run.OnUnavailable{
	config.OnUnavailableFail:     run.Fail,
	config.OnUnavailableSkip:     run.Skip,
	config.OnUnavailableRun:      run.RunAnyway,
	config.OnUnavailableFallback: run.Fail,
}

// NewRun returns the run that the options describe. traceID may be "".
func (inv *Invocation) NewRun(shutdown run.Shutdown, traceID string) *run.Run {
	cfg := inv.Cfg
	host, _ := os.Hostname() // informational only, so an error is ignored

	spec := run.Spec{
		Key: cfg.Key, With: cfg.With, Slots: cfg.Slots, About: cfg.About,
		Holder: cfg.Holder, Host: host, PID: os.Getpid(), TraceID: traceID,
		TTL: cfg.TTL, Heartbeat: cfg.Heartbeat, Grace: cfg.Grace, HoldAtLeast: cfg.HoldAtLeast, LockDelay: cfg.LockDelay,
		RunID: cfg.RunID, Schedule: cfg.Schedule, Zone: cfg.BackfillZone,
		Attempts: cfg.Attempts, PauseAfter: cfg.PauseAfter, Rerun: cfg.Rerun, Replace: cfg.Replace, TrustExitCode: cfg.TrustExitCode,
		Wait: cfg.Wait, Standby: cfg.Standby, CatchUp: cfg.CatchUp, Splay: cfg.Splay,
		OnUnavailable: outagePolicies[cfg.OnUnavailable], ContinueIfLost: cfg.OnLost == config.OnLostContinue,
		Script: cfg.Subcommand != "run", AutoRenewed: cfg.WhilePID != 0, Noun: "the command", OnTerminal: inv.UI.OnTerminal(),
	}
	if cfg.ExplicitBackendTimeout {
		spec.BackendTimeout = cfg.BackendTimeout
	}
	if cfg.AutoTTL {
		spec.AutoTTL = inv.autoTTL
	}
	spec.Enclosure = nested.Enclosure(inv.Env, spec)

	return run.New(spec, inv.Stores(cfg), boottime.Now, shutdown)
}

// autoTTL derives the TTL from the key's history. A store failure is only a warning here, because
// acquiring the lease will report the outage.
func (inv *Invocation) autoTTL(ctx context.Context, store core.Backend) time.Duration {
	q := backends.Query{Key: inv.Cfg.Key, Outcomes: []backends.Outcome{backends.Succeeded}, Limit: config.AutoTTLRuns}
	runs, err := holder.Call(ctx, inv.Cfg.BackendTimeout, func(ctx context.Context) ([]backends.Record, error) { return store.History(ctx, q) })

	ttl := config.TTLFor(runs)
	if err != nil {
		inv.UI.Warn("cannot read the history, so --ttl auto falls back to %s: %v", ui.Duration(ttl), err)
	} else {
		inv.UI.Info("--ttl auto is %s, based on the duration of %d successful runs", ui.Duration(ttl), len(runs))
	}

	return ttl
}

// Fail prints err and returns its exit status.
func (inv *Invocation) Fail(err error) error {
	inv.PrintError(err)
	return Status(run.ExitOf(err))
}

// PrintError prints err, with the key if there is one.
func (inv *Invocation) PrintError(err error) {
	if inv.Cfg.Key != "" {
		inv.UI.Err("%s (key %q)", inv.StoreFailure(err), inv.Cfg.Key)
	} else {
		inv.UI.Err("%s", inv.StoreFailure(err))
	}
}

// StoreFailure formats err for the user. For an outage, the message starts with "store
// unavailable", because that matters more than which operation failed.
func (inv *Invocation) StoreFailure(err error) string {
	failure, ofStore := errors.AsType[*backends.Error](err)
	if !ofStore {
		return err.Error()
	}

	text := strings.Replace(err.Error(), failure.Remedy, terminal.AdviserFor(inv.Cfg).InRemedy(failure.Remedy), 1)
	if failure.Permanent || errors.Is(err, backends.ErrLocal) {
		return text
	}
	return "store unavailable: " + text
}

// Watched reports whether someone is likely to read messages as they appear, on a terminal or in a
// log.
func (inv *Invocation) Watched() bool { return inv.UI.Watched() || inv.logged() }

// logged reports whether lockrun is running in CI or in a pod, where output goes to a log instead
// of being mailed by cron.
func (inv *Invocation) logged() bool {
	return config.Variable(inv.Env, "CI") != "" || pod.Inside(inv.Env)
}

// Progress prints why a run is waiting or was skipped. Unlike other notices, it is also printed in
// CI and in pods.
func (inv *Invocation) Progress(format string, a ...any) {
	if inv.logged() {
		inv.UI.Announce(format, a...)
	} else {
		inv.UI.Notice(format, a...)
	}
}

// Print writes text to stdout.
func (inv *Invocation) Print(text string) error {
	_, err := inv.Out.WriteString(text)
	return inv.Printed(err, nil)
}

// Printed returns result if err, the error from a write to stdout, is nil. Otherwise it prints err
// and returns ErrFailed.
func (inv *Invocation) Printed(err error, result error) error {
	if err != nil {
		inv.UI.Err("cannot write to stdout: %v", ui.Cause(err))
		return ErrFailed
	}
	return result
}

// CommandLine returns a command line that runs the subcommand name on the same stores as this
// invocation.
func (inv *Invocation) CommandLine(name string, args ...string) string {
	return terminal.AdviserFor(inv.Cfg).Command(name, args...)
}

// Operator returns the name to record for a pause or an unlock.
func (inv *Invocation) Operator() string {
	if inv.Cfg.Named {
		return inv.Cfg.Holder
	}
	for _, name := range []string{config.Variable(inv.Env, "SUDO_USER"), config.Variable(inv.Env, "USER")} {
		if name != "" && backends.CheckHolder(name+"@"+inv.Cfg.Holder) == nil {
			return name + "@" + inv.Cfg.Holder
		}
	}
	return inv.Cfg.Holder
}
