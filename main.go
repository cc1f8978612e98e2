// Lockrun is a distributed lock for cron jobs and other commands. It runs a command while holding a
// lease, a lock that expires unless it is renewed, so that only one host runs the command at a
// time.
//
//	$ lockrun --key order-reconcile -- ./reconcile &
//	$ lockrun --key order-reconcile -- ./reconcile; echo $?
//	lockrun: skipped: "order-reconcile" is held by web-1 since 2026-11-30T01:00:00Z, until 2026-11-30T01:01:00Z
//	75
//
// lockrun renews the lease while the command runs. If the lease cannot be renewed, lockrun stops
// the command before another host can acquire the lock. The command's exit code is passed through,
// and lockrun's own codes, which start at 64, distinguish a skipped run (75) from an unavailable
// store (69). Under cron, lockrun prints nothing unless something went wrong.
//
// Usage:
//
//	lockrun --key KEY [options] -- COMMAND [ARG...]
//	lockrun --key KEY [options] -c LINE
//	lockrun SUBCOMMAND [options] [ARG...]
//
// Leases are kept in a local SQLite database unless --backend selects another store. Most options
// can also be set with an environment variable, such as LOCKRUN_TTL, or in a configuration file.
// See "lockrun help" for the subcommands, "lockrun help run" for the options, and docs/design.md
// for the guarantees.
package main

import (
	"io"
	"log"
	"os"
	_ "time/tzdata" // for images without a time zone database

	"github.com/redis/go-redis/v9/logging"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/cli/help"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/laterelease"
	"github.com/lockrun/lockrun/internal/cli/pod"
	"github.com/lockrun/lockrun/internal/cli/script"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/proc/cmdline"
	"github.com/lockrun/lockrun/internal/proc/guard"
	_ "github.com/lockrun/lockrun/internal/proc/mainstack" // for a quicker start
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

func main() {
	cmdline.Overwrite(maskArgument, config.MaskReportURLs)
	silenceLibraries()

	inv := newInvocation(invocation.IO{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.Environ()}, drivers.Open)

	var err error
	switch os.Args[0] {
	case observe.HookHelper:
		err = observe.HookMain()
	case guard.Name:
		err = laterelease.ExpireLease(guard.Orders(), inv.Stores)
	case laterelease.RepeaterName:
		err = laterelease.RepeaterMain(inv.Stores)
	case script.RenewerName:
		err = script.RenewerMain(inv)
	default:
		supervise.ExitOnFatalSignals()
		os.Exit(dispatch(os.Args[1:], inv.IO, drivers.Open))
	}
	// A helper process does not print its error, because its parent has already died.
	if err != nil {
		os.Exit(codeUsage)
	}
}

// maskArgument hides the password in a store's URL. It also covers the job's arguments, because the
// job may be another lockrun.
func maskArgument(arg string) string {
	return config.MaskArgument(arg, func(scheme string) bool { return drivers.ByScheme[scheme] != nil })
}

// silenceLibraries stops net/http and go-redis from logging to stderr, which belongs to the job.
// Their loggers are global, so the program must configure them and the store packages must not.
func silenceLibraries() {
	log.SetOutput(io.Discard)
	logging.Disable()
}

// newInvocation returns an invocation that still has to be configured with options.
func newInvocation(std invocation.IO, open drivers.Opener) *invocation.Invocation {
	return &invocation.Invocation{IO: std, Manual: manual(), Stores: open.Stores, Open: open.One, CheckURL: drivers.CheckURL, ExitCode: exitCode}
}

// leaseCommands are the subcommands that acquire, renew or release a lease. Package commands
// implements the rest.
var leaseCommands = map[string]func(*invocation.Invocation) error{
	"run":     doRun,
	"acquire": script.Acquire,
	"renew":   script.Renew,
	"release": script.Release,
}

// dispatch executes the command line argv, which excludes the program name, and returns the exit
// code.
func dispatch(argv []string, std invocation.IO, open drivers.Opener) (code int) {
	inv := newInvocation(std, open)
	inv.Configure(&config.Config{}) // creates the printer, in case parsing the options panics

	defer func() { inv.UI.Flush() }()
	defer panics.Catch(func(bug error) { code = exitCode(inv.Cfg, inv.Fail(bug)) })

	err := execute(inv, argv)
	if err != nil && !invocation.IsReported(err) {
		err = inv.Fail(err)
	}
	if err != nil {
		commands.SpoilPipe(inv)
	}
	return exitCode(inv.Cfg, err)
}

// execute parses the options and runs the subcommand that argv selects.
func execute(inv *invocation.Invocation, argv []string) error {
	cfg, problems := config.Read(commands.AllRows(), argv, inv.Env, exitCodes)
	inv.Configure(cfg)

	switch {
	case cfg.Help:
		return commands.PrintHelp(inv)
	case len(problems) > 0:
		return reject(inv, problems)
	}

	for _, text := range cfg.Warnings {
		inv.UI.Notice("%s", text)
	}
	for _, text := range cfg.SeriousWarnings {
		// lockrun doctor reports these warnings as findings instead.
		if commands.AllRows().Find(cfg.Subcommand).RunOptions != config.ExaminesRun {
			inv.UI.Alarm("%s", text)
		}
	}

	if cfg.Subcommand == "run" || cfg.Subcommand == "acquire" {
		warnOfForgottenStore(inv)
	}
	if do, ok := leaseCommands[cfg.Subcommand]; ok {
		return do(inv)
	}
	return commands.Do(inv)
}

// isContainerCommand is replaced in tests, whose parent is PID 1 under "docker run IMAGE go test".
var isContainerCommand = pod.IsContainerCommand

// warnOfForgottenStore warns if a pod, CI runner or container is about to create the default store,
// whose locks exclude nothing outside it. An existing file shows that the store outlives a run, as
// on a self-hosted runner, or that an earlier run has printed the warning.
func warnOfForgottenStore(inv *invocation.Invocation) {
	var place string
	switch {
	case !inv.Cfg.BackendOmitted:
		return
	case pod.Inside(inv.Env):
		place = "pod"
	case config.Variable(inv.Env, "CI") != "":
		place = "runner"
	case isContainerCommand():
		place = "container"
	default:
		return
	}

	path, err := sqlite.DefaultPath(os.Getenv, os.Geteuid())
	if err != nil { // the run reports this error
		return
	}
	if _, err := os.Stat(path); os.IsNotExist(err) {
		inv.UI.Warn("no backend is set, so the lock is in a local SQLite file and covers only this %s; "+
			"name a shared store with --backend URL or LOCKRUN_BACKEND", place)
	}
}

// reject prints the problems with the options and returns the status with the lowest default exit
// code, so that an invalid command line (64) takes precedence over an invalid configuration file
// (78).
func reject(inv *invocation.Invocation, problems []config.Problem) error {
	exit := problems[0].Exit
	for _, p := range problems {
		inv.UI.Err("%s", p.Text)
		if codeNamed(p.Exit) < codeNamed(exit) {
			exit = p.Exit
		}
	}

	// Overwrite the result file, so that an earlier run's result is not mistaken for this run's.
	status := invocation.Status(exit)
	code := exitCode(inv.Cfg, status)
	inv.WriteResult(backends.Record{Key: inv.Cfg.Key, Outcome: backends.NotStarted, Reason: problems[0].Text}, code, problems[0].Text)
	return status
}

// version is the newest release in CHANGELOG.md. Packagers can override it with -ldflags -X.
var version = "1.12.0"

func manual() help.Manual {
	return help.Manual{Version: version, Commands: commands.Rows(), ExitCodes: exitCodes}
}
