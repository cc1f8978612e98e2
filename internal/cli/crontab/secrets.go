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
	unknownOption = pattern(`^unknown option -+(\S+);`)
	adviceStart   = pattern(`; | like |$`)
)

// shellError returns the text of j.shell.err without secrets. An unknown option may contain the
// value of a variable, as in -p$PASSWORD.
func (j *job) shellError() string {
	reason := j.shell.err.Error()
	if m := unknownOption().FindStringSubmatch(reason); m != nil && !strings.Contains(j.command, m[1]) {
		reason = "unknown option ...;" + reason[len(m[0]):]
	}
	return withoutURLs(reason)
}

// scheduleError describes err, the fault of j's --schedule value expr, without secrets.
func (j *job) scheduleError(expr string, err error) string {
	reason := fmt.Sprintf("--schedule %s %v", ui.Quoted(expr), err)
	isExpanded := strings.Contains(j.command, "$") && !strings.Contains(j.command, expr) && expr != j.vars.get("LOCKRUN_SCHEDULE")
	if isExpanded || strings.Contains(expr, "://") {
		return withoutValues(reason)
	}
	return reason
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
