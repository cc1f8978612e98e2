// Package apply implements "lockrun crontab --apply".
package apply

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

// Run converts a source file, lists the changes, and installs the result. With --system
// but no --to, it prints the result instead of installing it.
func Run(inv *invocation.Invocation, source string, o crontab.Options) error {
	o.ForThisHost, o.NeedsUsers, o.Source = true, inv.Cfg.To != "", source

	next, findings := crontab.Wrap(source, o)
	if next == "" && printFindings(inv, findings, crontab.Error) {
		return invocation.ErrUsage
	}

	// Leave mere warnings to review, which may refuse their lines with another remedy.
	var warnings []crontab.Finding
	if !slices.ContainsFunc(findings, func(f crontab.Finding) bool { return f.Severity == crontab.Risk }) {
		warnings, findings = findings, nil
	}
	if err := printRisks(inv, findings, "if your cron accepts this crontab anyway"); err != nil {
		return err
	}

	if inv.Cfg.System && inv.Cfg.To == "" {
		return printSystemCrontab(inv, next, warnings, o)
	}

	place, err := placeOfCrontab(inv, o)
	if err != nil {
		inv.UI.Err("%v; omit --apply and install the printed crontab yourself", err)
		return invocation.ErrFailed
	}
	return installCrontab(inv, place, next, warnings, o)
}

func placeOfCrontab(inv *invocation.Invocation, o crontab.Options) (installed.Place, error) {
	if inv.Cfg.To == "" {
		return installed.FindProgram(inv.Env)
	}

	path, err := filepath.Abs(inv.Cfg.To)
	file := installed.CronOf(o.Host).File(path, inv.Env)
	file.Source = sourceOf(inv)

	return file, err
}

func installCrontab(inv *invocation.Invocation, place installed.Place, next string, warnings []crontab.Finding, o crontab.Options) error {
	if !inv.Cfg.Print {
		unlock, err := installed.Lock(inv.Env)
		if err != nil {
			inv.UI.Err("nothing was changed: %v", err)
			return invocation.ErrFailed
		}
		defer unlock()
	}

	old, err := place.Read()
	switch {
	case errors.Is(err, installed.ErrIgnored):
		inv.UI.Err("nothing was changed: %v; choose another location", err)
		return invocation.ErrFailed
	case err != nil:
		inv.UI.Err("cannot read the installed crontab, so nothing was changed: %v", err)
		return invocation.ErrFailed
	}

	target, isFile := place.(installed.File)
	if isFile {
		if err := checkTarget(inv, target, old, next, o); err != nil {
			return err
		}
	}

	changes, err := review(inv, old, next, warnings, o)
	if err != nil {
		return err
	}
	silent, err := checkNewKeys(inv, changes)
	if err != nil {
		return err
	}

	same := old.Text == next && !old.Ignored
	if err := inv.Print(listOf(changes, same)); err != nil || inv.Cfg.Print {
		return err
	}

	if !same {
		err = replaceCrontab(inv, place, old, next)
	}
	if isRun := !isFile || (target.IsRead() && target.WouldBeTrusted()); err == nil && isRun {
		expectJobs(inv, old, next, o, silent)
	}
	return err
}

func replaceCrontab(inv *invocation.Invocation, place installed.Place, old installed.Crontab, next string) error {
	copied, err := place.Replace(old, next)
	switch {
	case err != nil:
		inv.UI.Err("%v", err)
		return invocation.ErrFailed
	case copied == "":
		inv.UI.Announce("installed")
	default:
		inv.UI.Announce("installed; the old crontab is in %s", copied)
	}
	return nil
}

// printSystemCrontab prints the converted crontab next. Because its destination is unknown, the
// changes are listed relative to each system crontab that shares a key with it.
func printSystemCrontab(inv *invocation.Invocation, next string, warnings []crontab.Finding, o crontab.Options) error {
	olds := crontabsSharingAKey(inv, next, o)
	if olds == nil {
		inv.UI.Announce("nothing to compare with: the new crontab shares no key with any system crontab; specify the installed file with --to")
		olds = []installed.Crontab{{}}
	}

	var list string
	for _, old := range olds {
		if old.Path != "" {
			inv.UI.Announce("compared with %s", old.Path)
		}

		changes, err := review(inv, old, next, warnings, o)
		if err != nil {
			return err
		}
		warnings = nil // print them only once

		// Only warn, because the keys may belong to a file that was not compared.
		clashes, _ := takenKeys(inv, changes)
		warnOfClashes(inv, clashes)
		list += listOf(changes, old.Text == next)
	}

	if inv.Cfg.Print {
		return inv.Print(list)
	}
	for line := range strings.Lines(list) {
		inv.UI.Announce("%s", strings.TrimSuffix(line, "\n"))
		inv.UI.Flush()
	}
	return inv.Print(next)
}

func crontabsSharingAKey(inv *invocation.Invocation, next string, o crontab.Options) []installed.Crontab {
	crontabs, leftOut := installed.CronOf(o.Host).System()
	for _, err := range leftOut {
		switch {
		case errors.Is(err, installed.ErrIgnored):
			inv.UI.Info("ignoring %v", err)
		case errors.Is(err, os.ErrPermission):
			inv.UI.Warn("cannot compare the new crontab with %v; run this as root", err)
		default:
			inv.UI.Warn("cannot compare the new crontab with %v", err)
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

// review returns the changes from old to next. Without --force, it rejects changes that are
// probably unintended. It prints the conversion's warnings, except for the lines that it refuses.
func review(inv *invocation.Invocation, old installed.Crontab, next string, warnings []crontab.Finding, o crontab.Options) ([]crontab.Change, error) {
	if crontab.HasJobs(old.Text) && !crontab.HasJobs(next) && !inv.Cfg.Force {
		inv.UI.Err("the file contains no jobs, so nothing was changed; to remove all jobs, add --force")
		return nil, invocation.ErrFailed
	}

	o.HasOtherSettings = hasOtherSettings(inv, old, o)
	changes, findings := crontab.Compare(old.Text, next, o)

	faults := slices.DeleteFunc(slices.Clone(findings), func(f crontab.Finding) bool { return f.Severity != crontab.Fault })
	for _, w := range warnings {
		if inv.Cfg.Force || !slices.ContainsFunc(faults, func(f crontab.Finding) bool { return f.Line == w.Line }) {
			printFindings(inv, []crontab.Finding{w}, crontab.Error)
		}
	}
	if err := refuseHarm(inv, old, changes, faults); err != nil { // before printRisks can advise --force
		return nil, err
	}

	findings = slices.DeleteFunc(findings, func(f crontab.Finding) bool { return f.Severity == crontab.Fault })
	return changes, printRisks(inv, findings, "if the change is intended and you have read docs/crontab.md#if-a-key-changes")
}

// printRisks prints the findings. If any is risky and --force is not set, it returns
// [invocation.ErrFailed]. forceIf completes the error message with the condition under which
// --force is appropriate.
func printRisks(inv *invocation.Invocation, findings []crontab.Finding, forceIf string) error {
	if printFindings(inv, findings, lowestRefused(inv)) {
		inv.UI.Err("nothing was changed; %s, add --force", forceIf)
		return invocation.ErrFailed
	}
	return nil
}

func lowestRefused(inv *invocation.Invocation) crontab.Severity {
	if inv.Cfg.Force {
		return crontab.Error
	}
	return crontab.Risk
}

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

// printFindings prints the findings, as errors from the severity fatal upwards, and reports whether
// there is such an error.
func printFindings(inv *invocation.Invocation, findings []crontab.Finding, fatal crontab.Severity) (failed bool) {
	for _, f := range findings {
		if f.Severity >= fatal {
			inv.UI.Err("%s", f)
			failed = true
		} else {
			inv.UI.Warn("%s", f)
		}
		inv.UI.Flush() // the printer drops messages when its queue is full
	}
	return failed
}
