package crontab

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// Adopt converts a crontab to a source file for --apply: the jobs without their lockrun calls, with
// the shared options in a defaults directive and a key directive above each job.
//
// After an [Error], Adopt returns "" and the line numbers refer to text. Otherwise they refer
// to the source file, which is the file that the user will edit.
func Adopt(text string, o Options) (string, []Finding) {
	o.addsKeys = true
	if converted, findings := Wrap(text, o); converted == "" {
		return "", findings
	}

	bare := o
	bare.Jobs.Flags, bare.Prefix, bare.adopting = nil, "", true

	source, a := sourceOf(text, o)
	// Plan the jobs with their new keys, because a config file may have settings for those keys.
	plans := plansOf(source, bare)
	if !a.converted {
		o.Jobs.Flags = o.Jobs.Flags.Over(failoverDefaults(plans))
		source, _ = sourceOf(text, o)
		plans = plansOf(source, bare)
	}

	converted, findings := Wrap(source, bare)
	if converted == "" {
		return "", findings
	}

	// warnChangedMeaning needs the warnings of each line, but the user sees each warning once.
	bare.grouping = true
	_, grouped := Wrap(source, bare)

	return source, slices.Concat(a.warnUnprefixedKeys(plans), a.warnNumberedKeys(plans), a.reportAddedOptions(plans),
		warnUncapturedLogs(plans), warnChangedMeaning(plans, findings), warnReinstalls(source, bare), grouped)
}

// plansOf returns the plans of all jobs that are not marked "skip".
func plansOf(text string, o Options) []*plan {
	c := &converter{Options: o}
	_, jobs := c.parse(text)

	return slices.DeleteFunc(c.plan(jobs), func(p *plan) bool { return p.directive.skip })
}

func sourceOf(text string, o Options) (string, *adoption) {
	c := &converter{Options: o}
	lines, jobs := c.parse(text)
	plans := slices.DeleteFunc(c.plan(jobs), func(p *plan) bool { return p.directive.skip })

	hasDefaults := slices.ContainsFunc(lines, isDefaults)
	a := &adoption{taken: keysInUse(plans), generated: map[string]bool{}, numbered: map[string]bool{}, numbers: map[string]int{}, added: map[[2]string]bool{}}
	a.converted = slices.ContainsFunc(plans, (*plan).isConverted)
	if !hasDefaults {
		a.shared = sharedOptions(plans)
	}

	header := c.commandLine().Over(a.shared)
	for i, line := range lines {
		if isDefaults(line) {
			lines[i] = withDefaults(line, header)
		}
	}
	for _, p := range plans {
		lines[p.line-1] = a.adopt(p, lines[p.line-1])
	}

	coversAll := hasDefaults && (len(plans) == 0 || plans[0].defaults.line > 0)
	if len(header) > 0 && !coversAll {
		lines = slices.Insert(lines, 0, formatDirective("defaults ", header), "")
	}
	return strings.Join(append(lines, ""), "\n"), a
}

// adoptedTTL lets a running job survive a restart of the store, which could not have affected the
// job before it had a lock.
const adoptedTTL = 10 * time.Minute

// failoverDefaults returns --ttl and --standby values for the defaults directive. It omits an
// option that is already set anywhere other than in a job's own directive.
func failoverDefaults(plans []*plan) config.Flags {
	plans = slices.Clone(plans)
	for i, p := range plans {
		plans[i] = p.asAdvised()
	}
	plans = slices.DeleteFunc(plans, func(p *plan) bool { return p.locked != nil })

	isUnset := func(option string) bool {
		chosen := func(p *plan) bool { return p.settings.Given(option) && p.directive.flags[option] == nil }
		return len(plans) > 0 && !slices.ContainsFunc(plans, chosen)
	}

	flags := config.Flags{}
	var timeout, blocked time.Duration
	if isUnset("ttl") {
		flags["ttl"], blocked = []string{ui.Duration(adoptedTTL)}, adoptedTTL
	}

	for _, p := range plans {
		timeout, blocked = max(timeout, p.settings.Timeout), max(blocked, p.takeoverDelay())
	}
	if isUnset("standby") && isUnset("replace") { // the options are mutually exclusive
		flags["standby"] = []string{ui.Duration(standbyFor(timeout, blocked))}
	}
	return flags
}

// adoption holds the state of adopting one crontab. The keys in its maps include their prefix.
type adoption struct {
	converted bool            // the crontab has at least one converted job
	shared    config.Flags    // options of converted jobs that become defaults
	taken     map[string]bool // keys in use
	generated map[string]bool // keys that newKey returned
	numbered  map[string]bool // generated keys that needed a numeric suffix
	numbers   map[string]int  // the last suffix used for each name

	added map[[2]string]bool // the key and name of each option that addNeededOptions wrote
}

// warnUnprefixedKeys warns about generated keys without a prefix. Such keys are short, so they are
// likely to collide with another application's keys.
func (a *adoption) warnUnprefixedKeys(plans []*plan) []Finding {
	i := slices.IndexFunc(plans, func(p *plan) bool { return p.prefix == "" && a.generated[p.key()] })
	if i < 0 {
		return nil
	}

	text := fmt.Sprintf("unprefixed keys like %q may collide with another application's keys in the store, and only one of the colliding jobs would run; "+
		"give this application its own namespace with --prefix NAME/", plans[i].key())
	return []Finding{{Line: plans[i].line, Text: text, Severity: Warning}}
}

// adopt returns the job's line for the source file, preceded by a directive if the job needs one.
func (a *adoption) adopt(p *plan, line string) string {
	directive := config.Flags{}

	switch {
	case p.locked == nil:
		if p.directive.flags["key"] == nil {
			directive["key"] = []string{a.newKey(p)}
			p.addAbout(directive)
		}
		a.addNeededOptions(p, directive)
	case p.restorable():
		line = p.head + p.command + p.input + p.tail
		directive = p.preservingDirective(p.directive.flags.Over(p.common.Over(a.shared)))
	}

	if len(directive) == 0 {
		return line
	}
	return formatDirective("", directive) + "\n" + line
}

func keysInUse(plans []*plan) map[string]bool {
	taken := map[string]bool{}
	for _, p := range plans {
		taken[p.key()] = true
		for _, call := range p.shell.calls {
			taken[call.Key] = true
		}
	}
	return taken
}

// newKey returns a readable key that is unique within the crontab. The result excludes the prefix.
func (a *adoption) newKey(p *plan) string {
	name := p.adoptedName()

	key := name
	for n := max(2, a.numbers[p.prefix+name]); a.taken[p.prefix+key]; n++ {
		key, a.numbers[p.prefix+name] = fmt.Sprintf("%s-%d", name, n), n
	}

	a.taken[p.prefix+key], a.generated[p.prefix+key] = true, true
	a.numbered[p.prefix+key] = key != name
	return key
}

// restorable reports whether a converted line can be rewritten as a plain line and a directive
// without changing its meaning. Adopt leaves other lockrun lines unchanged.
func (p *plan) restorable() bool {
	if p.locked == nil || p.byHand || p.flags["run-id"] != nil || p.flags["rerun"] != nil {
		return false
	}

	if _, quotedDirective := cutDirective(p.command); quotedDirective != "" {
		return false
	}
	for name, values := range p.directive.flags { // the line or directive may have been edited
		edited := !among("key prefix hook exit-code with with-slot", name) && !p.isOmitted(name) && !slices.Equal(values, p.flags[name])
		if edited || (name == "key" && p.key() != p.prefix+p.directive.flags.Last("key")) {
			return false
		}
	}

	had, err := p.ticksOf(p.job, p.flags.Last("schedule"))
	sameZone := err == nil && schedule.SameZone(had.Zone(), p.cronZone())

	return sameZone && schedule.Same(p.flags.Last("schedule"), p.times)
}

// preservingDirective returns the directive options that preserve a converted job's key and
// options. It omits those that base already provides.
func (p *plan) preservingDirective(base config.Flags) config.Flags {
	directive := p.explicitFlags()

	key, hasPrefix := strings.CutPrefix(p.key(), p.prefix)
	if !hasPrefix || key == "" {
		key, directive["prefix"] = p.key(), []string{""}
	}
	directive["key"] = []string{key}

	maps.DeleteFunc(directive, func(name string, values []string) bool { return slices.Equal(values, base[name]) })
	return directive
}

// sharedOptions returns the options that all converted jobs have in common. If the crontab also has
// plain jobs, which would inherit these options, it returns only --backend and --config.
func sharedOptions(plans []*plan) (shared config.Flags) {
	hasPlain := slices.ContainsFunc(plans, func(p *plan) bool { return p.locked == nil })

	for _, p := range plans {
		if !p.restorable() {
			continue
		}

		own := p.explicitFlags()
		if shared == nil {
			shared = own
		}
		maps.DeleteFunc(shared, func(name string, values []string) bool {
			isOwn := config.IsPerJob(name) || p.directive.flags[name] != nil || !slices.Equal(values, own[name])
			return isOwn || (hasPlain && !among("backend config", name))
		})
	}
	return shared
}

func isDefaults(line string) bool { return defaultsForm().MatchString(strings.Trim(line, blanks)) }

// withDefaults merges more into the defaults directive in line. If that changes no option, line is
// returned as written.
func withDefaults(line string, more config.Flags) string {
	had, _ := defaultsIn(strings.Trim(line, blanks)) // already validated by Wrap

	if all := more.Over(had); !maps.EqualFunc(all, had, slices.Equal) {
		return formatDirective("defaults ", all)
	}
	return line
}

// formatDirective formats flags as a "# lockrun:" comment. kind is "" or "defaults ".
func formatDirective(kind string, flags config.Flags) string {
	var words []string
	for _, name := range []string{"key", "prefix"} {
		if flags[name] != nil {
			words = append(words, "--"+name, flags.Last(name))
		}
	}

	others := maps.Clone(flags)
	delete(others, "key")
	words = append(config.AttachDashes(words), others.Words()...)

	for i, word := range words {
		words[i] = ui.ShellWord(word)
	}
	return "# lockrun: " + kind + strings.Join(words, " ")
}
