package crontab

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

const (
	wouldNotStart = "lockrun would not start the job: "
	cutAtPercent  = `cron ends the command at the first %, so escape each one as \%`
)

// checkStarts validates p's lockrun calls as a run would. A value that no run accepts is an error.
// Another host's configuration may cure any other refusal, so that is left in p for a lint warning.
func (c *converter) checkStarts(p *plan) {
	if p.locked.isRefused {
		p.settingsErr = nil
		return
	}

	for _, s := range c.startsOf(p.locked) {
		call, err := inspect(c.Commands, s.argv)
		if call.Subcommand != "run" || call.Flags["help"] != nil || !s.showsOptions(call, err) {
			continue
		}
		if err != nil { // only a warning, because an unrelated tool is also called lockrun
			p.settingsErr = err
			return
		}

		literal := maps.Clone(call.Flags)
		maps.DeleteFunc(literal, func(name string, values []string) bool {
			return name != "command" && slices.ContainsFunc(values, isComputed)
		})
		if err := c.Jobs.CheckValues(literal); err != nil {
			c.report(Problem, p.line, wouldNotStart+"%s", withoutSecrets(err.Error()))
			p.settingsErr = nil
			return
		}

		if len(literal) == len(call.Flags) && s.usesHostSettings(call.Flags) && c.Jobs.HasFilesOf(p.user) {
			stores, err := c.Jobs.CheckRun(call, s.vars.forLockrun())
			if c.isCutShort(p.locked, s, call) {
				err = errors.New(cutAtPercent)
			}
			p.stores = append(p.stores, stores...)
			p.settingsErr = cmp.Or(err, c.checkURLs(stores), p.settingsErr)
		}
	}
}

// verdict is what lockrun would certainly make of a line's settings on this host.
type verdict struct {
	invalidValue string         // the error that checkStarts reports on any host
	refusal      string         // why this host's configuration would not start the job
	stores       []config.Store // those that the job would use, as far as they are certain
}

// otherLockrun matches the required option of an unrelated program that is also called lockrun.
var otherLockrun = pattern(`lockrun( +-\S+)* +(--lockfile|-L)`)

// verdictOnThisHost checks the settings of a line that calls lockrun, for --apply and --check.
func (p *plan) verdictOnThisHost() verdict {
	// Starting from nothing, checkStarts finds only what no other config file or variable can cure.
	c, fresh := &converter{Options: *p.Options}, *p
	fresh.settingsErr, fresh.stores = nil, nil
	c.checkStarts(&fresh)

	v := verdict{stores: fresh.stores}
	switch undefined := slices.IndexFunc(v.stores, config.Store.IsUndefined); {
	case len(c.findings) > 0:
		return verdict{invalidValue: c.findings[0].Text}
	case p.HasOtherSettings != nil && p.HasOtherSettings(p.user):
		return verdict{}
	case fresh.settingsErr != nil && !otherLockrun().MatchString(p.locked.command):
		v.refusal = checkInvalidSettings(&fresh, nil)
	case undefined >= 0:
		v.refusal = describeUndefined(v.stores[undefined], "use the same store name in the crontab and in the config file")
	}
	return v
}

// inspect is like config.Inspect, but does not take a computed word before "--" for a stray one,
// because in "lockrun $OPTIONS -- job" that word stands for options.
func inspect(subcommands config.Commands, argv []string) (config.Call, error) {
	call, err := config.Inspect(subcommands, argv)
	if len(call.Command) > 0 && isComputed(call.Command[0]) {
		err = nil
	}
	return call, err
}

// isCutShort reports whether cron ends j's command within the options of call, the result of parsing
// s.argv.
func (c *converter) isCutShort(j *job, s start, call config.Call) bool {
	command, input := c.Host.Cron.split(j.command + j.input)
	endsLine := len(s.argv) > 0 && strings.HasSuffix(strings.TrimRight(command, `'" `), s.argv[len(s.argv)-1])
	return input != "" && endsLine && len(call.Command) == 0 && call.Flags["command"] == nil
}

func (c *converter) checkURLs(stores []config.Store) (err error) {
	for _, st := range stores {
		if c.CheckURL != nil && st.URL != "" && !st.IsUndefined() {
			err = cmp.Or(err, c.CheckURL(st))
		}
	}
	return err
}

// showsOptions reports whether no computed word can add or remove an option. call and err are the
// result of parsing s.argv.
func (s start) showsOptions(call config.Call, err error) bool {
	options := s.argv[:len(s.argv)-len(call.Command)]
	mayContinue := len(call.Command) > 0 && !slices.Contains(options, "--") && strings.HasPrefix(call.Command[0], shellscript.Unknown)
	if err != nil {
		return !slices.ContainsFunc(options, isComputed)
	}
	return !mayContinue && !strings.Contains(strings.Join(options, " "), anyWords)
}

// usesHostSettings reports whether a run with flags gets its other settings only from the
// crontab's variables and this host's usual config files. TZ counts too, because it decides whether
// a run id is a tick.
func (s start) usesHostSettings(flags config.Flags) bool {
	hasOtherFile := flags["config"] != nil || s.vars.get("LOCKRUN_CONFIG")+s.vars.get("HOME")+s.vars.get("XDG_CONFIG_HOME") != ""
	hasOtherTicks := flags["run-id"] != nil && s.vars.get("TZ") != ""
	return s.vars != nil && !hasOtherFile && !hasOtherTicks
}
