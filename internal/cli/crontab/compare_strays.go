package crontab

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
	"github.com/lockrun/lockrun/internal/schedule"
)

// A source file is adopted on one host and applied on others, whose crontabs may have additional
// jobs. Such a job is a stray: it has no lock and no directive, so it did not come from a source
// file, and the new crontab has no version of it.

// isStray reports whether was, an installed entry without a successor, is a stray.
func (r *rollout) isStray(was *entry) bool {
	_, err := schedule.ParseIn(was.times, "UTC")

	switch {
	case was.isLocked(), was.planOrReboot != nil && was.planOrReboot.directive.line > 0, errors.Is(err, schedule.ErrNever):
		return false
	case was.times == "@reboot" && r.hadLock: // a source file passes these lines through unmarked
		return false
	case was.reinstalls() && slices.ContainsFunc(r.after, func(e *entry) bool { return strings.Contains(e.steps, " crontab --apply") }):
		return false
	}
	return !slices.ContainsFunc(r.after, func(e *entry) bool { return r.isVersionOf(was, e) })
}

// isVersionOf reports whether e does the work of the unlocked entry was. It is stricter than
// seemsEdited, because two hosts often run one program at the same time on different data, and a
// false match deletes a job.
func (r *rollout) isVersionOf(was, e *entry) bool {
	isNew, sameTimes := r.predecessor[e] == nil, was.times == e.times

	switch {
	case e.steps == was.steps: // was may be an installer's copy of a locked job
		return true
	case (isNew || sameTimes) && strings.Contains(e.steps, was.steps):
		return true
	}
	return isNew && sameTimes && keepsSelectors(was, e) && (keepsOperands(was, e) || movedIntoScript(was, e))
}

var stepSeparator = pattern(`[\s'"]*[;&|(){}'"][\s;&|(){}'"]*`)

// stepsOf returns command without its comment, with ";" around each simple command and single
// spaces between words, so that a substring of this form consists of whole commands.
func stepsOf(command string) string {
	code, _ := cutComment(command)
	return stepSeparator().ReplaceAllString(";"+strings.Join(strings.Fields(unescape(code)), " ")+";", ";")
}

// operandsOf returns the programs that do the work of command, and the directories and data that
// they work on. selectors are the long options and numbers of those programs, which may select a
// part of the data. Both omit tests, wrappers, short options and logs, which ordinary edits change.
func operandsOf(command string) (operands, selectors []string) {
	code, _ := cutInput(command)
	s := shellscript.ReadPastWrappers(unescape(code), func(name string) string { return "$" + name })
	hasWork := slices.ContainsFunc(s.Commands, isWork)

	words := slices.Concat(s.Reads, s.Writes, s.Appends)
	for _, c := range s.Commands {
		if c.Name() == "sleep" || hasWork && !isWork(c) && c.Name() != "cd" {
			continue
		}

		words = append(words, c.Words[c.At:]...)
		if !c.Substituted {
			selectors = append(selectors, selectorsIn(c.Args())...)
		}
	}
	for _, m := range numberInVariable().FindAllStringSubmatch(code, -1) {
		selectors = append(selectors, m[1])
	}

	for _, word := range words {
		if _, value, hasValue := strings.Cut(word, "="); hasValue {
			word = value
		}
		if strings.Trim(word, "0123456789") != "" && word[0] != '-' && !shellscript.IsLogName(word) {
			operands = append(operands, word)
		}
	}
	return operands, selectors
}

var (
	selector         = pattern(`^(--[^=]+)(?:=(\d+)$)?|^(?:-[a-zA-Z]*)?(\d+)$`)
	numberInVariable = pattern(`(?:^|[\s;&(])\w+=(\d+)\b`)
)

func selectorsIn(args []string) (selectors []string) {
	for _, arg := range args {
		if m := selector().FindStringSubmatch(arg); m != nil {
			selectors = append(selectors, m[1:]...)
		}
	}
	return slices.DeleteFunc(selectors, func(s string) bool { return s == "" })
}

// keepsSelectors reports whether e has each selector of was at least as often.
func keepsSelectors(was, e *entry) bool {
	left := slices.Clone(e.selectors)
	for _, s := range was.selectors {
		i := slices.Index(left, s)
		if i < 0 {
			return false
		}
		left = slices.Delete(left, i, i+1)
	}
	return true
}

// keepsOperands reports whether e has all operands of was, possibly with longer paths.
func keepsOperands(was, e *entry) bool {
	isMissing := func(operand string) bool {
		inDirectory := path.Join("/", operand)
		return !slices.ContainsFunc(e.operands, func(word string) bool {
			return word == operand || operand[0] != '/' && strings.HasSuffix(word, inDirectory)
		})
	}
	return len(was.operands) > 0 && !slices.ContainsFunc(was.operands, isMissing)
}

// movedIntoScript reports whether e has the key that --adopt derives from the command of was, but
// now runs a program with another name.
func movedIntoScript(was, e *entry) bool {
	if was.plan == nil || e.key == "" {
		return false
	}

	name, _ := readableName(was.plan.script, was.plan.vars)
	newName, _ := readableName(e.plan.script, e.plan.vars)
	isAdopted := e.key == e.plan.prefix+name || (name != "" && e.key == e.plan.prefix+was.plan.adoptedName())

	return isAdopted && newName != name
}
