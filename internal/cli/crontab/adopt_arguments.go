package crontab

import (
	"cmp"
	"path"
	"slices"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// A short password does not look secret, but its position can show that it is no program. Only
// --adopt uses that position, and writes the result into the source file, because default keys and
// descriptions must be the same in every release.

var (
	// takesArguments matches a launcher and an option after which no program follows. With -c, a
	// shell still runs the next word.
	takesArguments  = pattern(`^((ba|da|k|z)?sh -[A-Zabd-z]*s[A-Zabd-z]*|(python3?|perl|php|ruby|node) -|php --|python3? -[bBEIOqsSu]*m.+)$`)
	startsWithDigit = pattern(`^\d`)
)

// receiverOf returns the name of the script or launcher to which words[at], a supposed program, is
// really an argument. It returns "" if there is none, or if that word is safe to show.
func receiverOf(words []string, at int, vars *variables) string {
	isSafeTask := commonTask().MatchString(words[at]) && !secretName().MatchString(words[at]) && !vars.reveals(words[at])
	if isSafeTask || isNeverSecret(words[at]) {
		return ""
	}

	var launcher, previous string
	for _, word := range words[:at] {
		isModule := pythonModule().MatchString(launcher + " " + previous)

		switch name := path.Base(word); {
		case slices.Contains(shellscript.Launchers, name), slices.Contains(shellscript.Shells, name):
			launcher = name
		case startsWithDigit().MatchString(word) && (isScript(word) || isModule):
			return name
		case takesArguments().MatchString(launcher + " " + word):
			return launcher
		}
		previous = word
	}
	return ""
}

// adoptedStandIns is like standInsOf, but also replaces the arguments that receiverOf finds.
func (p *plan) adoptedStandIns() standIns {
	return standInsBy(p.script, func(words []string, at int) string {
		return cmp.Or(standInFor(words, at), receiverOf(words, at, p.vars))
	})
}

// adoptedAbout returns the description that --adopt gives to a job whose key it invents.
func (p *plan) adoptedAbout() string {
	return unicodeNames.about(p.script, p.vars, p.adoptedStandIns())
}

// hasAdoptedAbout reports whether flags has the --about that --adopt writes in place of the default
// description.
func (p *plan) hasAdoptedAbout(flags config.Flags) bool {
	text := flags.Last("about")
	return text != "" && text == p.adoptedAbout() && text != about(p.script, p.vars)
}

// addAbout adds --about to directive, which has p's new key, if the default description might show
// an argument.
func (p *plan) addAbout(directive config.Flags) {
	text := p.adoptedAbout()
	if text == about(p.script, p.vars) {
		return
	}

	// A config file may have a description for the new key.
	settings, _ := p.settingsOf(p.job, config.Flags{"key": {p.prefix + directive.Last("key")}}.Over(p.flags))
	if !settings.Given("about") {
		directive["about"] = []string{text}
	}
}
