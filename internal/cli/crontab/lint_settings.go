package crontab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// checkInvalidSettings warns if lockrun would refuse the line's settings.
func checkInvalidSettings(p *plan, _ *jobIndex) string {
	if p.settingsErr == nil || p.isDead {
		return ""
	}
	return wouldNotStart + ui.OneLine(withoutSecrets(p.settingsErr.Error())) + " (assuming this host's configuration)"
}

// checkUndefinedStore warns about a store name that no local config file defines, if the crontab is
// for this host.
func checkUndefinedStore(p *plan, _ *jobIndex) string {
	if p.byHand && p.directive.ok {
		return ""
	}

	for _, st := range p.stores {
		// A store named on the command line gets a separate warning.
		if p.ForThisHost && st.IsUndefined() && !slices.Contains(p.Jobs.Flags["backend"], st.URL) {
			return describeUndefined(st, "define it")
		}
	}
	return ""
}

func describeUndefined(st config.Store, remedy string) string {
	if commandLike().MatchString(st.URL) && config.IsVariable(st.From) {
		return "the value of " + st.From + " is neither a URL nor the name of a store, so the job would not start; " + oneValuePerLine
	}
	return fmt.Sprintf("no config file on this host defines [backends.%s], so the job would not start; %s", unlessCommand(st.URL), remedy)
}

// hasStandby reports whether the user configured a standby for failover. The short standby that the
// conversion adds does not count.
func (p *plan) hasStandby() bool {
	return p.settings.Standby > 0 && p.flags.Last("standby") != shortWait
}

// checkShortStandby warns if standby hosts could stop waiting before a crashed run's key becomes
// free.
func checkShortStandby(p *plan, _ *jobIndex) string {
	s, blocked := p.settings, p.takeoverDelay()
	if !p.hasStandby() || s.Timeout == 0 || s.Standby > s.Timeout+blocked {
		return ""
	}

	return fmt.Sprintf("--standby %s is too short for --timeout %s: if a host crashes late in a run, "+
		"the other hosts stop waiting before its lease expires, and none takes over; "+
		"use --standby %s", ui.Duration(s.Standby), ui.Duration(s.Timeout), ui.Duration(standbyFor(s.Timeout, blocked)))
}

// takeoverDelay returns how long the job's key stays blocked after its holder crashes.
func (p *plan) takeoverDelay() time.Duration { return max(p.settings.TTL, p.settings.LockDelay) }

// standbyFor returns a standby duration that is well above timeout + blocked.
func standbyFor(timeout, blocked time.Duration) time.Duration { return max(2*timeout, 3*blocked) }

// checkStandbyAtShutdown warns that a standby can start its job while supercronic shuts down,
// because supercronic waits for its jobs without signalling them.
func checkStandbyAtShutdown(p *plan, _ *jobIndex) string {
	if p.Host.Cron != Supercronic || !p.hasStandby() {
		return ""
	}
	return "supercronic does not stop --standby runs when it shuts down, so this job could start during the shutdown; " +
		"before you stop supercronic, run lockrun pause --host NAME with this job's --backend"
}

func checkPasswordInURL(p *plan, _ *jobIndex) string {
	for _, name := range []string{"backend", "record", "fallback", "pushgateway", "trace", "ping"} {
		remedy := "move the URL to the config file"
		if name == "ping" { // a URL for all jobs would be reported by checkSharedReport
			remedy += `, under [jobs."KEY"]`
		}
		if among("backend record fallback", name) { // a run rereads a changed password_file
			remedy = "define the store in the config file and set its password_file"
		}

		for _, url := range p.flags[name] {
			if hasPassword(url) {
				return fmt.Sprintf("--%s contains a password, which cron would expose in its log and in email; %s", name, remedy)
			}
		}
	}
	return ""
}

var passwordInURL = pattern(`^\w+://[^/@]*:[^/@]+@`)

func hasPassword(url string) bool {
	if !strings.Contains(url, "://") {
		return false
	}

	safe := backends.WithoutSecrets(url)
	return safe != "" && safe != url || passwordInURL().MatchString(url)
}

// hasMonitoring reports whether a run reports its result other than through cron.
func (p *plan) hasMonitoring() bool {
	return slices.ContainsFunc([]string{"hook", "ping", "pushgateway", "metrics-file", "trace"}, func(name string) bool {
		variable := "LOCKRUN_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		return p.flags[name] != nil || p.vars.get(variable) != "" || p.settings != nil && p.settings.Given(name)
	})
}

func checkMailDisabled(p *plan, _ *jobIndex) string {
	if !p.mailIsOff() || p.hasMonitoring() {
		return ""
	}
	return "MAILTO is empty, so nobody is notified when a store outage prevents jobs from running; set MAILTO, or add --hook unavailable=COMMAND"
}
