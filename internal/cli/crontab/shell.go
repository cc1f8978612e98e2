package crontab

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/config"
)

// unknown stands for a part of a word that is not known until the line runs.
const unknown = "$..."

var (
	shells = []string{"sh", "bash", "dash", "ksh", "zsh"}

	// launchers start the program that matters.
	launchers = []string{
		"env", "exec", "nice", "ionice", "nohup", "setsid", "time", "timeout", "flock", "sudo", "chronic",
		"python", "python3", "perl", "php", "ruby", "node",
	}

	// harmless commands may run on every host.
	harmless = []string{"cd", ".", "source", "set", "umask", "ulimit", "test", "[", "sleep", "true", ":", "exit"}
)

// shellLine is what a line of shell does inside and outside lockrun. It serves names and findings; quoting does not
// depend on it.
type shellLine struct {
	calls     []config.Call // of lockrun, to take a lease
	acquires  bool          // one of them is lockrun acquire
	outside   []string      // the other programs, but for harmless ones
	truncates string        // a file that the shell empties
	err       error         // why the line, or a call of lockrun, cannot be read
}

func (s shellLine) wrapped() bool { return len(s.calls) > 0 }

// maxValues is how many bytes of variables are read for one line. They may be parsed in turn, as the line of sh -c.
const maxValues = 4 << 10

type shellReader struct {
	shellLine
	verbs   config.Verbs
	vars    *variables
	spent   int    // of maxValues
	lockrun string // its path, which may end in another name
}

func readShell(line string, vars *variables, lockrun string, verbs config.Verbs) shellLine {
	r := &shellReader{vars: vars, lockrun: lockrun, verbs: verbs}
	r.read(line)
	return r.shellLine
}

func (r *shellReader) read(line string) {
	file, err := syntax.NewParser().Parse(strings.NewReader(strings.ToValidUTF8(line, "?")), "")
	if err != nil { // it may be right for another shell
		r.err = fmt.Errorf("cannot parse the shell command: %w", err)
		r.command(strings.Fields(line))
		for i := range r.calls {
			r.calls[i] = config.Call{} // their words were not split as the shell would
		}
		return
	}

	syntax.Walk(file, r.visit)
}

func (r *shellReader) visit(node syntax.Node) bool {
	switch n := node.(type) {
	case *syntax.CallExpr:
		r.command(r.words(n.Args))

	case *syntax.Redirect:
		target := r.text(n.Word.Parts)
		empties := n.Op == syntax.RdrOut || n.Op == syntax.RdrAll || n.Op == syntax.ClbOut
		if empties && !strings.HasPrefix(target, "/dev/") && !strings.HasPrefix(target, "/proc/") {
			r.truncates = target
		}

	case *syntax.CmdSubst: // $(lockrun acquire) counts, and $(date) does not
		outside := r.outside
		for _, statement := range n.Stmts {
			syntax.Walk(statement, r.visit)
		}
		r.outside = outside
		return false
	}
	return true
}

// command looks at one simple command.
func (r *shellReader) command(words []string) {
	if len(words) == 0 {
		return
	}
	at := programIn(words)

	for i, word := range words {
		if path.Base(word) != "lockrun" && word != r.lockrun {
			continue
		}

		// Behind an unknown program the word may be a file's name, so it needs a key.
		call, err := config.Inspect(r.verbs, words[i+1:])
		if (call.Verb == "run" || call.Verb == "acquire") && (i == at || call.Key != "") {
			r.calls = append(r.calls, call)
			r.acquires = r.acquires || call.Verb == "acquire"
			r.err = cmp.Or(r.err, err)
			return
		}
		if call.Verb == "check" || call.Verb == "status" {
			return
		}
	}

	switch name := path.Base(words[at]); {
	case at > 1 && strings.HasPrefix(words[at-1], "-") && strings.HasSuffix(words[at-1], "c"): // sh -c LINE
		inner := &shellReader{shellLine: r.shellLine, lockrun: r.lockrun, verbs: r.verbs} // no variables: one may name itself
		inner.read(words[at])
		r.shellLine = inner.shellLine
	case !slices.Contains(harmless, name):
		r.outside = append(r.outside, name)
	}
}

// programIn returns the index of the program, behind launchers and their arguments.
func programIn(words []string) int {
	launcher, lockFile := 0, false

	for i, word := range words {
		first, _, _ := strings.Cut(word, " ")

		switch name := path.Base(first); {
		case word == first && (slices.Contains(launchers, name) || slices.Contains(shells, name)):
			launcher, lockFile = i, name == "flock"
		case word == first && strings.Contains(word, "="):
		case i == 0:
			return 0
		case strings.IndexAny(word, "-0123456789") == 0:
		case words[i-1] == "-u" && path.Base(words[launcher]) == "sudo":
		case lockFile:
			lockFile = false
		case word != first && !strings.HasSuffix(words[i-1], "c"): // code, or a variable's value
			return launcher
		default:
			return i
		}
	}
	return launcher
}

func wordsOf(args []*syntax.Word, vars *variables) []string {
	return (&shellReader{vars: vars}).words(args)
}

// words expands the crontab's own variables, so that "$LOCKRUN --key k" is understood.
func (r *shellReader) words(args []*syntax.Word) (words []string) {
	for _, arg := range args {
		text := r.text(arg.Parts)

		if _, unquoted := arg.Parts[0].(*syntax.ParamExp); unquoted {
			words = append(words, strings.Fields(text)...)
		} else {
			words = append(words, text)
		}
	}
	return words
}

var shellEscapes = strings.NewReplacer(`\\`, `\`, `\`, ``)

func (r *shellReader) text(parts []syntax.WordPart) (text string) {
	for _, part := range parts {
		switch p := part.(type) {
		case *syntax.Lit:
			text += shellEscapes.Replace(p.Value)
		case *syntax.SglQuoted:
			text += p.Value
		case *syntax.DblQuoted:
			text += r.text(p.Parts)
		case *syntax.ParamExp:
			text += r.value(p.Param.Value)
		default:
			text += unknown
		}
	}
	return text
}

// value returns a variable's value, as far as it is known and fits into maxValues.
func (r *shellReader) value(name string) string {
	value := r.vars.get(name)
	if left := maxValues - r.spent; len(value) > left {
		r.spent = maxValues
		return value[:left] + unknown
	}

	r.spent += len(value)
	return cmp.Or(value, unknown)
}
