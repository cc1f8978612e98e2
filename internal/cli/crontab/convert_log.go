package crontab

import (
	"cmp"
	"path"
	"slices"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// logRedirection returns the redirection that connects lockrun to the job's own log, or "". The log
// becomes lockrun's stderr if cron cannot mail lockrun's errors. Otherwise, with --live-output, the
// log becomes lockrun's stdout, so that cron still mails the errors.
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
