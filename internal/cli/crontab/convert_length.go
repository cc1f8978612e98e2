package crontab

import (
	"fmt"
	"maps"
	"strings"
)

// shortened returns the converted command without an automatic description. If that is too long for
// cron, it also omits the log redirection and then the extras, and returns their text.
func (p *plan) shortened() (command, omitted string) {
	extras, redirection := p.extras(), p.logRedirection()
	if p.hasAdoptedAbout(p.flags) {
		p = new(*p)
		p.flags = maps.Clone(p.flags)
		delete(p.flags, "about")
	}

	if command = p.text(extras, redirection); len(command) <= maxCommand {
		return command, ""
	}
	if command = p.text(extras, ""); len(command) <= maxCommand {
		extras = nil // kept
	} else {
		command = p.text(nil, "")
	}
	return command, strings.TrimSpace(strings.Join(extras, " ") + redirection)
}

// isOmitted reports whether the converted line may lack the option name of its directive only
// because shortened removed it.
func (p *plan) isOmitted(name string) bool {
	return name == "about" && p.flags[name] == nil && p.hasAdoptedAbout(p.directive.flags)
}

// checkOmittedAdditions warns if a long line loses more than its description.
func checkOmittedAdditions(p *plan, _ *jobIndex) string {
	_, omitted := p.shortened()
	if omitted == "" {
		return ""
	}
	return fmt.Sprintf("to fit cron's limit of %d bytes, the converted line omits %q, so runs may be skipped or repeated, or output lost; %s, and keep its key and redirections in the crontab",
		maxCommand, omitted, useScript)
}
