package crontab

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// logRedirection returns the redirection that gives lockrun the job's own log, or "". The log becomes lockrun's stderr if
// its errors would otherwise reach nobody. If cron can mail them, --live-output gets the log as stdout instead, so that the
// option does not silence those mails.
func (p *plan) logRedirection() string {
	if p.script.log == "" || !slices.Contains(shells, path.Base(cmp.Or(p.vars.get("SHELL"), "sh"))) {
		return ""
	}

	switch {
	case p.mailIsOff(), p.Host.NoMailer && p.Host.Cron != Supercronic:
		return " 2>>" + p.script.log
	case p.settings.LiveOutput && p.script.appendsBoth:
		return " >>" + p.script.log
	}
	return ""
}

// LogPath returns the path of the log that a converted line may share with lockrun, or "". line is the argument of -c.
func LogPath(line, home string) string {
	if len(line) > maxCommand {
		return ""
	}

	log := readScript(line, nil).log
	if first, rest, _ := strings.Cut(log, "/"); first == "~" || first == "$HOME" {
		return home + "/" + rest
	}
	return log
}
