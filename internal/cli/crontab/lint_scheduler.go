package crontab

import (
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// schedulerCommand matches the schedulers of Laravel, Symfony's schedule bundle, Crunz, Yii,
// CakePHP, CodeIgniter and Magento, with any options before the subcommand.
var schedulerCommand = pattern(`\b(artisan|console|crunz|yii|cake|spark|magento)(\.php)?['"]?\s+(-\S+\s+([^-\s]\S*\s+)?)*['"]?` +
	`(schedule[:/ ]run|tasks:run|cron:run)($|[^\w:-])`)

// checkFrameworkScheduler warns about a line that starts whichever tasks are due in the current
// minute, unless --slots lets its runs overlap.
func checkFrameworkScheduler(p *plan, _ *jobIndex) string {
	hasSlots := p.flags["slots"] != nil || p.vars.get("LOCKRUN_SLOTS") != "" || (p.settings != nil && p.settings.Given("slots"))
	if hasSlots || !p.startsScheduler() {
		return ""
	}

	remedy := `"# lockrun: --slots 60"`
	if p.byHand {
		remedy = "--slots 60"
	}
	return "this command is itself a scheduler: " +
		"while one run holds the lock, later runs would be skipped and their tasks would never start; " +
		"let runs overlap with " + remedy
}

func (p *plan) startsScheduler() bool {
	return slices.ContainsFunc(p.script.Commands, func(c shellscript.Command) bool {
		return !among(auxiliaryCommands, c.Name()) && schedulerCommand().MatchString(strings.Join(c.Words, " "))
	})
}
