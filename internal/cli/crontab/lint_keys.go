package crontab

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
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
