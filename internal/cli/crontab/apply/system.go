package apply

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
)

// printSystemCrontab prints the converted crontab. Because its destination is unknown, the changes
// are listed relative to each system crontab that shares a key with it.
func (a *application) printSystemCrontab() error {
	olds := a.crontabsSharingAKey()
	if olds == nil {
		a.gate.add(a.notice("nothing to compare with: the new crontab shares no key with any system crontab; specify the installed file with --to"))
		olds = []installed.Crontab{{}}
	}

	var list string
	for _, old := range olds {
		if old.Path != "" {
			a.gate.add(a.notice("compared with %s", old.Path))
		}

		changes, findings := a.compare(old)
		a.check(old, changes, findings)
		list += a.listOf(changes, old.Text == a.next)
	}
	if err := a.gate.decide(); err != nil {
		return err
	}

	if a.inv.Cfg.Print {
		return a.inv.Print(list)
	}
	for line := range strings.Lines(list) {
		a.inv.UI.Announce("%s", strings.TrimSuffix(line, "\n"))
		a.inv.UI.Flush()
	}
	return a.inv.Print(a.next)
}

func (a *application) crontabsSharingAKey() []installed.Crontab {
	crontabs, leftOut := installed.CronOf(a.o.Host).System()
	for _, err := range leftOut {
		switch {
		case errors.Is(err, installed.ErrIgnored):
			a.gate.add(objection{Finding: crontab.Finding{Text: fmt.Sprintf("ignoring %v", err)}, print: a.inv.UI.Info})
		case errors.Is(err, os.ErrPermission):
			a.gate.warn("cannot compare the new crontab with %v; run this as root", err)
		default:
			a.gate.warn("cannot compare the new crontab with %v", err)
		}
	}

	keys := map[string]bool{}
	for _, line := range crontab.Lines(a.next, a.o) {
		keys[line.Key] = true
	}

	var sharing []installed.Crontab
	for _, old := range crontabs {
		if slices.ContainsFunc(crontab.Lines(old.Text, a.o), func(l crontab.Line) bool { return keys[l.Key] }) {
			sharing = append(sharing, old)
		}
	}
	return sharing
}
