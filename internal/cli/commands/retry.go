package commands

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

var retryRow = &config.Command{
	Name: "retry", Args: "KEY", MinArgs: 1, MaxArgs: 1, MayBeProgram: true,
	Help: "run a job's crontab line now",
	Long: "retry finds the job's line in your crontab, /etc/crontab or /etc/cron.d, and runs it with the environment variables, " +
		"working directory and user that cron would use. Only root can run another user's line.\n" +
		"retry runs the latest tick, even if that tick has failed. It exits with the job's exit code, " +
		"76 if the tick has already succeeded, or 1 if it finds no line to run.\n" +
		"The job receives the tick in LOCKRUN_RUN_ID, in UTC; " + schedule.RetryCaution + ".",

	Options: "backend run-id attempts rerun", FlagsOnly: "backend run-id attempts rerun",
	Variants: map[string]config.Variant{
		"backend":  {Help: "run the crontab line only if it uses this store", Default: "as in the crontab line"},
		"run-id":   {Help: "the time of the tick to run", Default: "the latest tick"},
		"attempts": {Help: "allow a total of N attempts for the tick", Default: "as in the crontab line"},
	},
	Check: checkRetry,
}

func checkRetry(in *config.Input) {
	in.Jobs = in.ForJobs()

	if tick, isTime := schedule.ParseTime(in.RunID); isTime {
		in.RunID = tick.UTC().Format(time.RFC3339)
	}
	if in.RunID != "" && ui.ShellWord(in.RunID) != in.RunID {
		in.Reject("--run-id %s is not the time of a tick; use a value such as 2026-12-17T02:00:00Z", ui.Quoted(in.RunID))
	}
}

// cronLine is a job's line and the installed crontab that contains it.
type cronLine struct {
	crontab.Line
	in   installed.Crontab
	cron installed.Cron
}

func (l cronLine) String() string { return fmt.Sprintf("line %d of %s", l.Number, l.in.Name()) }

// doRetry runs a job's crontab line. It never queries a store, so it can only run commands that are
// in this host's crontabs.
func doRetry(inv *invocation.Invocation) error {
	line, job, err := findLine(inv, inv.Cfg.Keys[0])
	if err != nil {
		inv.UI.Err("nothing ran: %v", err)
		return invocation.ErrFailed
	}

	ticks := ticksOf(line, job.Variables.Values["TZ"])
	tick := inv.Cfg.RunID
	// Pass the tick explicitly, because a run would choose the next tick if that is imminent.
	if tick == "" && ticks != nil {
		tick = ticks.Before(time.Now()).UTC().Format(time.RFC3339)
	}

	// A report can name a tick of an earlier schedule. Do not offer the line's latest tick instead,
	// because the earlier schedule may have done that work.
	at, isTime := schedule.ParseTime(tick)
	isNoTick := isTime && ticks != nil && !ticks.Has(at)
	if zoneIsKnown := schedule.HasZone(line.Schedule()) || line.CallsDirectly(); isNoTick && zoneIsKnown {
		inv.UI.Err("nothing ran: %s is not a tick of %s, so the job's schedule may have changed; its next tick is %s",
			tick, line, ticks.After(time.Now()).UTC().Format(time.RFC3339))
		return invocation.ErrUsage
	}

	job.Command, job.Input, err = line.With(retryOptions(inv, tick))
	if err != nil {
		inv.UI.Err("nothing ran: cannot run %s: %v; %s; run the job manually with %s", line, err, schedule.RetryCaution, terminal.ToRepeat+runIDOption(tick))
		return invocation.ErrFailed
	}

	if job.Variables.Warning != "" {
		inv.UI.Warn("%s", job.Variables.Warning)
	}
	if tick == "" {
		inv.UI.Announce("running %s", line)
	} else {
		inv.UI.Announce("running %s for %s", line, tick)
	}
	inv.UI.Flush()

	code, err := job.Run(inv.Out, inv.Err)
	if err != nil {
		inv.UI.Err("cannot run %s: %v", line, err)
		return invocation.ErrFailed
	}

	if code != 0 && !line.PrintsExitCode(job.Command, inv.Cfg.Jobs) {
		inv.UI.Announce("%s exited with %d", line, code)
	}

	if isNoTick && code == config.CodeNamed(inv.Manual.ExitCodes, "usage") {
		inv.UI.Err("the job's schedule may have changed, so wait for its next tick")
	}
	return invocation.Exited(code)
}

// findLine returns the only crontab line that has key, ignoring lines that use another store. The
// returned job has no command yet.
func findLine(inv *invocation.Invocation, key string) (cronLine, installed.Job, error) {
	all, leftOut := installedLines(inv, crontab.Lines)

	var found cronLine
	var job installed.Job
	var places []string
	var obstacle, elsewhere error

	for _, l := range all {
		if l.Key != key {
			continue
		}

		candidate, err := jobOf(inv, l)
		if errors.Is(err, errOtherStore) {
			elsewhere = err
		} else {
			found, job, obstacle, places = l, candidate, err, append(places, l.String())
		}
	}

	switch places = slices.Compact(places); {
	case len(places) == 1:
		return found, job, obstacle
	case len(places) > 1:
		return found, job, fmt.Errorf("%s use the same key %q, so lockrun cannot determine which line to retry; "+
			"run one of the lines manually, adding %s and any --run-id or --attempts that you gave to retry after its other lockrun options; "+
			"if they are different jobs, give each job its own key (if they must not overlap, read docs/several-keys.md first)",
			strings.Join(places, " and "), key, terminal.ToRepeat)
	case elsewhere != nil:
		return found, job, elsewhere
	}
	return found, job, missingLine(inv, key, all, leftOut)
}

// missingLine returns the error for a key that no line has, and warns about the crontabs that were
// not searched.
func missingLine(inv *invocation.Invocation, key string, all []cronLine, leftOut []error) error {
	for _, err := range leftOut {
		inv.UI.Warn("ignoring %v", err)
	}

	var keys []string
	for _, l := range all {
		keys = append(keys, l.Key)
	}

	missing := fmt.Sprintf("no line of your crontab, /etc/crontab or /etc/cron.d has the key %q", key)
	if near := nearestKey(key, keys); near != "" {
		return fmt.Errorf("%s; did you mean %q?", missing, near)
	}
	return fmt.Errorf("%s; %s; run lockrun retry as the job's user on one of its hosts, or run the job's own command with %s",
		missing, schedule.RetryCaution, terminal.ToRepeat+runIDOption(inv.Cfg.RunID))
}

func runIDOption(id string) string {
	if id == "" {
		return ""
	}
	return " --run-id " + id
}

// errOwnCrontab marks a failure to read the user's own crontab.
var errOwnCrontab = errors.New("your crontab")

// installedLines returns the lines that linesOf finds in all crontabs that the user can read.
func installedLines(inv *invocation.Invocation, linesOf func(string, crontab.Options) []crontab.Line) (all []cronLine, leftOut []error) {
	host := crontab.ThisHost(config.Variable(inv.Env, "PATH"))
	cron := installed.CronOf(host)
	crontabs, leftOut := cron.System()

	if program, err := installed.FindProgram(inv.Env); err == nil {
		own, err := program.Read()
		crontabs = slices.Insert(crontabs, 0, own)
		if err != nil {
			leftOut = append(leftOut, fmt.Errorf("%w: %w", errOwnCrontab, err))
		}
	}

	o := crontab.Options{Host: host, Program: installedPath(), Commands: inv.Manual.Commands}
	for _, in := range crontabs {
		o.System = in.Path != ""
		for _, line := range linesOf(in.Text, o) {
			all = append(all, cronLine{Line: line, in: in, cron: cron})
		}
	}
	return all, leftOut
}

// jobOf returns the user and environment with which l runs, or an error if l must not run.
func jobOf(inv *invocation.Invocation, l cronLine) (installed.Job, error) {
	account, err := installed.AccountOf(l.User, inv.Env)
	if err != nil {
		return installed.Job{}, fmt.Errorf("cannot run %s: %w; run the job manually", l, err)
	}

	job := installed.Job{Cron: l.cron, Account: account, Umask: l.cron.Umask(account, l.in)}
	job.Variables = l.cron.Variables(account, l.in, l.Variables(), inv.Env)
	err = checkStoreOf(inv, l, job.Variables)

	if !account.Usable() && !errors.Is(err, errOtherStore) {
		return job, fmt.Errorf("%s runs as %s; try again as that user, or as root", l, l.User)
	}
	return job, err
}

// ticksOf returns the schedule from which the run ids of l are derived, or nil.
func ticksOf(l cronLine, zone string) *schedule.Schedule {
	if l.Flags["run-id"] != nil {
		return nil
	}
	return crontab.ScheduleIn(l.Schedule(), zone)
}

// retryOptions returns the options that make a line run one tick immediately, even if that tick has
// failed, and report a skip through a message and the exit code.
func retryOptions(inv *invocation.Invocation, tick string) []string {
	options := "--standby 0 --catch-up 0 --splay 0 --replace=false" + runIDOption(tick)
	for _, name := range []string{"skipped", "done"} {
		options += fmt.Sprintf(" --exit-code %s=%d", name, config.CodeNamed(inv.Manual.ExitCodes, name))
	}

	if inv.Cfg.Attempts > 0 {
		options += " --attempts " + strconv.Itoa(inv.Cfg.Attempts)
	}
	if inv.Cfg.Rerun {
		options += " --rerun"
	}

	if !inv.Cfg.Quiet {
		options += " --quiet=false"
	}
	// Without a terminal, a run prints why it was skipped only with --verbose.
	if inv.Cfg.Verbose || (!inv.UI.Watched() && !inv.Cfg.Quiet) {
		options += " --verbose"
	}
	return strings.Fields(options)
}
