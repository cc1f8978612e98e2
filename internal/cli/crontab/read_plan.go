package crontab

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// shortWait lets a run wait for a previous run that finishes slightly late. It is shorter than any
// cron interval and than the default TTL, so that no run waits until a crashed host's lease
// expires.
const shortWait = "30s"

// plan is a job together with the lock that it has or will get.
type plan struct {
	*job // for a converted line, the job without the lockrun call
	*Options

	locked *job // the line as written, if it calls lockrun
	byHand bool // locked is hand-written rather than converted
	gaps   gaps // what locked is missing

	flags config.Flags // the line's options; for a plain line, without the extras
	// settings combines flags with the crontab's variables and the config files. It is nil for a
	// skipped or hand-written line.
	settings    *config.Input
	settingsErr error          // why lockrun would reject the settings
	stores      []config.Store // as far as they are known
	isDead      bool           // checkDeadLines has reported why the job cannot start
	script      shellscript.Script
	claim       claim
}

func (c *converter) plan(jobs []*job) (plans []*plan) {
	keys := keysOf(jobs)

	for _, j := range jobs {
		p := &plan{job: j, Options: &c.Options}
		plans = append(plans, p)

		inner, flags := c.unwrap(j)
		switch {
		case flags["schedule"] != nil:
			p.job, p.locked, p.flags = inner, j, flags
		case j.shell.wrapped():
			p.locked, p.byHand, p.flags = j, true, j.shell.calls[0].Flags
		default:
			// Always name the time zone. Otherwise a TZ variable in the crontab would affect
			// lockrun's schedule but not cron's.
			expr := "CRON_TZ=" + p.cronZone() + " " + j.times
			p.flags = config.Flags{"key": {keys[j]}, "schedule": {expr}}.Over(p.requested)
		}
		if j.directive.skip {
			continue
		}

		p.script = shellscript.Read(p.forShell(c.Host.Cron), j.vars.get)
		if p.locked != nil {
			p.gaps = c.gapsOf(j)
		}
		if !p.byHand {
			c.resolve(p)
		}
		p.claim = c.claimOf(p)
	}
	return plans
}

// resolve computes the settings that a run of p would have. Invalid options in a directive are
// errors, as they are on the command line.
func (c *converter) resolve(p *plan) {
	p.settings, p.settingsErr = c.settingsOf(p.job, p.flags)
	p.stores = p.settings.Backends
	namesStore := p.directive.flags["backend"] != nil || p.defaults.flags["backend"] != nil
	if p.settingsErr == nil && namesStore && c.CheckStores != nil {
		p.settingsErr = c.CheckStores(p.settings.Backends)
	}

	switch {
	case p.settingsErr == nil, p.locked != nil:
	case p.defaults.flags != nil && (p.directive.flags == nil || c.defaultsCauseError(p)):
		c.fail(p.defaults.line, "%s", withoutSecrets(p.settingsErr.Error()))
		p.settingsErr = nil
	case p.directive.flags != nil:
		c.fail(p.directive.line, "%s", withoutSecrets(p.settingsErr.Error()))
		p.settingsErr = nil
	}

	if p.settingsErr == nil && p.ForThisHost { // only a warning, because the config file may be at fault
		p.settingsErr = c.checkURLs(p.stores)
	}
	if isNew := p.locked == nil; p.settingsErr == nil && isNew && (start{vars: p.vars}).usesHostSettings(p.flags) && c.Jobs.HasFilesOf(p.user) {
		p.settingsErr = p.settings.CheckStoreSelected()
	}
	if p.settingsErr != nil && strings.HasPrefix(p.settingsErr.Error(), "--schedule") {
		p.settingsErr = nil // left to wrap, checkSchedule and checkStarts
	}
}

// defaultsCauseError reports whether p's settings would fail with the same error without the job's
// own directive.
func (c *converter) defaultsCauseError(p *plan) bool {
	settings, err := c.settingsOf(p.job, p.common)
	if err == nil && c.CheckStores != nil {
		err = c.CheckStores(settings.Backends)
	}
	return err != nil && err.Error() == p.settingsErr.Error()
}

func (p *plan) key() string { return p.flags.Last("key") }

func (p *plan) isConverted() bool { return p.locked != nil && !p.byHand }

// cronZone returns the time zone of the job's time fields.
func (p *plan) cronZone() string { return cmp.Or(p.vars.get("CRON_TZ"), p.Zone) }

// aboutFlag returns the description that the conversion adds automatically, or nil.
func (p *plan) aboutFlag() []string {
	if text := about(p.script, p.vars); text != "" && !p.settings.Given("about") {
		return []string{"--about", text}
	}
	return nil
}

// extras returns the other options that the conversion adds automatically.
func (p *plan) extras() (words []string) {
	for _, pair := range p.skipExitCodes() {
		if _, given := p.settings.ExitCodes[strings.TrimSuffix(pair, "=0")]; !given {
			words = append(words, "--exit-code", pair)
		}
	}
	return append(words, p.waitFlags()...)
}

// skipExitCodes returns the --exit-code values that the host's cron needs. supercronic reports
// every non-zero exit code as a failure.
func (p *plan) skipExitCodes() []string {
	if p.Host.Cron != Supercronic {
		return nil
	}
	return []string{"skipped=0", "done=0"}
}

// withoutGenerated returns the values of the option name, except those from skipExitCodes.
func (p *plan) withoutGenerated(name string, values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return name == "exit-code" && slices.Contains(p.skipExitCodes(), v) })
}

// explicitFlags returns the options of a lockrun line, except those that a conversion generates.
func (p *plan) explicitFlags() config.Flags {
	flags := config.Flags{}
	maps.Copy(flags, p.flags)
	flags["exit-code"] = p.withoutGenerated("exit-code", flags["exit-code"])

	ownStandby := flags.Last("standby") == shortWait && flags["attempts"] == nil
	ownWait := flags.Last("wait") == shortWait && (flags["standby"] != nil || flags["attempts"] != nil)

	maps.DeleteFunc(flags, func(name string, values []string) bool {
		switch name {
		case "about":
			return slices.Contains(p.generatedAbouts(), flags.Last(name))
		case "wait":
			return ownWait
		case "standby":
			return ownStandby
		}
		return name == "key" || name == "schedule" || len(values) == 0
	})
	return flags
}

// generatedAbouts returns the descriptions that this release and earlier releases derive from the
// command.
func (p *plan) generatedAbouts() []string {
	abouts := []string{about(p.script, p.vars)}
	for _, names := range []namePatterns{unicodeNames, asciiNames} {
		if earlier := names.about(p.script, p.vars, nil); earlier != "" {
			abouts = append(abouts, earlier)
		}
	}
	return abouts
}

// waitFlags returns the options that prevent a run that finishes late from causing the next tick to
// be skipped.
//
// With --wait alone, the other hosts would also wait for the current tick, and each would repeat it
// after a failure. --standby makes a failure final, but is not added if --attempts already sets the
// policy.
func (p *plan) waitFlags() (words []string) {
	s := p.settings
	if s.Replace { // --wait would limit how long --replace waits for the holder to stop
		return nil
	}

	if !s.Given("wait") {
		words = append(words, "--wait", shortWait)
	}
	if !s.Given("standby") && !s.Given("attempts") {
		words = append(words, "--standby", shortWait)
	}
	return words
}

func (p *plan) mailIsOff() bool {
	to, set := p.vars.lookup("MAILTO")
	return set && to == "" && p.Host.Cron != Supercronic // supercronic logs all output
}

// quoted splits the job's text into the argument of -c and the text that follows it.
//
// The command keeps its escapes and the input stays outside the quotes, so that cron treats both as
// before. A shell comment also stays outside, because BusyBox ends a line at the first #.
func (p *plan) quoted() (code, behind string) {
	command, input := p.command, p.input
	if p.Host.Cron.literal() {
		command, input = command+input, ""
	}

	code, comment := cutComment(command)
	if strings.HasPrefix(p.tail, "#") && input == "" {
		comment += " "
	}
	return code, comment + input + p.tail
}

// text returns the part of the converted line that follows head. The quoting never puts a backslash
// before a % or another backslash.
//
// The key comes first, because cron uses the command as the subject of its mail.
func (p *plan) text(extras []string, redirection string) string {
	requested := maps.Clone(p.flags)
	delete(requested, "key")
	delete(requested, "schedule")

	var text string
	key, end := []string{"--key", p.key()}, []string{"--schedule", p.flags.Last("schedule"), "-c"}
	for _, word := range slices.Concat([]string{p.Program}, config.AttachDashes(key), requested.Words(), extras, end) {
		text += escape(word) + " "
	}

	code, behind := p.quoted()
	return text + inQuotes(code) + redirection + behind
}
