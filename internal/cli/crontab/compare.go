package crontab

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// ChangeKind is the effect of installing a crontab on one job or environment variable.
type ChangeKind string

// --apply prints these values in its list of changes.
const (
	Added   ChangeKind = "new"
	Changed ChangeKind = "changed"
	Removed ChangeKind = "gone"
)

// Change is one difference between the installed crontab and its replacement. Name and Detail never
// contain a variable's value, or an argument that may be secret.
type Change struct {
	Kind   ChangeKind
	Name   string // the key, the variable's name, or a description of the line
	Detail string
	Line   int // in the installed crontab for a removed job, and otherwise in the new crontab

	Stray    bool      // a removed job that seems to belong to this host alone
	Detaches bool      // the job gains a lock that has the problem [DetachedWork]
	Retiming *Retiming // nil for most jobs

	Key, About string // "" for a line without a lock
	NewKey     bool   // Key is not in the installed crontab
	Adopted    bool   // an installed job gains a lock, and About is generated
	// Retired is set for a removed job whose key can be deleted from the store. A key under another
	// prefix is not retired, because another application may use it.
	Retired bool
	Flags   config.Flags  // the line's options
	Store   *config.Store // the main store; nil if unknown

	generatedAbouts []string
}

// IsDescribedAs reports whether about is the job's description, or the description that an earlier
// release generated for the job.
func (c Change) IsDescribedAs(about string) bool {
	isGenerated := slices.Contains(c.generatedAbouts, c.About)
	return about == c.About || (isGenerated && slices.Contains(c.generatedAbouts, about))
}

// IsLiteral reports whether a command can name the job's key and stores, because the shell computes
// none of them.
func (c Change) IsLiteral() bool {
	return !isComputed(c.Key) && !slices.ContainsFunc(slices.Concat(c.Flags["backend"], c.Flags["record"], c.Flags["fallback"]), isComputed)
}

// entry is a crontab line that runs a command, in the form that Compare uses.
type entry struct {
	line                      int
	text                      string
	key, user, times, command string   // command excludes the lockrun call
	about                     string   // generated from command
	steps                     string   // see stepsOf
	operands                  []string // see operandsOf
	selectors                 []string // see operandsOf
	variables                 uint64   // digest of the variables set above the line
	plan                      *plan    // nil for @reboot and invalid lines
	planOrReboot              *plan    // like plan, but also set for @reboot lines
}

// Compare returns the changes that result from replacing the crontab old with the converted crontab
// next. The findings report jobs that would run twice, and are a [Risk] if a key changes or a job
// loses its lock by accident. With o.ForThisHost, they include each [Fault] that next introduces.
func Compare(old, next string, o Options) ([]Change, []Finding) {
	before, varsBefore := entriesOf(old, o)
	after, varsAfter := entriesOf(next, o)

	variables := changedVariables(varsBefore, varsAfter)
	r := newRollout(before, after, o)

	var changes []Change
	for _, e := range after {
		was := r.predecessor[e]
		switch {
		case was == nil || was.text != e.text:
			changes = append(changes, e.replacing(was))
		case variables == nil && was.variables != e.variables:
			changes = append(changes, e.change(Changed, "environment variables"))
		}
		r.check(e)
	}
	r.checkFaults(before)

	prefixes := map[string]bool{}
	for _, e := range after {
		if e.key != "" {
			prefixes[e.plan.common.Last("prefix")] = true
		}
	}

	strays := 0
	for _, e := range r.gone {
		c := e.change(Removed, e.when())
		if c.Stray = strays < maxCandidates && r.isStray(e); c.Stray { // each search reads all of after
			strays++
		}
		c.Retired = e.key != "" && e.isUnder(prefixes) && c.IsLiteral()
		changes = append(changes, c)
	}
	return append(changes, variables...), r.sorted()
}

// isUnder reports whether e's key has one of prefixes. It is also true if prefixes is empty, which
// means that the new crontab has no locked jobs.
func (e *entry) isUnder(prefixes map[string]bool) bool {
	return len(prefixes) == 0 || prefixes[e.plan.common.Last("prefix")] && strings.HasPrefix(e.key, e.plan.prefix)
}

// HasJobs reports whether a crontab has a line that starts a command.
func HasJobs(text string) bool {
	for line := range strings.Lines(toUnixText(text)) {
		if isJob(line) {
			return true
		}
	}
	return false
}

// entriesOf returns the entries of a crontab, and every value assigned to each variable.
func entriesOf(text string, o Options) (all []*entry, vars map[string][]string) {
	c := &converter{Options: o, lenient: true}
	lines, jobs := c.parse(text)

	plans := map[int]*plan{}
	for _, p := range c.plan(jobs) {
		plans[p.line] = p
	}

	withReboots := maps.Clone(plans)
	for _, p := range c.atReboot {
		withReboots[p.line] = p
	}

	vars = map[string][]string{}
	var digest uint64
	for i, line := range lines {
		content := strings.Trim(line, blanks)

		switch name, value, isSet := cutAssignment(content); {
		case isSet:
			if earlier := vars[name]; earlier != nil {
				digest -= digestOf(name, earlier[len(earlier)-1])
			}
			digest += digestOf(name, value)
			vars[name] = append(vars[name], value)
		case content != "" && content[0] != '#':
			e := c.entryOf(i+1, content, plans[i+1])
			e.variables, e.planOrReboot = digest, withReboots[i+1]
			all = append(all, e)
		}
	}
	return all, vars
}

func digestOf(name, value string) uint64 {
	sum := sha256.Sum256([]byte(name + "=" + value))
	return binary.BigEndian.Uint64(sum[:])
}

func (c *converter) entryOf(line int, text string, p *plan) *entry {
	e := &entry{line: line, text: text, plan: p}

	e.times, e.command = cutTimes(text)
	if c.System {
		e.user, e.command = cutFields(e.command, 1)
	}

	switch {
	case p == nil:
	case p.byHand:
		e.key, e.command = p.key(), cmp.Or(p.flags.Last("command"), strings.Join(p.shell.calls[0].Command, " "))
	case p.locked != nil:
		e.key, e.command = p.key(), p.command+p.input
	default:
		e.command = p.command + p.input
	}

	e.command = strings.TrimRight(e.command, blanks)
	e.steps = stepsOf(e.command)
	if p != nil && p.byHand { // include the commands around the lockrun call
		e.steps += stepsOf(p.command)
	}
	if len(e.command) <= maxCommand {
		code, _ := cutInput(e.command)
		e.about = about(shellscript.Read(unescape(code), nil), nil)
		e.operands, e.selectors = operandsOf(e.command)
	}
	return e
}

// replacing returns the Change for replacing was with e. was is nil for a new job.
func (e *entry) replacing(was *entry) Change {
	c := e.change(Added, e.when())
	if was != nil {
		c = e.change(Changed, differences(was, e))
		c.Retiming = retimingOf(was, e)
	}

	c.Detaches = e.locksDetachedWork() && !was.locksDetachedWork()
	c.NewKey = e.key != "" && (was == nil || was.key == "")
	c.Adopted = c.NewKey && was != nil && !was.isSkipped() && (e.plan.explicitFlags()["about"] == nil || e.plan.hasAdoptedAbout(e.plan.flags))
	return c
}

func (e *entry) change(kind ChangeKind, detail string) Change {
	c := Change{Kind: kind, Name: cmp.Or(e.key, e.about, "a line"), Detail: detail, Line: e.line, Key: e.key}
	if e.key == "" {
		return c
	}

	c.About, c.Flags = e.plan.flags.Last("about"), e.plan.flags
	c.generatedAbouts = append(e.plan.generatedAbouts(), e.plan.adoptedAbout())
	if s := e.plan.settings; s != nil && len(s.Backends) > 0 {
		c.Store = &s.Backends[0]
	}
	return c
}

func (e *entry) when() string {
	if e.key == "" {
		return e.times + ", without a lock"
	}
	return e.times
}

// differences describes how two versions of a job's line differ.
func differences(was, e *entry) string {
	var parts []string
	if was.key == "" && e.key != "" {
		parts = append(parts, "gets a lock")
	}
	if was.command != e.command {
		parts = append(parts, "command")
	}
	if was.user != e.user {
		parts = append(parts, "user")
	}

	if was.key != "" {
		parts = append(parts, changedOptions(was.plan.explicitFlags(), e.plan.explicitFlags())...)
	}

	switch {
	case e.hasOtherTimes(was):
		parts = append(parts, "times, now "+e.times)
	case was.key != "" && was.times == e.times && was.plan.flags.Last("schedule") != e.plan.flags.Last("schedule"):
		parts = append(parts, "schedule, now "+cmp.Or(e.plan.flags.Last("schedule"), "none"))
	}

	return cmp.Or(strings.Join(parts, ", "), "text of the line")
}

func changedOptions(was, now config.Flags) (names []string) {
	for _, name := range differingNames(was, now) {
		if name != "command" {
			names = append(names, "--"+name)
		}
	}
	return names
}

func changedVariables(was, now map[string][]string) (changes []Change) {
	for _, name := range differingNames(was, now) {
		c := Change{Kind: Changed, Name: name, Detail: "environment variable"}
		if was[name] == nil {
			c.Kind = Added
		} else if now[name] == nil {
			c.Kind = Removed
		}
		changes = append(changes, c)
	}
	return changes
}

func differingNames(a, b map[string][]string) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)

	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Equal(a[name], b[name]) })
}
