package apply

import (
	"fmt"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

func listOf(changes []crontab.Change, sameText bool) string {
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
		fmt.Fprintf(&list, "%-*s  %s  %s\n", actionWidth, change.Kind, name+ui.Padding(name, nameWidth), ui.OneLine(change.Detail))
	}

	intro := "\nOnce every host has this crontab, delete the removed jobs from the store (unless another line in any crontab uses the key), " +
		"or lockrun check will report them as late:\n"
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
