package shellscript

import (
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// PipelineCaution completes the advice to move a pipeline into lockrun's -c. It names no cure,
// because none is safe for every pipeline.
const PipelineCaution = "only the exit code of the pipeline's last command then counts, so first read docs/cron.md#pipelines"

// filters do no harm if their input is empty.
var filters = strings.Fields(`logger systemd-cat ts rotatelogs cronolog tee cat grep egrep sed awk head tail cut tr
	sort uniq wc jq gzip gunzip xargs ifne psql mysql`)

// OutputUse is what a line does with a command's output even if that output is empty. At most one
// of File and Program is set. Neither contains a variable's value, which may be secret.
type OutputUse struct {
	File    string // a file that is emptied, other than a log or device
	Program string // a program that reads the output, other than a filter
	Piped   bool   // the output passes through a pipe
}

// UseOfOutput finds what line does with the output of the program that isProgram recognises. found
// is false if that use is harmless or unknown, if line does not start the program exactly once, or
// if the program's stderr joins its output.
func UseOfOutput(line string, variable func(name string) string, isProgram func(word string) bool) (_ OutputUse, found bool) {
	if len(line) > MaxLine {
		return OutputUse{}, false
	}
	file, err := parse(line)
	if err != nil {
		return OutputUse{}, false
	}

	t := &outputTracer{assigned: map[string]string{}}
	t.shell.Variable = func(name string) string {
		if value, isAssigned := t.assigned[name]; isAssigned {
			return value
		}
		return variable(name)
	}

	t.follow(t.findCall(file, isProgram))
	return t.OutputUse, t.File != "" || t.Program != ""
}

// outputTracer follows one command's output through a line.
type outputTracer struct {
	OutputUse
	shell    Expander
	assigned map[string]string // the variables that the line sets before the command
	before   Script            // has only the directory in which the command starts
}

// findCall returns the only call of the program, followed by the nodes that enclose it from the
// inside out. It returns nil unless there is exactly one such call.
func (t *outputTracer) findCall(file *syntax.File, isProgram func(string) bool) (enclosing []syntax.Node) {
	calls := 0
	var stack []syntax.Node

	syntax.Walk(file, func(node syntax.Node) bool {
		if node == nil { // Walk has visited all children of the top node
			stack = stack[:len(stack)-1]
			return true
		}
		stack = append(stack, node)

		switch n := node.(type) {
		case *syntax.Assign:
			if calls == 0 && n.Name != nil && n.Value != nil {
				t.assigned[n.Name.Value] = t.shell.Text(n.Value.Parts)
			}
		case *syntax.CallExpr:
			switch c, ok := commandOf(n, &t.shell); {
			case ok && isProgram(c.Words[c.At]):
				calls, enclosing = calls+1, slices.Clone(stack)
			case ok && calls == 0 && c.Name() == "cd" && len(c.Args()) > 0:
				t.before.Dir = t.before.Path(c.Args()[0])
			}
		}
		return true
	})

	if calls != 1 {
		return nil
	}
	slices.Reverse(enclosing)
	return enclosing
}

// follow traces the output of enclosing[0] until it is redirected, captured or used.
func (t *outputTracer) follow(enclosing []syntax.Node) {
	for i, node := range enclosing {
		switch n := node.(type) {
		case *syntax.CmdSubst, *syntax.ProcSubst, *syntax.FuncDecl:
			return
		case *syntax.Stmt:
			if slices.ContainsFunc(n.Redirs, joinsErrors) || t.redirects(n) {
				return
			}
		case *syntax.BinaryCmd:
			if enclosing[i-1] != n.X || (n.Op != syntax.Pipe && n.Op != syntax.PipeAll) {
				continue
			}

			errorsJoin := n.Op == syntax.PipeAll && !t.Piped
			t.Piped = true
			if errorsJoin || t.consumes(n.Y) || t.redirects(n.Y) {
				return
			}
		}
	}
}

// consumes reports whether a later stage of a pipeline does more than filter its input.
func (t *outputTracer) consumes(stage *syntax.Stmt) (found bool) {
	syntax.Walk(stage, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.CmdSubst, *syntax.WhileClause: // "while read" does nothing without input
			return false
		case *syntax.CallExpr:
			found = found || t.callConsumes(n)
		}
		return !found
	})
	return found
}

func (t *outputTracer) callConsumes(call *syntax.CallExpr) bool {
	c, ok := commandOf(call, &t.shell)

	switch {
	case !ok, slices.Contains(Harmless, c.Name()), c.Name() == Unknown:
		return false
	case c.Name() == "tee":
		appends := func(arg string) bool {
			return arg == "--append" || (strings.LastIndex(arg, "-") == 0 && strings.Contains(arg, "a"))
		}
		files := call.Args[max(len(call.Args)-len(c.Args()), 0):]
		return !slices.ContainsFunc(c.Args(), appends) && slices.ContainsFunc(files, func(file *syntax.Word) bool {
			return !strings.HasPrefix(t.shell.Text(file.Parts), "-") && t.empties(file)
		})
	case slices.Contains(filters, c.Name()):
		return false
	}

	t.Program = FirstWord(call)
	return true
}

// FirstWord names a command in a message. [Command.Name] does not suit that purpose, because it is
// only a guess at what a wrapper or interpreter runs, and may be a secret argument.
func FirstWord(call *syntax.CallExpr) string { return path.Base(asWritten().Text(call.Args[0].Parts)) }

// redirects reports whether statement redirects its stdout.
func (t *outputTracer) redirects(statement *syntax.Stmt) bool {
	for _, n := range slices.Backward(statement.Redirs) {
		isOutput := Truncates(n) || n.Op == syntax.AppOut || n.Op == syntax.AppAll || n.Op == syntax.DplOut
		if !isOutput || (n.N != nil && n.N.Value != "1") {
			continue
		}

		if Truncates(n) {
			t.empties(n.Word)
		}
		return true
	}
	return false
}

// empties records that file is emptied, unless it is a device or may be a log.
func (t *outputTracer) empties(file *syntax.Word) (recorded bool) {
	text := t.shell.Text(file.Parts)
	isUnknown := strings.Trim(strings.ReplaceAll(text, Unknown, ""), "/") == ""
	if name := t.before.Path(text); isUnknown || IsDevice(name) || IsLogName(name) {
		return false
	}

	t.File = asWritten().Text(file.Parts)
	return true
}

// asWritten returns an Expander that leaves the names of variables in place.
func asWritten() *Expander {
	return &Expander{Variable: func(name string) string { return "$" + name }}
}

func commandOf(call *syntax.CallExpr, shell *Expander) (_ Command, ok bool) {
	words := shell.Words(call.Args)
	if len(words) == 0 {
		return Command{}, false
	}

	words = maskOptionValues(words)
	return Command{Words: words, At: ProgramIn(words)}, true
}

func joinsErrors(n *syntax.Redirect) bool {
	return n.Op == syntax.RdrAll || n.Op == syntax.AppAll || (n.Op == syntax.DplOut && n.N != nil && n.N.Value == "2" && n.Word.Lit() == "1")
}
