package crontab

import (
	"fmt"
	"strings"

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
	reason := fmt.Sprintf("--schedule %s %v", ui.Quoted(expr), err)
	isVariable, isLiteral := expr == j.vars.get("LOCKRUN_SCHEDULE"), strings.Contains(j.command, expr)
	isExpanded := !isLiteral && !isVariable && strings.Contains(j.command, "$")
	hidesCommand := (!isLiteral && isVariable && commandLike().MatchString(expr)) || commandLike().MatchString(j.vars.get("TZ"))
	if isExpanded || hidesCommand || strings.Contains(expr, "://") {
		return withoutValues(reason)
	}
	return reason
}

// timesError describes err, the fault of expr, which derives from j's time fields. If fields are
// missing, words of the command take their place.
func (j *job) timesError(expr string, err error) string {
	reason := fmt.Sprintf("%s %v", ui.Quoted(expr), err)
	if commandInTimes().MatchString(j.times) || commandLike().MatchString(j.vars.get("CRON_TZ")) {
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
