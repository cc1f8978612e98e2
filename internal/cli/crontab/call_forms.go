package crontab

import (
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// wrappedLine matches a line converted by any release. It captures the lockrun call, the argument
// of -c, the operator and target of a log redirection, and the remaining text.
var wrappedLine = pattern(`^((?:(?:[^\s'\\%]|'[^']*'|\\.)+[ \t]+)+?)-c[ \t]+((?:'[^']*'|\\')+|[\w+=.,:/@-]+)(?: (2?>>)([^\s%]+))?` +
	`((?:[ \t]+#.*|%.*|[ \t]*))$`)

// unwrap returns the original job and lockrun's flags if j is a single lockrun call with -c.
// Otherwise it returns nil.
func (c *converter) unwrap(j *job) (*job, config.Flags) {
	text := j.command + j.input
	if len(text) > maxCommand {
		return nil, nil
	}

	m := wrappedLine().FindStringSubmatch(text)
	if m == nil {
		return nil, nil
	}
	call, word, operator, log, behind := m[1], m[2], m[3], m[4], m[5]

	words, _ := literalWords(unescape(call))
	code, _ := literalWords(word)
	if len(words) == 0 || len(code) != 1 || !isLockrun(words[0], c.Program) || !strings.Contains(code[0], log) {
		return nil, nil
	}

	flags, err := config.ParseFlags(words[1:])
	if err != nil || flags["key"] == nil {
		return nil, nil
	}

	inner := *j
	inner.command, inner.input = cutInput(code[0] + behind)
	if inner.checkLength() != nil {
		return nil, nil
	}

	c.readCommand(&inner)
	if operator == ">>" {
		if s := shellscript.Read(inner.forShell(c.Host.Cron), j.vars.get); s.Log != log || !s.AppendsBoth {
			return nil, nil // the user added this redirection, and the job depends on it
		}
	}
	return &inner, flags
}

var leadingCd = pattern(`^cd\s+[^;&|]+&&\s*`)

// callsDirectly reports whether j begins with lockrun, so that lockrun gets cron's environment.
func (c *converter) callsDirectly(j *job) bool {
	file := parseInPlace(leadingCd().ReplaceAllString(j.forShell(c.Host.Cron), ""))
	if file == nil || len(file.Stmts) == 0 {
		return false
	}

	first := file.Stmts[0]
	for list, ok := first.Cmd.(*syntax.BinaryCmd); ok; list, ok = first.Cmd.(*syntax.BinaryCmd) {
		first = list.X
	}

	call, ok := first.Cmd.(*syntax.CallExpr)
	if !ok || len(call.Assigns) > 0 {
		return false
	}
	words := wordsOf(call.Args, j.vars)
	return len(words) > 0 && isLockrun(words[0], c.Program)
}
