package crontab

import (
	"cmp"
	"path"
	"slices"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// logRedirection returns the redirection that gives lockrun the job's own log, or "". The log becomes lockrun's stderr if
// its errors would otherwise reach nobody. If cron can mail them, --live-output gets the log as stdout instead, so that the
// option does not silence those mails.
func (p *plan) logRedirection() string {
	if p.script.Log == "" || !slices.Contains(shellscript.Shells, path.Base(cmp.Or(p.vars.get("SHELL"), "sh"))) {
		return ""
	}

	switch {
	case p.mailIsOff(), p.Host.NoMailer && p.Host.Cron != Supercronic:
		return " 2>>" + p.script.Log
	case p.settings.LiveOutput && p.script.AppendsBoth:
		return " >>" + p.script.Log
	}
	return ""
}
