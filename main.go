// Lockrun runs a command under a lease, so that only one host or crontab line runs it at a time.
//
//	$ lockrun --key order-reconcile --ttl 45m -- ./reconcile &
//	$ lockrun --key order-reconcile -- ./reconcile; echo $?
//	lockrun: skipped: "order-reconcile" is held by web-1 since 2026-11-30T01:00:00Z, until 2026-11-30T01:59:12Z
//	75
//
// lockrun renews the lease while the command runs. If it cannot, it stops the command before another host may start it. It
// passes on the command's exit code. Its own codes start at 64, and distinguish a skip (75) from a fault (69). Under cron it
// prints nothing unless something went wrong.
//
//	lockrun --key KEY [options] -- COMMAND [ARG...]
//	lockrun --key KEY [options] -c LINE
//	lockrun VERB [options] [ARG...]
//
// Leases live in an embedded store (SQLite) unless --backend names another. Most options are also a variable
// (LOCKRUN_TTL) and a key of a configuration file. See "lockrun help" for the verbs, "lockrun help run" for the options,
// and docs/design.md for the guarantees.
package main

import (
	"cmp"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	_ "time/tzdata" // for images without a time zone database

	"github.com/redis/go-redis/v9/logging"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/caught"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/help"
	"github.com/lockrun/lockrun/internal/observe"
	"github.com/lockrun/lockrun/internal/ui"
)

func main() {
	silenceLibraries()

	std := IO{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.Environ()}
	var err error
	switch os.Args[0] {
	case observe.HookHelper:
		err = observe.HookMain()
	case minderName:
		err = minderMain(std)
	default:
		os.Exit(dispatch(os.Args[1:], std, openBackend))
	}
	if err != nil { // a helper process without orders: its parent has died
		os.Exit(codeUsage)
	}
}

// silenceLibraries keeps net/http and go-redis off stderr, which belongs to the job. Their loggers are global, so the stores
// must leave that to the program.
func silenceLibraries() {
	log.SetOutput(io.Discard)
	logging.Disable()
}

// IO is what an invocation inherits from its parent.
type IO struct {
	In, Out, Err *os.File
	Env          []string
}

// call is one invocation of a verb.
type call struct {
	cfg  *config.Config
	io   IO
	ui   *ui.Voice
	open opener
}

// verbs are what lockrun can be asked to do.
var verbs = map[string]func(*call) int{
	"acquire":    doAcquire,
	"check":      doCheck,
	"completion": doCompletion,
	"crontab":    doCrontab,
	"doctor":     doDoctor,
	"forget":     doForget,
	"help":       doHelp,
	"history":    doHistory,
	"init":       doInit,
	"logs":       doLogs,
	"metrics":    doMetrics,
	"migrate":    doMigrate,
	"pause":      doPause,
	"prune":      doPrune,
	"release":    doRelease,
	"renew":      doRenew,
	"resume":     doResume,
	"run":        doRun,
	"serve":      doServe,
	"status":     doStatus,
	"stop":       doStop,
	"unlock":     doUnlock,
	"version":    doVersion,
}

// dispatch carries out a command line, without the program's name, and returns the exit code.
func dispatch(argv []string, std IO, open opener) (code int) {
	c := &call{cfg: &config.Config{}, io: std, ui: ui.New(std.Err, ui.Manner{}), open: open}
	defer func() { c.ui.Flush() }()
	defer caught.Panic(func(bug error) { code = c.failed(bug) })
	cfg, problems := config.Read(argv, std.Env, exitCodes)
	c.cfg, c.ui = cfg, newUI(cfg, std.Err)
	switch {
	case cfg.Help:
		return c.print(manual().Verb(config.FindVerb(cfg.Verb)))
	case len(problems) > 0:
		return c.reject(problems)
	}
	for _, text := range cfg.Warnings {
		c.ui.Notice("%s", text)
	}
	for _, text := range cfg.Cautions {
		if cfg.Verb != "doctor" { // which shows them as findings
			c.ui.Alarm("%s", text)
		}
	}

	return verbs[cfg.Verb](c)
}

func newUI(cfg *config.Config, f *os.File) *ui.Voice {
	return ui.New(f, ui.Manner{JSON: cfg.LogFormat == "json", Quiet: cfg.Quiet, Verbose: cfg.Verbose, Key: cfg.Key})
}

// reject prints all problems of an invocation. A wrong command line (64) wins over a wrong configuration file (78).
func (c *call) reject(problems []config.Problem) int {
	code := codeConfig
	for _, p := range problems {
		c.ui.Err("%s", p.Text)
		code = min(code, codeNamed(p.Exit))
	}
	code = exitAs(c.cfg, code)
	// The result file of an earlier run must not pass for this one's.
	c.writeResult(backends.Record{Key: c.cfg.Key, Outcome: backends.NotStarted, Reason: problems[0].Text}, code, problems[0].Text)
	return code
}

// print writes text to stdout, and returns the exit code.
func (c *call) print(text string) int {
	_, err := c.io.Out.WriteString(text)
	return c.printed(err, codeOK)
}

// printed returns code, or 1 if writing to stdout has failed with err.
func (c *call) printed(err error, code int) int {
	if err != nil {
		c.ui.Err("cannot write to stdout: %v", ui.Cause(err))
		return codeNo
	}
	return code
}

// version is set by the linker in make and in releases.
var version string

// buildVersion falls back to what go install or go build has recorded.
func buildVersion() string {
	info, _ := debug.ReadBuildInfo()
	return cmp.Or(version, moduleVersion(info))
}

func moduleVersion(info *debug.BuildInfo) string {
	if info == nil || info.Main.Version == "" || info.Main.Version == "(devel)" {
		return "devel"
	}
	return info.Main.Version
}

func doVersion(c *call) int {
	return c.print(fmt.Sprintf("lockrun %s\n", buildVersion()))
}

func manual() help.Manual { return help.Manual{Version: buildVersion(), ExitCodes: exitCodes} }

// doHelp prints the help for lockrun, or for one verb.
func doHelp(c *call) int {
	if len(c.cfg.Keys) == 0 {
		return c.print(help.General)
	}
	topic := c.cfg.Keys[0]
	if about := config.FindVerb(topic); about != nil {
		return c.print(manual().Verb(about))
	}
	if topic == "man" {
		return c.print(manual().Page())
	}
	c.ui.Err("unknown command %s; see lockrun help", ui.Quoted(topic))
	return codeUsage
}

// doCompletion prints the completion script for a shell.
func doCompletion(c *call) int {
	script := manual().Completion(c.cfg.Keys[0])
	if script == "" {
		c.ui.Err("no completion for %s; use bash, zsh or fish", ui.Quoted(c.cfg.Keys[0]))
		return codeUsage
	}
	return c.print(script)
}
