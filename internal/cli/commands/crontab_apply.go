package commands

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/crontab/installed"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/ui"
)

// applyCrontab converts a source file, says what changes, and installs the result. With --system alone it prints that instead.
func applyCrontab(c *invocation.Invocation, source string, o crontab.Options) error {
	o.ForThisHost, o.NeedsUsers = true, c.Cfg.To != ""

	next, findings := crontab.Wrap(source, o)
	if next == "" && sayFindings(c, findings) {
		return invocation.ErrUsage
	}
	if err := sayRisks(c, findings, "if your cron accepts this crontab anyway"); err != nil {
		return err
	}

	if c.Cfg.System && c.Cfg.To == "" {
		return printSystemCrontab(c, next, o)
	}

	place, err := placeOfCrontab(c, o)
	if err != nil {
		c.UI.Err("%v; omit --apply and install the printed crontab yourself", err)
		return invocation.ErrFailed
	}
	return installCrontab(c, place, next, o)
}

func placeOfCrontab(c *invocation.Invocation, o crontab.Options) (installed.Place, error) {
	if c.Cfg.To == "" {
		return installed.FindProgram(c.Env)
	}

	path, err := filepath.Abs(c.Cfg.To)
	file := installed.CronOf(o.Host).File(path, c.Env)
	file.Source = sourceOf(c)

	return file, err
}

func installCrontab(c *invocation.Invocation, place installed.Place, next string, o crontab.Options) error {
	if !c.Cfg.Print {
		unlock, err := installed.Lock(c.Env)
		if err != nil {
			c.UI.Err("nothing was changed: %v", err)
			return invocation.ErrFailed
		}
		defer unlock()
	}

	old, err := place.Read()
	switch {
	case errors.Is(err, installed.ErrIgnored):
		c.UI.Err("nothing was changed: %v; choose another location", err)
		return invocation.ErrFailed
	case err != nil:
		c.UI.Err("cannot read the installed crontab, so nothing was changed: %v", err)
		return invocation.ErrFailed
	}

	if target, isFile := place.(installed.File); isFile {
		if err := checkTarget(c, target, old, next, o); err != nil {
			return err
		}
	}

	changes, err := review(c, old.Text, next, o)
	if err != nil {
		return err
	}
	if err := checkNewKeys(c, changes); err != nil {
		return err
	}

	same := old.Text == next && !old.Ignored
	if err := c.Print(listOf(changes, same)); err != nil || c.Cfg.Print || same {
		return err
	}

	copied, err := place.Replace(old, next)
	switch {
	case err != nil:
		c.UI.Err("%v", err)
		return invocation.ErrFailed
	case copied == "":
		c.UI.Announce("installed")
	default:
		c.UI.Announce("installed; the old crontab is in %s", copied)
	}
	return nil
}

// printSystemCrontab does not know where its output will go. It compares it with each file that has one of its keys.
func printSystemCrontab(c *invocation.Invocation, next string, o crontab.Options) error {
	olds := crontabsSharingAKey(c, next, o)
	if olds == nil {
		c.UI.Announce("nothing to compare with: the new crontab shares no key with any system crontab; specify the installed file with --to")
		olds = []installed.Crontab{{}}
	}

	var list string
	for _, old := range olds {
		if old.Path != "" {
			c.UI.Announce("compared with %s", old.Path)
		}

		changes, err := review(c, old.Text, next, o)
		if err != nil {
			return err
		}
		warnOfClashes(c, takenKeys(c, changes)) // they may be those of a file that was not compared
		list += listOf(changes, old.Text == next)
	}

	if c.Cfg.Print {
		return c.Print(list)
	}
	for line := range strings.Lines(list) {
		c.UI.Announce("%s", strings.TrimSuffix(line, "\n"))
		c.UI.Flush()
	}
	return c.Print(next)
}

func crontabsSharingAKey(c *invocation.Invocation, next string, o crontab.Options) []installed.Crontab {
	crontabs, leftOut := installed.CronOf(o.Host).System()
	for _, err := range leftOut {
		switch {
		case errors.Is(err, installed.ErrIgnored):
			c.UI.Info("ignoring %v", err)
		case errors.Is(err, os.ErrPermission):
			c.UI.Warn("cannot compare the new crontab with %v; run this as root", err)
		default:
			c.UI.Warn("cannot compare the new crontab with %v", err)
		}
	}

	keys := map[string]bool{}
	for _, line := range crontab.Lines(next, o) {
		keys[line.Key] = true
	}

	var sharing []installed.Crontab
	for _, old := range crontabs {
		if slices.ContainsFunc(crontab.Lines(old.Text, o), func(l crontab.Line) bool { return keys[l.Key] }) {
			sharing = append(sharing, old)
		}
	}
	return sharing
}

// review returns the changes. It refuses those that are probably mistakes, unless they are forced.
func review(c *invocation.Invocation, old, next string, o crontab.Options) ([]crontab.Change, error) {
	removesAll := strings.TrimSpace(next) == "" || crontab.HasJobs(old) && !crontab.HasJobs(next)
	if removesAll && !c.Cfg.Force {
		c.UI.Err("the file contains no jobs, so nothing was changed; to remove all jobs, add --force")
		return nil, invocation.ErrFailed
	}

	changes, findings := crontab.Compare(old, next, o)
	return changes, sayRisks(c, findings, "if the change is intended")
}

// sayRisks prints findings. It returns ErrFailed if one is risky, and names the case in which --force is right.
func sayRisks(c *invocation.Invocation, findings []crontab.Finding, forceIf string) error {
	for i := range findings {
		findings[i].Fatal = findings[i].Risky && !c.Cfg.Force
	}

	if sayFindings(c, findings) {
		c.UI.Err("nothing was changed; %s, add --force", forceIf)
		return invocation.ErrFailed
	}
	return nil
}

func listOf(changes []crontab.Change, sameText bool) string {
	switch {
	case sameText:
		return "nothing changes\n"
	case len(changes) == 0:
		return "no job changes\n"
	}

	var verbWidth, nameWidth int
	for _, change := range changes {
		verbWidth, nameWidth = max(verbWidth, len(change.Verb)), max(nameWidth, ui.Width(ui.OneLine(change.Name)))
	}

	var list strings.Builder
	for _, change := range changes {
		name := ui.OneLine(change.Name)
		fmt.Fprintf(&list, "%-*s  %s  %s\n", verbWidth, change.Verb, name+ui.Padding(name, nameWidth), ui.OneLine(change.Detail))
	}

	intro := "\nOnce every host has this crontab, delete the removed jobs from the store, or lockrun check will report them as late:\n"
	for _, change := range changes {
		if !change.Retired {
			continue
		}

		if line := terminal.AdviserOf(change.Backends).Forget(change.Key); line != "" { // not every key can be pasted
			list.WriteString(intro + "    " + ui.OneLine(line) + "\n")
			intro = ""
		}
	}
	return list.String()
}
