package crontab

import (
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// This file keeps secrets out of the reasons for refusals, which often end up in the logs of CI.

var (
	quotedText    = pattern(`"([^"\\]|\\.)*"`)
	quotedURL     = pattern(`://[^"]*"|\.\.\."`) // a shortened value may continue with a URL
	bareURL       = pattern(`\S*://\S*`)
	unknownOption = pattern(`^unknown option -+(.*?)(; (if you are migrating.*|[^;]*))$`)
	adviceStart   = pattern(`; | like |$`)

	// A value with a blank or an equals sign may be a misplaced command or assignment. Quoting turns
	// other white space into an escape sequence.
	commandLike    = pattern(`[\s=\\]`)
	quotedCommand  = pattern(`^[^;"]*"[^"]*[\s=\\]`) // text after a semicolon is advice
	shellWord      = pattern(`('[^']*'|\\.|[^\s'])+`)
	commandInTimes = pattern(`^[^\d*~@]|\s-|=|://`)
)

// oneValuePerLine is the remedy for a variable whose value matches commandLike, and is omitted.
const oneValuePerLine = "a value extends to the end of its line, so move any comment or second assignment to another line"

// shellError returns the text of j.shell.err without secrets. An unknown option may contain the
// value of a variable, as in -p$PASSWORD.
func (j *job) shellError() string {
	reason := j.shell.err.Error()
	if m := unknownOption().FindStringSubmatch(reason); m != nil && !strings.Contains(j.command, m[1]) {
		reason = "unknown option ..." + m[2]
	}
	return withoutSecrets(reason)
}

// scheduleError describes err, the fault of j's --schedule value expr, without secrets.
func (j *job) scheduleError(expr string, err error) string {
	if commandLike().MatchString(j.vars.get("TZ")) { // err may quote TZ, so look for a fault of expr itself
		if _, err = schedule.ParseIn(expr, "UTC"); err == nil {
			return "the value of TZ is not a time zone; " + oneValuePerLine
		}
	}

	reason := fmt.Sprintf("%s %v", ui.Quoted(expr), err)
	isVariable, isLiteral := expr == j.vars.get("LOCKRUN_SCHEDULE"), strings.Contains(j.command, expr)
	isExpanded := !isLiteral && !isVariable && strings.Contains(j.command, "$")

	switch {
	case !isLiteral && isVariable && commandLike().MatchString(expr):
		return "LOCKRUN_SCHEDULE " + withoutValues(reason)
	case isExpanded, strings.Contains(expr, "://"):
		reason = withoutValues(reason)
	}
	return "--schedule " + reason
}

// timesError describes err, the fault of expr, which derives from j's time fields. If fields are
// missing, words of the command take their place.
func (j *job) timesError(expr string, err error) string {
	if zone := j.vars.get("CRON_TZ"); commandLike().MatchString(zone) && strings.Contains(expr, zone) {
		return "the value of CRON_TZ is not a time zone; " + oneValuePerLine
	}

	reason := fmt.Sprintf("%s %v", ui.Quoted(expr), err)
	if commandInTimes().MatchString(j.times) {
		return withoutValues(reason)
	}
	return reason
}

// withoutSecrets omits from the reason for a refusal, and from its advice, every value that contains
// a URL, a blank or an equals sign. A --schedule needs its blanks, and is kept.
func withoutSecrets(reason string) string {
	if m := unknownOption().FindStringSubmatch(reason); m != nil && commandLike().MatchString(m[1]) {
		return "unknown option ..." + m[2]
	}

	if quotedCommand().MatchString(reason) && !strings.HasPrefix(reason, "--schedule ") {
		reason = withoutValues(reason)
	}
	if strings.HasPrefix(reason, "unknown command ") { // the advice repeats the command as shell words
		reason = shellWord().ReplaceAllStringFunc(reason, unlessCommand)
	}
	return withoutURLs(reason)
}

// withoutAssignedValue omits the value from a word that is an assignment.
func withoutAssignedValue(word string) string {
	if name, _, found := strings.Cut(word, "="); found {
		return name + "=..."
	}
	return word
}

// unlessCommand returns value, or an ellipsis if value may be a misplaced command.
func unlessCommand(value string) string {
	if commandLike().MatchString(value) {
		return "..."
	}
	return value
}

// withoutURLs omits every value that contains a URL from the reason for a refusal, but keeps the
// example URLs of its advice.
func withoutURLs(reason string) string {
	if quotedURL().MatchString(reason) {
		return bareURL().ReplaceAllString(withoutValues(reason), "...")
	}

	end := adviceStart().FindStringIndex(reason)[0]
	return bareURL().ReplaceAllString(reason[:end], "...") + reason[end:]
}

// withoutValues omits all quoted text, because a reason may quote both a value and a part of it.
func withoutValues(reason string) string { return quotedText().ReplaceAllString(reason, `"..."`) }
