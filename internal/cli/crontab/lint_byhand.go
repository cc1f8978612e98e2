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

// A line with only a key runs, and looks right on each host. But without a store each host locks only itself, and without a
// schedule the lock is free again for a host that comes a second late.

// repeatsOnPurpose are the options with which a line runs only once anyway, or is meant to run again.
var repeatsOnPurpose = []string{"schedule", "run-id", "wait", "slots", "hold-at-least", "rerun"}

// gaps is what a line with a lock lacks to run its job once.
type gaps struct{ store, schedule bool }

// gapsOf leaves out what the line may get only as it runs, as from a profile.
func (f *filter) gapsOf(j *job) (g gaps) {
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

		settings, _ := f.Jobs.Resolve(call.Flags, j.vars.forLockrun()) // a wrong value still counts as given
		g.store = g.store || (!settings.Given("backend") && f.callsDirectly(j))
		g.schedule = g.schedule || !slices.ContainsFunc(repeatsOnPurpose, settings.Given)
	}
	return g
}

// missesDefaults reports whether somebody has given options for all jobs, which this line needs and does not get.
func (p *plan) missesDefaults() bool {
	return p.byHand && len(p.common) > 0 && p.gaps != gaps{}
}

func noSharedStore(p *plan, _ *others) string {
	if !p.gaps.store || p.missesDefaults() || p.asked["backend"] != nil { // keepsOptions speaks of the last
		return ""
	}
	return "neither this crontab line nor a config file on this host specifies a shared store, so every host would run the job; add -b NAME"
}

func lateHost(p *plan, _ *others) string {
	if !p.gaps.schedule || p.missesDefaults() {
		return ""
	}
	return fmt.Sprintf("the job could run twice if one host finishes it before another host's cron starts it; add --schedule '%s'", p.ownSchedule())
}

func (p *plan) ownSchedule() string {
	if p.vars.get("TZ") == "" && p.vars.get("CRON_TZ") == "" {
		return p.times
	}
	return "CRON_TZ=" + p.cronZone() + " " + p.times
}

func beyondDefaults(p *plan, _ *others) string {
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
		options = append(options, "--schedule '"+p.ownSchedule()+"'")
	}

	remedy := "add " + strings.Join(options, " ")
	if mark := p.markInPlaceOfCall(); mark != "" {
		remedy = fmt.Sprintf(`remove lockrun and its options from the line, and write "%s" above it`, mark)
	}
	return fmt.Sprintf("the crontab's default options do not apply to a line that already calls lockrun; this line has no %s, so %s; %s",
		strings.Join(lacks, " and no "), harm, remedy)
}

// asAdvised returns the plain job that a line with gaps is told to become, with its options in a mark. Any other job stays.
func (p *plan) asAdvised() *plan {
	if !p.byHand || p.gaps == (gaps{}) || p.mark.ok {
		return p
	}

	j := *p.job
	j.mark.flags = p.flags
	settings, _ := p.Jobs.Resolve(p.flags.Over(p.common), p.vars.forLockrun())

	return &plan{job: &j, Options: p.Options, settings: settings}
}

// markInPlaceOfCall returns the comment that gives the plain job the key and the options of the line's call, or "" if none can.
func (p *plan) markInPlaceOfCall() string {
	flags := maps.Clone(p.flags)
	delete(flags, "command")
	delete(flags, "schedule")

	onlyForLines := flags["run-id"] != nil || flags["rerun"] != nil || strings.Contains(strings.Join(flags.Words(), " "), shellscript.Unknown)
	if len(p.shell.calls) > 1 || flags["key"] == nil || onlyForLines {
		return ""
	}

	mark := config.Flags{}
	for name, values := range flags {
		for _, value := range values {
			mark[name] = append(mark[name], withoutURL(value))
		}
	}

	key, hasPrefix := strings.CutPrefix(p.key(), p.prefix)
	if !hasPrefix || key == "" {
		key, mark["prefix"] = p.key(), []string{""}
	}
	mark["key"] = []string{key}

	return comment("", mark)
}

// withoutURL keeps a value out of a message if it may have a secret.
func withoutURL(value string) string {
	if strings.Contains(value, "://") {
		return "..."
	}
	return value
}
