package crontab

import (
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// neededOptions lists the options without which a lock makes a job lose or repeat work. --adopt
// writes such an option where the line shows the need, and explains it with reason.
var neededOptions = []struct {
	name, value string
	isNeeded    func(*plan) bool
	reason      string
}{
	{"slots", "60", (*plan).startsScheduler,
		"this command is itself a scheduler, whose tasks would be lost while an earlier run holds the lock; see docs/choosing.md#a-frameworks-own-scheduler"},
	{"attempts", "1", (*plan).worksElsewhere,
		"lockrun cannot stop work that runs in a container or through ssh; no host will restart an interrupted run; see docs/containers.md"},
	{"descendants", "leave", (*plan).freesChildren,
		"under flock -o, the command's background processes do not keep the lock; see docs/options.md#background-processes"},
}

var flockClose = pattern(`^(--close$|-[sexnu]*o)`)

// freesChildren reports whether the job runs under flock -o. A line that uses & is excluded, because
// its background process may be flock itself, or the work that needs the lock.
func (p *plan) freesChildren() bool {
	return !p.script.Background && !p.script.Runs("wait") && slices.ContainsFunc(p.script.Commands, func(c shellscript.Command) bool {
		var inOptions bool
		return slices.ContainsFunc(c.Words[:shellscript.ProgramIn(c.Words)], func(word string) bool {
			inOptions = path.Base(word) == "flock" || inOptions && strings.IndexAny(word, "-0123456789") == 0
			return inOptions && flockClose().MatchString(word)
		})
	})
}

// addNeededOptions adds the options that the plain job p needs to directive, its new directive. It
// omits an option that is set already or conflicts with p's settings, so that a warning remains.
func (a *adoption) addNeededOptions(p *plan, directive config.Flags) {
	key := p.key()
	if directive["key"] != nil { // a config file may have settings for the new key
		key = p.prefix + directive.Last("key")
	}
	flags := config.Flags{"key": {key}}.Over(p.flags)
	reread := rereadPastOptions([]*plan{p})[0]

	for _, option := range neededOptions {
		if p.directive.ok || !option.isNeeded(p) && !option.isNeeded(reread) {
			continue
		}

		without, _ := p.settingsOf(p.job, flags)
		_, conflict := p.settingsOf(p.job, config.Flags{option.name: {option.value}}.Over(flags))
		if !without.Given(option.name) && conflict == nil {
			directive[option.name] = []string{option.value}
			a.added[[2]string{key, option.name}] = true
		}
	}
}

// reportAddedOptions names each option that addNeededOptions wrote, and its lines.
func (a *adoption) reportAddedOptions(plans []*plan) (findings []Finding) {
	for _, option := range neededOptions {
		affected := slices.DeleteFunc(slices.Clone(plans), func(p *plan) bool {
			return !a.added[[2]string{p.key(), option.name}] || p.directive.flags[option.name] == nil
		})
		if len(affected) > 0 {
			findings = append(findings, adviseOnce(affected, "added --"+option.name+" "+option.value+", because "+option.reason)...)
		}
	}
	return findings
}
