package crontab

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// allOutput is bash's redirection of both streams. dash reads it as "go into the background".
const allOutput = "&>"

var braces = pattern(`\{[^{}]*(,|\.\.)[^{}]*\}`)

// bashismOf returns how bash's own syntax is written, if a node of a shell line is such. Otherwise it returns "".
func bashismOf(node syntax.Node) string {
	switch n := node.(type) {
	case *syntax.Redirect:
		return bashRedirection(n)
	case *syntax.CallExpr:
		return bashCommand(n)
	case *syntax.TestClause:
		return "[["
	case *syntax.ArithmCmd, *syntax.CStyleLoop:
		return "(("
	case *syntax.ProcSubst:
		return "<(...)"
	case *syntax.BinaryCmd:
		if n.Op == syntax.PipeAll {
			return "|&"
		}
	case *syntax.SglQuoted:
		if n.Dollar {
			return "$'...'"
		}
	case *syntax.ParamExp:
		if n.Slice != nil || n.Repl != nil || n.Index != nil {
			return "this form of ${...}"
		}
	}
	return ""
}

func bashRedirection(n *syntax.Redirect) string {
	switch {
	case n.Op == syntax.RdrAll, n.Op == syntax.AppAll:
		return allOutput
	case n.Op == syntax.WordHdoc:
		return "<<<"
	case n.Op == syntax.DplOut && strings.Trim(n.Word.Lit(), "0123456789-") != "":
		return ">&FILE"
	}
	return ""
}

func bashCommand(call *syntax.CallExpr) string {
	var words []string
	for _, arg := range call.Args {
		words = append(words, arg.Lit())
	}

	switch {
	case len(words) == 0:
	case among("source pushd shopt", words[0]):
		return words[0]
	case words[0] == "set" && slices.Contains(words, "pipefail"):
		return "pipefail"
	case among("[ test", words[0]) && slices.Contains(words, "=="):
		return "=="
	case slices.ContainsFunc(words, braces().MatchString):
		return "{a,b}"
	}
	return ""
}

// otherDialect finds a line that was written for bash, and that this host's shell reads differently.
func otherDialect(p *plan, _ *others) string {
	for _, b := range p.script.bashisms {
		shell := path.Base(cmp.Or(b.shell, p.vars.get("SHELL"), "sh"))
		if shell == "sh" {
			shell = p.Host.Sh
		}

		remedy := "set SHELL=/bin/bash"
		if b.shell != "" {
			remedy = "use bash -c"
		}

		switch {
		case shell == "dash" && b.text == allOutput:
			return "dash reads &> as \"run in the background\", so lockrun would release the lock and record a success while the job is still running; " +
				"write >FILE 2>&1, or " + remedy
		case shell == "dash", among("busybox ash", shell) && among("<<< |& (( {a,b}", b.text):
			return fmt.Sprintf("this host runs the line with %s, which does not interpret %s as bash does; %s", shell, b.text, remedy)
		}
	}
	return ""
}
