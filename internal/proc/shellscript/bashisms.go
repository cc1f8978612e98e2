package shellscript

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"mvdan.cc/sh/v3/syntax"
)

// AllOutput is bash's redirection of both stdout and stderr. dash parses its & as "run in the
// background".
const AllOutput = "&>"

var braces = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\{[^{}]*(,|\.\.)[^{}]*\}`) })

// bashismOf returns a short form of the bash-only syntax that node uses, or "".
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
		return AllOutput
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
	case slices.Contains([]string{"source", "pushd", "shopt"}, words[0]):
		return words[0]
	case words[0] == "set" && slices.Contains(words, "pipefail"):
		return "pipefail"
	case slices.Contains([]string{"[", "test"}, words[0]) && slices.Contains(words, "=="):
		return "=="
	case slices.ContainsFunc(words, braces().MatchString):
		return "{a,b}"
	}
	return ""
}
