package crontab

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"

	"github.com/lockrun/lockrun/internal/ui"
)

// checkDeadLines reports the lines of an installed crontab that certainly cannot start their jobs.
// In any other crontab, such lines may suit another host.
func (c *converter) checkDeadLines(plans []*plan) {
	affected := map[string][]*plan{}

	for _, p := range plans {
		if p.locked == nil || p.directive.ok || p.directive.skip {
			continue
		}

		v := p.verdictOnThisHost() // checkStarts has already reported an invalid value
		for _, problem := range []string{p.whyNotFound(), cmp.Or(v.refusal, p.whyNoPassword(v))} {
			if problem != "" {
				affected[problem], p.isDead = append(affected[problem], p), true
			}
		}
	}

	for _, problem := range slices.Sorted(maps.Keys(affected)) {
		f := adviseOnce(affected[problem], problem)[0]
		c.report(Problem, f.Line, "%s", f.Text)
	}
}

const notInPath = "lockrun is not in the PATH that this host's cron gives to jobs, so the shell would not find it"

// whyNotFound returns the problem and its remedy if the line begins with a lockrun that cron's
// shell would not find, or else "".
func (p *plan) whyNotFound() string {
	var problem string

	switch program := p.firstProgram(); {
	case program == "lockrun" && p.lacksBareLockrun():
		problem = notInPath
	case path.IsAbs(program) && isLockrun(program, p.Program) && isMissing(program):
		problem = ui.OneLine(program) + " does not exist on this host, so the job would not start"
	default:
		return ""
	}

	// The running binary is no remedy, because it may be a build in a temporary directory.
	remedy := "write the full path of an installed lockrun"
	if i := slices.IndexFunc(standardDirs, func(dir string) bool { return isProgram(dir + "/lockrun") }); i >= 0 {
		remedy = "write " + standardDirs[i] + "/lockrun instead"
	}
	return problem + "; " + remedy + "; if --apply installed the line, correct any such call in the source file, and apply it again"
}

func isMissing(file string) bool {
	_, err := os.Stat(file)
	return errors.Is(err, os.ErrNotExist)
}

// firstWord captures the first word after any cd, unless the shell might expand it as a pattern.
var firstWord = pattern(`^(?:cd\s[^;&|]*(?:&&|;)\s*)?((?:'[^']*'|[^\s'*?[{])+)(?:\s|$)`)

// firstProgram returns the word with which the line's command begins after any cd, or "" if the
// shell computes that word.
func (p *plan) firstProgram() string {
	j := cmp.Or(p.locked, p.job)

	if m := firstWord().FindStringSubmatch(j.forShell(p.Host.Cron)); m != nil {
		if words, isLiteral := literalWords(m[1]); isLiteral && len(words) == 1 {
			return words[0]
		}
	}
	return ""
}

var plainDirs = pattern(`^/[\w./+@-]*(:/[\w./+@-]*)*$`)

// lacksBareLockrun reports whether the line's shell would certainly not find lockrun by its name.
// Another shell, or BASH_ENV, may extend the PATH.
func (p *plan) lacksBareLockrun() bool {
	hasPlainShell := !p.vars.has("SHELL") || among("sh dash bash", path.Base(p.vars.get("SHELL")))
	hasPlainPath := !p.vars.has("PATH") || plainDirs().MatchString(p.vars.get("PATH"))

	return p.PathLacksLockrun != nil && hasPlainShell && hasPlainPath && !p.vars.has("BASH_ENV") && p.PathLacksLockrun(p.vars.get("PATH"))
}

// whyNoPassword returns the problem and its remedy if the line's user is denied the password file
// of one of v's stores, or else "".
func (p *plan) whyNoPassword(v verdict) string {
	for _, st := range v.stores {
		if path.IsAbs(st.PasswordFile) && p.IsDenied(p.user, st.PasswordFile) {
			return fmt.Sprintf("the job's user cannot read the password_file %s, so the job would not start; "+
				"give that user access through the owner or group of the file and its directories", ui.OneLine(st.PasswordFile))
		}
	}
	return ""
}
