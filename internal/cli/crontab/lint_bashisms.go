package crontab

import (
	"cmp"
	"fmt"
	"path"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// checkBashisms warns about bash syntax that the shell running the line interprets differently.
func checkBashisms(p *plan, _ *jobIndex) string {
	for _, b := range p.script.Bashisms {
		shell := path.Base(cmp.Or(b.Shell, p.vars.get("SHELL"), "sh"))
		if shell == "sh" {
			shell = p.Host.Sh
		}

		remedy := "set SHELL=/bin/bash if every host has bash"
		if b.Shell != "" {
			remedy = "use bash -c if every host has bash"
		}

		switch {
		case shell == "dash" && b.Text == shellscript.AllOutput:
			return "dash reads &> as \"run in the background\", " + ignoresFailure +
				"write >FILE 2>&1 for &> and >>FILE 2>&1 for &>>, or " + remedy
		case shell == "dash", among("busybox ash", shell) && among("<<< |& (( {a,b}", b.Text):
			return fmt.Sprintf("this host runs the line with %s, which does not interpret %s as bash does; %s", shell, b.Text, remedy)
		}
	}
	return ""
}
