package apply

import (
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

// localTime is the layout of a start in the host's time zone.
const localTime = "2006-01-02 15:04"

func (a *application) listOf(changes []crontab.Change, sameText bool) string {
	switch {
	case sameText:
		return "nothing changes\n"
	case len(changes) == 0:
		return "no job changes\n"
	}

	var actionWidth, nameWidth int
	for _, change := range changes {
		actionWidth, nameWidth = max(actionWidth, len(change.Kind)), max(nameWidth, ui.Width(ui.OneLine(change.Name)))
	}

	var list strings.Builder
	for _, change := range changes {
		name := ui.OneLine(change.Name)
		fmt.Fprintf(&list, "%-*s  %s  %s\n", actionWidth, change.Kind, name+ui.Padding(name, nameWidth), ui.OneLine(change.Detail)+a.nextStart(change))
	}

	intro := "\nOnce every host has this crontab, delete the removed jobs from the store (unless the job will return, " +
		"or another line in any crontab uses the key), or lockrun check will report them as late:\n"
	for _, change := range changes {
		if !change.Retired {
			continue
		}

		if line := terminal.AdviserOfLine(change.Flags).Forget(change.Key); line != "" { // "" if the key cannot be pasted into a shell
			list.WriteString(intro + "    " + ui.OneLine(line) + "\n")
			intro = ""
		}
	}
	return list.String()
}

// nextStart shows what new time fields do, because they can add a start to a period or remove one.
func (a *application) nextStart(c crontab.Change) string {
	r := c.Retiming
	if r == nil || !r.NewTimes || a.skips[c.Line] != nil {
		return ""
	}

	next, replaced := r.To.After(a.now), r.From.After(a.now)
	if next.Equal(replaced) {
		return "; next start still " + next.Local().Format(localTime)
	}
	return "; next start " + next.Local().Format(localTime) + " instead of " + replaced.Local().Format(localTime)
}
