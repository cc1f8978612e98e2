package crontab

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/ui"
)

// A hand-written line with only --key appears to work on each host. Without a store, however, each
// host has its own lock, and without a schedule, a host whose cron fires a second late finds the
// lock free and repeats the job.

// repeatOptions are the options that either prevent a repeated run or show that repeats are
// intended.
var repeatOptions = []string{"schedule", "run-id", "wait", "slots", "hold-at-least", "rerun"}

// gaps records which settings a lockrun line is missing to run its job only once.
type gaps struct{ store, schedule bool }

// gapsOf returns the settings that j is missing, except those that it may receive at run time, for
// example from a shell profile.
func (c *converter) gapsOf(j *job) (g gaps) {
	if j.shell.err != nil {
		return g
	}

	for _, call := range j.shell.calls {
		key := cmp.Or(call.Key, j.vars.get("LOCKRUN_KEY"))
		mayBePerHost := key == "" || strings.Contains(key, shellscript.Unknown)
		hasOtherSettings := call.Flags["config"] != nil || j.vars.get("LOCKRUN_CONFIG") != "" || strings.Contains(j.command, "LOCKRUN_")
		hasUnknownOptions := len(call.Command) > 0 && call.Command[0] == shellscript.Unknown
		if call.Subcommand != "run" || mayBePerHost || hasOtherSettings || hasUnknownOptions {
			continue
		}

		settings, _ := c.settingsOf(j, call.Flags)
		g.store = g.store || (!settings.Given("backend") && c.callsDirectly(j))
		g.schedule = g.schedule || !slices.ContainsFunc(repeatOptions, settings.Given)
	}
	return g
}

// missesDefaults reports whether the crontab has default options, but this hand-written line does
// not receive them and lacks a store or schedule.
func (p *plan) missesDefaults() bool {
	return p.byHand && len(p.common) > 0 && p.gaps != gaps{}
}

func checkMissingStore(p *plan, _ *jobIndex) string {
	// checkUnappliedOptions reports a --backend that is requested but not in the line. A line that
	// lockrun refuses runs on no host.
	if !p.gaps.store || p.missesDefaults() || p.requested["backend"] != nil || (p.isDead && p.settingsErr != nil) {
		return ""
	}
	return "neither this crontab line nor a config file on this host specifies a shared store, so every host would run the job; add -b NAME"
}

// unlessStaggered excludes lines that start one job several times a minute, each after its own
// sleep. With --schedule, only one of them would run.
const unlessStaggered = ", unless another line has the same key and times"

func checkMissingSchedule(p *plan, _ *jobIndex) string {
	if !p.gaps.schedule || p.missesDefaults() {
		return ""
	}
	return fmt.Sprintf("the job could run twice if one host finishes it before another host's cron starts it; add %s", p.suggestedSchedule()+unlessStaggered)
}

func (p *plan) suggestedSchedule() string {
	if p.vars.get("TZ") == "" && p.vars.get("CRON_TZ") == "" {
		return "--schedule '" + p.times + "'"
	}
	return p.zonedSchedule(p.job)
}

func checkUnappliedDefaults(p *plan, _ *jobIndex) string {
	if !p.missesDefaults() {
		return ""
	}

	var lacks, options []string
	harm := "a host whose cron fires late would run the job again"
	if p.gaps.store {
		lacks, harm = append(lacks, "store"), "every host would run the job"
		options = append(options, "-b "+ui.ShellWord(withoutURL(cmp.Or(p.common.Last("backend"), "NAME"))))
	}
	if p.gaps.schedule {
		lacks = append(lacks, "--schedule")
		options = append(options, p.suggestedSchedule())
	}

	remedy := "add " + strings.Join(options, " ")
	if directive := p.equivalentDirective(); directive != "" && !hasTestBeforeLock(p.script) {
		remedy = fmt.Sprintf(`replace the lockrun call with the job's command, without the quotes that -c needed, and write "%s" above it`, directive)
	}
	if p.gaps.schedule {
		remedy += unlessStaggered
	}
	if p.gaps.schedule && p.gaps.store {
		remedy += " (then add only " + options[0] + ")"
	}
	return fmt.Sprintf("the crontab's default options do not apply to a line that already calls lockrun; this line has no %s, so %s; %s",
		strings.Join(lacks, " and no "), harm, remedy)
}

// asAdvised returns the plan that results from following the advice for a hand-written line with
// gaps: a plain job with the line's options in a directive. For any other job it returns p.
func (p *plan) asAdvised() *plan {
	if !p.byHand || p.gaps == (gaps{}) || p.directive.ok {
		return p
	}

	j := *p.job
	j.directive.flags = p.flags
	settings, _ := p.settingsOf(p.job, p.flags.Over(p.common))

	return &plan{job: &j, Options: p.Options, settings: settings}
}

// equivalentDirective returns a directive with the key and options of the line's lockrun call, or
// "" if a directive cannot express them. It also returns "" if the call has a --hook, because a
// hook's command may contain a token.
func (p *plan) equivalentDirective() string {
	flags := maps.Clone(p.flags)
	delete(flags, "command")
	delete(flags, "schedule")

	onlyForLines := flags["run-id"] != nil || flags["rerun"] != nil || strings.Contains(strings.Join(flags.Words(), " "), shellscript.Unknown)
	if len(p.shell.calls) > 1 || flags["key"] == nil || flags["hook"] != nil || onlyForLines {
		return ""
	}

	directive := config.Flags{}
	for name, values := range flags {
		for _, value := range values {
			directive[name] = append(directive[name], withoutURL(value))
		}
	}

	key, hasPrefix := strings.CutPrefix(p.key(), p.prefix)
	if !hasPrefix || key == "" {
		key, directive["prefix"] = p.key(), []string{""}
	}
	directive["key"] = []string{key}

	return formatDirective("", directive)
}

// withoutURL redacts value if it contains a URL, which may include a secret.
func withoutURL(value string) string {
	if strings.Contains(value, "://") {
		return "..."
	}
	return value
}
