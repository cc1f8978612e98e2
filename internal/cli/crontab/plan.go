package crontab

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// shortWait lets a run wait for the last one, if that ends a moment late. It is shorter than any interval of cron, and
// than the default TTL, so nobody waits until the lease of a dead host has run out.
const shortWait = "30s"

// plan is a job together with the lock that it gets, or has.
type plan struct {
	*job // without the lock, if the line is as lockrun writes them
	*Options

	locked *job // the line as it stands, if it has a lock
	byHand bool // and it is not as lockrun writes them
	gaps   gaps // of that line

	flags    config.Flags  // of its line, but for those that a new line gets unasked
	settings *config.Input // with its variables and the config files; nil for a skipped job, or one wrapped by hand
	refusal  error         // why lockrun would reject them
	script   shellscript.Script
}

func (f *filter) plan(jobs []*job) (plans []*plan) {
	keys := keysOf(jobs)

	for _, j := range jobs {
		p := &plan{job: j, Options: &f.Options}
		plans = append(plans, p)

		inner, flags := f.unwrap(j)
		switch {
		case flags["schedule"] != nil:
			p.job, p.locked, p.flags = inner, j, flags
		case j.shell.wrapped():
			p.locked, p.byHand, p.flags = j, true, j.shell.calls[0].Flags
		default:
			// The schedule always names the zone. Otherwise a TZ in the crontab would count for lockrun, but not for cron.
			expr := "CRON_TZ=" + p.cronZone() + " " + j.times
			p.flags = config.Flags{"key": {keys[j]}, "schedule": {expr}}.Over(p.asked)
		}
		if j.mark.skip {
			continue
		}

		p.script = shellscript.Read(p.forShell(f.Host.Cron), j.vars.get)
		if p.locked != nil {
			p.gaps = f.gapsOf(j)
		}
		if !p.byHand {
			f.resolve(p)
		}
	}
	return plans
}

// resolve finds the settings that a run would have. Wrong options in a mark are as fatal as on the command line.
func (f *filter) resolve(p *plan) {
	env := p.vars.forLockrun()

	p.settings, p.refusal = f.Jobs.Resolve(p.flags, env)
	namesStore := p.mark.flags["backend"] != nil || p.defaults.flags["backend"] != nil
	if p.refusal == nil && namesStore && f.CheckStores != nil {
		p.refusal = f.CheckStores(p.settings.Backends)
	}

	switch {
	case p.refusal == nil, p.locked != nil:
	case p.defaults.flags != nil && (p.mark.flags == nil || f.refusesDefaults(p, env)):
		f.fail(p.defaults.line, "%v", p.refusal)
	case p.mark.flags != nil:
		f.fail(p.mark.line, "%v", p.refusal)
	}
}

// refusesDefaults reports whether a job would be refused for the same reason without its mark.
func (f *filter) refusesDefaults(p *plan, env []string) bool {
	settings, err := f.Jobs.Resolve(p.common, env)
	if err == nil && f.CheckStores != nil {
		err = f.CheckStores(settings.Backends)
	}
	return err != nil && err.Error() == p.refusal.Error()
}

func (p *plan) key() string { return p.flags.Last("key") }

func (p *plan) isConverted() bool { return p.locked != nil && !p.byHand }

// cronZone returns the zone of the job's times.
func (p *plan) cronZone() string { return cmp.Or(p.vars.get("CRON_TZ"), p.Zone) }

// extras returns the options that a line gets unasked.
func (p *plan) extras() (words []string) {
	if text := about(p.script, p.vars); text != "" && !p.settings.Given("about") {
		words = []string{"--about", text}
	}

	for _, pair := range p.quietSkips() {
		if _, given := p.settings.ExitCodes[strings.TrimSuffix(pair, "=0")]; !given {
			words = append(words, "--exit-code", pair)
		}
	}
	return append(words, p.waits()...)
}

// quietSkips returns the values of --exit-code that the cron needs. supercronic reports each code but 0 as a failure.
func (p *plan) quietSkips() []string {
	if p.Host.Cron != Supercronic {
		return nil
	}
	return []string{"skipped=0", "done=0"}
}

// withoutOwn returns the values of an option without those of quietSkips.
func (p *plan) withoutOwn(name string, values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return name == "exit-code" && slices.Contains(p.quietSkips(), v) })
}

// chosen returns the options of a line with a lock that somebody has asked for. A conversion makes the others by itself.
func (p *plan) chosen() config.Flags {
	flags := config.Flags{}
	maps.Copy(flags, p.flags)
	flags["exit-code"] = p.withoutOwn("exit-code", flags["exit-code"])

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

// generatedAbouts returns the descriptions that this release and earlier releases derive from the command.
func (p *plan) generatedAbouts() []string {
	abouts := []string{about(p.script, p.vars)}
	if earlier := asciiNames.about(p.script, p.vars); earlier != "" {
		abouts = append(abouts, earlier)
	}
	return abouts
}

// waits returns the options that keep a late end from costing the next tick.
//
// With --wait alone, the other hosts would also wait for this tick, and each would repeat it after a failure. --standby
// makes a failure final. Whoever has set --attempts has decided that already.
func (p *plan) waits() (words []string) {
	s := p.settings
	if s.Replace { // a wait would limit how long --replace lets the holder stop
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
	return set && to == "" && p.Host.Cron != Supercronic // which logs all output
}

// quoted splits the job's text into what goes into the quotes of -c, and what stays behind them.
//
// The command keeps its escapes and the input its place, so that cron treats both as before. The comment stays outside,
// since BusyBox ends a line at the first #.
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

// text returns the line behind its head. The quotes never put a backslash in front of a % or of another backslash.
//
// The key comes first, because cron makes the line the subject of its mails.
func (p *plan) text(extras []string, redirection string) string {
	asked := maps.Clone(p.flags)
	delete(asked, "key")
	delete(asked, "schedule")

	var text string
	key, end := []string{"--key", p.key()}, []string{"--schedule", p.flags.Last("schedule"), "-c"}
	for _, word := range slices.Concat([]string{p.Program}, key, asked.Words(), extras, end) {
		text += escape(word) + " "
	}

	code, behind := p.quoted()
	return text + inQuotes(code) + redirection + behind
}
