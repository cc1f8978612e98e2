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
	case was.isLocked(), was.hasDirective, errors.Is(err, schedule.ErrNever):
		return false
	case was.times == "@reboot" && r.hadLock: // a source file passes these lines through unmarked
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
	return isNew && sameTimes && (keepsOperands(was, e) || movedIntoScript(was, e))
}

var stepSeparator = pattern(`[\s'"]*[;&|(){}'"][\s;&|(){}'"]*`)

// stepsOf returns command without its comment, with ";" around each simple command and single
// spaces between words, so that a substring of this form consists of whole commands.
func stepsOf(command string) string {
	code, _ := cutComment(command)
	return stepSeparator().ReplaceAllString(";"+strings.Join(strings.Fields(unescape(code)), " ")+";", ";")
}

// operandsOf returns the programs that do the work of command, and the directories and data that
// they work on. It omits tests, wrappers, options, numbers and logs, which ordinary edits change.
func operandsOf(command string) (operands []string) {
	code, _ := cutInput(command)
	s := shellscript.ReadPastOptions(unescape(code), func(name string) string { return "$" + name })
	hasWork := slices.ContainsFunc(s.Commands, isWork)

	words := slices.Concat(s.Reads, s.Writes, s.Appends)
	for _, c := range s.Commands {
		if !hasWork || isWork(c) || c.Name() == "cd" {
			words = append(words, c.Words[c.At:]...)
		}
	}

	for _, word := range words {
		if _, value, hasValue := strings.Cut(word, "="); hasValue {
			word = value
		}
		if strings.Trim(word, "0123456789") != "" && word[0] != '-' && !shellscript.IsLogName(word) {
			operands = append(operands, word)
		}
	}
	return operands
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

	name := readableName(was.plan.script, was.plan.vars)
	return e.key == e.plan.prefix+name && readableName(e.plan.script, e.plan.vars) != name
}
