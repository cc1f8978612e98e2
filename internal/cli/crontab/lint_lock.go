package crontab

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// hasExplicitKey reports whether the key was chosen by the user rather than generated.
func (p *plan) hasExplicitKey() bool {
	return p.directive.flags["key"] != nil || !config.IsDefaultKey(p.key())
}

var releaseDir = pattern(`/(releases|revisions|deploys|builds)/[\w.-]*\d|[/_-]20\d{6,12}(/|\s+&&)|/nix/store/|/[0-9a-f]{40}/`)

// checkUnstableKey warns about a command whose text, and therefore its generated key, is likely to
// differ between hosts.
func checkUnstableKey(p *plan, _ *jobIndex) string {
	text := os.Expand(p.command, func(name string) string { return p.vars.get(name) })

	switch {
	case p.hasExplicitKey():
	case releaseDir().MatchString(text):
		return "the key is derived from the command, which contains a release directory, " +
			"so hosts on different releases would use different keys; " + nameKey
	case p.namesThisHost(text):
		return "the key is derived from the command, which contains this host's name, " +
			"so each host would use a different key; if every host needs the job, " + markSkip + "; otherwise, " + nameKey
	}
	return ""
}

// namesThisHost requires a digit in the host's name, because "backup" may match by coincidence.
func (p *plan) namesThisHost(text string) bool {
	host, _, _ := strings.Cut(p.Host.Name, ".")
	return strings.ContainsAny(host, "0123456789") && hasWord(text, host)
}

func hasWord(text, word string) bool {
	return strings.Contains(text, word) && regexp.MustCompile(`(^|[^[:alnum:]])`+regexp.QuoteMeta(word)+`($|[^[:alnum:]])`).MatchString(text)
}

var (
	environmentName  = pattern(`(^|_)(ENV|ENVIRONMENT|STAGE|TENANT|PROFILE|SETTINGS_MODULE|DATABASE_URL|PGDATABASE)$`)
	notProduction    = pattern(`(?i)(^|[^a-z])(stag(e|ing)|dev(elopment)?|test(ing)?|qa|uat|preprod|sandbox|demo)($|[^a-z])`)
	userRelativePath = pattern(`(^|\s)(~/|cd +\w)|^\./|\$\{?(HOME|USER|LOGNAME)\b`)
)

// checkKeyIgnoresEnvironment warns if the same command in another account or deployment stage would
// be a different job but get the same generated key.
func checkKeyIgnoresEnvironment(p *plan, _ *jobIndex) string {
	fromCommand := !p.hasExplicitKey() && strings.HasPrefix(p.key(), p.name)
	if !fromCommand || p.prefix != "" {
		return ""
	}

	for _, name := range p.vars.stages {
		value, isSet := p.vars.lookup(name)
		if !isSet || strings.HasPrefix(value, "/") || strings.Contains(p.command, name) {
			continue
		}
		if notProduction().MatchString(value) || !p.System && userRelativePath().MatchString(p.command) {
			return fmt.Sprintf("crontabs that differ only in the variable %s (such as staging and production) would share this job's lock; "+
				"add --prefix NAME/ with a different name for each crontab; if it is installed, first read docs/crontab.md#if-a-key-changes", name)
		}
	}
	return ""
}

// checkManagedLine warns about a line that another tool would overwrite. It ignores a lockrun line
// with an explicit key, which that tool probably wrote.
func checkManagedLine(p *plan, _ *jobIndex) string {
	if p.manager.name == "" || p.locked != nil && p.hasExplicitKey() {
		return ""
	}

	warning := p.manager.name + " manages this line and would overwrite the lockrun call; "
	if p.manager.name == djangoCrontab {
		return warning + "each job needs its own key, but that tool has one prefix for all jobs, " +
			"so adding lockrun there can silently skip jobs; see docs/crontab.md#django-crontab"
	}
	return warning + "add lockrun in that tool's configuration instead, where each job needs its own key"
}

func checkAnsibleComment(p *plan, _ *jobIndex) string {
	if !p.manager.split {
		return ""
	}
	return `Ansible would add this job a second time, because the job is not directly below its "#Ansible:" line; ` +
		`move the "# lockrun:" comment to the end of the task's "job:" value`
}

// checkConflictingDirectives warns about contradictory directives, which suggest that a deleted
// job's directive now applies to the next job.
func checkConflictingDirectives(p *plan, _ *jobIndex) string {
	const remedy = `; if a "# lockrun:" comment is left over from a deleted job, remove it`

	switch {
	case p.directive.skipsAndLocks():
		return `the job has lock options but is also marked "# lockrun: skip", so every host would run it` + remedy
	case p.directive.twoKeys:
		return fmt.Sprintf("the job is given different values of --key, and only %q is used", p.directive.flags.Last("key")) + remedy
	}
	return ""
}

// checkQuotedDirective warns about a trailing directive that an earlier release quoted as part of
// the command.
func checkQuotedDirective(p *plan, _ *jobIndex) string {
	if _, tail := cutDirective(p.command); p.locked == nil || tail == "" {
		return ""
	}
	return `the "# lockrun:" comment is inside the quoted command, where it has no effect; move it to a line of its own above the job`
}

func checkSkippedButLocked(p *plan, _ *jobIndex) string {
	if p.locked == nil {
		return ""
	}
	return `the job is marked "# lockrun: skip" but still takes a lock, because its line already calls lockrun; ` +
		"if every host must run the job, replace the lockrun call with the job's original command, on this line only"
}

// checkUnappliedOptions warns about an existing lockrun line whose options differ from those now
// requested.
func checkUnappliedOptions(p *plan, _ *jobIndex) string {
	if p.locked == nil {
		return ""
	}

	requested := p.requested
	if p.byHand {
		requested = p.directive.flags
	}

	var names []string
	for name := range requested {
		if !among("key prefix", name) && !slices.Equal(p.withoutGenerated(name, requested[name]), p.withoutGenerated(name, p.flags[name])) {
			names = append(names, "--"+name)
		}
	}

	for name := range p.explicitFlags() {
		generated := name == "about" || (among("wait standby", name) && p.flags.Last(name) == shortWait)
		if requested[name] == nil && !generated && !p.byHand && len(p.common.Words()) > 0 {
			names = append(names, "--"+name)
		}
	}

	if !strings.HasSuffix(p.key(), requested.Last("key")) || (!p.byHand && !strings.HasPrefix(p.key(), p.prefix)) {
		names = append(names, "--key")
	}

	if names == nil {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("the job already calls lockrun, so changes to its options (%s) are not applied; %s", strings.Join(names, ", "), p.howToApplyOptions())
}

// howToApplyOptions must not lead the user to delete an option such as --attempts from a converted
// line, although that would also silence the warning.
func (p *plan) howToApplyOptions() string {
	switch {
	case p.byHand:
		return "edit the line"
	case p.restorable():
		return `create a source file with lockrun crontab --adopt, which keeps each job's key and current options in its "# lockrun:" comments, ` +
			"and make any change in those comments"
	}

	// --adopt would leave this line unchanged.
	key := strings.TrimPrefix(p.directiveForKey(p.key()), formatDirective("", nil))
	return `keep the key with ` + key + ` in the job's "# lockrun:" comment, and write each option that the job needs both there and in its lockrun call`
}

// checkInvalidSettings warns if lockrun would refuse the line's settings.
func checkInvalidSettings(p *plan, _ *jobIndex) string {
	if p.settingsErr == nil {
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
