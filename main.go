// Lockrun runs a command under a lease, so that only one host or crontab line runs it at a time.
//
//	$ lockrun --key order-reconcile -- ./reconcile &
//	$ lockrun --key order-reconcile -- ./reconcile; echo $?
//	lockrun: skipped: "order-reconcile" is held by web-1 since 2026-11-30T01:00:00Z, until 2026-11-30T01:01:00Z
//	75
//
// lockrun renews the lease while the command runs. If it cannot, it stops the command before another host may start it. It
// passes on the command's exit code. Its own codes start at 64, and distinguish a skip (75) from a fault (69). Under cron it
// prints nothing unless something went wrong.
//
//	lockrun --key KEY [options] -- COMMAND [ARG...]
//	lockrun --key KEY [options] -c LINE
//	lockrun SUBCOMMAND [options] [ARG...]
//
// Leases live in an embedded store (SQLite) unless --backend names another. Most options are also a variable
// (LOCKRUN_TTL) and a key of a configuration file. See "lockrun help" for the subcommands, "lockrun help run" for the options,
// and docs/design.md for the guarantees.
package main

import (
	"io"
	"log"
	"os"
	_ "time/tzdata" // for images without a time zone database

	"github.com/redis/go-redis/v9/logging"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/commands"
	"github.com/lockrun/lockrun/internal/cli/crashrelease"
	"github.com/lockrun/lockrun/internal/cli/help"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/script"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/proc/guard"
	_ "github.com/lockrun/lockrun/internal/proc/mainstack" // for a quicker start
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

func main() {
	silenceLibraries()

	inv := newInvocation(invocation.IO{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.Environ()}, drivers.Open)

	var err error
	switch os.Args[0] {
	case observe.HookHelper:
		err = observe.HookMain()
	case guard.Name:
		err = crashrelease.Follow(guard.Orders(), inv.Stores)
	case script.RenewerName:
		err = script.RenewerMain(inv)
	default:
		supervise.ExitOnFatalSignals()
		os.Exit(dispatch(os.Args[1:], inv.IO, drivers.Open))
	}
	if err != nil { // the parent of this helper process has died, so nobody is there to be told
		os.Exit(codeUsage)
	}
}

// silenceLibraries keeps net/http and go-redis off stderr, which belongs to the job. Their loggers are global, so the stores
// must leave that to the program.
func silenceLibraries() {
	log.SetOutput(io.Discard)
	logging.Disable()
}

// newInvocation returns an invocation that has no options yet.
func newInvocation(std invocation.IO, open drivers.Opener) *invocation.Invocation {
	return &invocation.Invocation{IO: std, Manual: manual(), Stores: open.Stores, Open: open.One, ExitCode: exitCode}
}

// leaseCommands are the commands that take, renew or release a lease. Package commands has the others.
var leaseCommands = map[string]func(*invocation.Invocation) error{
	"run":     doRun,
	"acquire": script.Acquire,
	"renew":   script.Renew,
	"release": script.Release,
}

// dispatch carries out a command line, without the program's name, and returns the exit code.
func dispatch(argv []string, std invocation.IO, open drivers.Opener) (code int) {
	inv := newInvocation(std, open)
	inv.Configure(&config.Config{}) // so that a bug in reading the options can be printed

	defer func() { inv.UI.Flush() }()
	defer panics.Catch(func(bug error) { code = exitCode(inv.Cfg, inv.Fail(bug)) })

	err := execute(inv, argv)
	if err != nil && !invocation.IsReported(err) {
		err = inv.Fail(err)
	}
	return exitCode(inv.Cfg, err)
}

// execute reads the options and runs the command that argv names.
func execute(inv *invocation.Invocation, argv []string) error {
	cfg, problems := config.Read(commands.AllRows(), argv, inv.Env, exitCodes)
	inv.Configure(cfg)

	switch {
	case cfg.Help:
		return commands.Explain(inv)
	case len(problems) > 0:
		return reject(inv, problems)
	}

	for _, text := range cfg.Warnings {
		inv.UI.Notice("%s", text)
	}
	for _, text := range cfg.Cautions {
		if commands.AllRows().Find(cfg.Subcommand).RunOptions != config.ExaminesRun { // doctor shows them as findings
			inv.UI.Alarm("%s", text)
		}
	}

	if do, ok := leaseCommands[cfg.Subcommand]; ok {
		return do(inv)
	}
	return commands.Do(inv)
}

// reject prints all problems of an invocation. A wrong command line (64) wins over a wrong configuration file (78).
func reject(inv *invocation.Invocation, problems []config.Problem) error {
	exit := problems[0].Exit
	for _, p := range problems {
		inv.UI.Err("%s", p.Text)
		if codeNamed(p.Exit) < codeNamed(exit) {
			exit = p.Exit
		}
	}

	// The result file of an earlier run must not pass for this one's.
	status := invocation.Status(exit)
	code := exitCode(inv.Cfg, status)
	inv.WriteResult(backends.Record{Key: inv.Cfg.Key, Outcome: backends.NotStarted, Reason: problems[0].Text}, code, problems[0].Text)
	return status
}

// version is the newest release in CHANGELOG.md. A packager may set another with the linker's -X.
var version = "1.4.0"

func manual() help.Manual {
	return help.Manual{Version: version, Commands: commands.Rows(), ExitCodes: exitCodes}
}
