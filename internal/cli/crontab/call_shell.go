package crontab

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// shellLine describes what a shell command line runs inside and outside lockrun. It is used for key
// names and findings; quoting does not depend on it.
type shellLine struct {
	calls     []config.Call // lockrun calls that acquire a lease
	acquires  bool          // one of calls is "lockrun acquire"
	outside   *outsider     // the first other program, except shellscript.Harmless; may be nil
	truncates string        // a file that a redirection truncates
	err       error         // the error from parsing the line or a lockrun call
}

// outsider is a command that runs without lockrun.
type outsider struct {
	program   string // only a guess, which may be a secret argument
	standIn   string // see keyStandInFor
	receiver  string // see receiverOf
	firstWord string // names the command in a message
}

func (s shellLine) wrapped() bool { return len(s.calls) > 0 }

type shellReader struct {
	shellLine
	subcommands config.Commands
	expand      shellscript.Expander
	lockrun     string // path of the binary, which may have another name
}

func readShell(line string, vars *variables, lockrun string, subcommands config.Commands) shellLine {
	r := &shellReader{expand: shellscript.Expander{Variable: vars.get}, lockrun: lockrun, subcommands: subcommands}
	r.read(line)
	return r.shellLine
}

func (r *shellReader) read(line string) {
	file, err := syntax.NewParser().Parse(strings.NewReader(strings.ToValidUTF8(line, "?")), "")
	if err != nil { // the line may be valid in another shell
		r.err = fmt.Errorf("cannot parse the shell command: %w", err)
		r.command(strings.Fields(line))
		for i := range r.calls {
			r.calls[i] = config.Call{} // unreliable, because the words were not split as by a shell
		}
		return
	}

	syntax.Walk(file, r.visit)
}

func (r *shellReader) visit(node syntax.Node) bool {
	switch n := node.(type) {
	case *syntax.CallExpr:
		calls, outside := len(r.calls), r.outside
		r.command(r.expand.Words(n.Args))
		if r.outside != outside && len(r.calls) == calls { // otherwise a nested line has named it
			r.outside.firstWord = shellscript.FirstWord(n)
		}

	case *syntax.Redirect:
		target := r.expand.Text(n.Word.Parts)
		if shellscript.Truncates(n) && !shellscript.IsDevice(target) {
			r.truncates = target
		}

	case *syntax.CmdSubst: // record $(lockrun acquire), but do not count $(date) as outside
		outside := r.outside
		for _, statement := range n.Stmts {
			syntax.Walk(statement, r.visit)
		}
		r.outside = outside
		return false
	}
	return true
}

// command analyses one simple command.
func (r *shellReader) command(words []string) {
	if len(words) == 0 {
		return
	}
	at := shellscript.ProgramIn(words)

	for i, word := range words {
		if !isLockrun(word, r.lockrun) {
			continue
		}

		// As an argument of an unknown program, "lockrun" may be a file name, so there it counts as
		// a call only if a key follows.
		call, err := inspect(r.subcommands, words[i+1:])
		if (call.Subcommand == "run" || call.Subcommand == "acquire") && (i == at || call.Key != "") {
			r.calls = append(r.calls, call)
			r.acquires = r.acquires || call.Subcommand == "acquire"
			r.err = cmp.Or(r.err, err)
			return
		}
		if call.Subcommand == "check" || call.Subcommand == "status" {
			return
		}
	}

	name, isFirst := path.Base(words[at]), r.outside == nil
	switch {
	case at > 1 && strings.HasPrefix(words[at-1], "-") && strings.HasSuffix(words[at-1], "c"): // sh -c LINE
		// Expand no variables in the nested line, because a self-referencing one would recurse
		// forever.
		inner := &shellReader{shellLine: r.shellLine, lockrun: r.lockrun, subcommands: r.subcommands}
		inner.read(words[at])
		r.shellLine = inner.shellLine
	case isFirst && !slices.Contains(shellscript.Harmless, name):
		r.outside = &outsider{program: name}
	}

	// The supposed nested line may also be a secret, as in "--sync TOKEN".
	if isFirst && r.outside != nil && r.outside.program == name {
		r.outside.standIn = cmp.Or(r.outside.standIn, keyStandInFor(words, at))
	}
	if isFirst && r.outside != nil {
		r.outside.receiver = cmp.Or(receiverOf(words, at, nil), r.outside.receiver)
	}
}

func wordsOf(args []*syntax.Word, vars *variables) []string {
	return (&shellscript.Expander{Variable: vars.get}).Words(args)
}
