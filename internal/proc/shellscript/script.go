// Package shellscript analyses a shell command line without running it: which programs it starts,
// which of them decide its exit code, and where it redirects its output.
package shellscript

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"

	"mvdan.cc/sh/v3/syntax"
)

// Script describes what a shell command line does, as far as its syntax shows.
type Script struct {
	Commands []Command
	Deciders []Command // those whose exit code may be the line's
	Guards   []Command // tests whose failure makes the line exit 0 without its work
	Pipes    []Pipe    // without pipefail
	Bashisms []Bashism
	Folder   string // of its cd

	Reads, Writes, Appends []string // files in redirections
	Log                    string   // gets the errors of the last command, and can be opened before the line starts
	AppendsBoth            bool     // the last command appends both stdout and stderr to Log
	Output                 string   // gets them, or else the rest of what that command prints; as written
	RedirectsErrors        bool     // Output is where stderr goes
	Mute                   bool     // those errors go to /dev/null
	Background             bool     // something outlives the line
	NamesHost              bool     // the host's name goes into more than a message
	Unreadable             bool
}

// Pipe is one | of a pipeline.
type Pipe struct{ From, To Command }

// Bashism is syntax that only bash and its like understand.
type Bashism struct {
	Text  string
	Shell string // that gets it with -c; "" for cron's
}

// Command is a simple command.
type Command struct {
	Words       []string
	At          int  // of the program, behind launchers
	Substituted bool // it stands in $(...)
}

// Name returns the base name of the program.
func (c Command) Name() string { return path.Base(c.Words[c.At]) }

// Args returns the program's arguments.
func (c Command) Args() []string { return c.Words[c.At+1:] }

var lineFlag = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-[a-z]*c$`) })

// IsLineFlag reports whether word is a shell's -c option, possibly combined with others as in -ec.
func IsLineFlag(word string) bool { return lineFlag().MatchString(word) }

// line returns what a shell is given with -c, or "".
func (c Command) line() string {
	for i := 1; i+1 < len(c.Words); i++ {
		launcher := slices.ContainsFunc(c.Words[:min(i, c.At+1)], func(word string) bool {
			return slices.Contains(Shells, path.Base(word)) || slices.Contains([]string{"flock", "su", "runuser"}, path.Base(word))
		})
		if launcher && IsLineFlag(c.Words[i]) && (c.At == i+1 || slices.Contains([]string{"su", "runuser"}, c.Name())) {
			return c.Words[i+1]
		}
	}
	return ""
}

// shell returns the shell that gets the command's line. flock takes cron's, for which it returns "".
func (c Command) shell() string {
	for _, word := range c.Words[:c.At+1] {
		if name := path.Base(word); slices.Contains(Shells, name) || slices.Contains([]string{"su", "runuser"}, name) {
			return name
		}
	}
	return ""
}

type scriptReader struct {
	Script
	shell Expander
	depth int // of substitutions

	decidersOf map[*syntax.CallExpr][]Command
	nested     map[syntax.Command]Script // what each call of a shell with -c runs
	joints     []*syntax.BinaryCmd       // of pipelines, outside of substitutions
	pipefail   bool
}

// Read analyses line. variable returns the values of known variables, and may be nil.
func Read(line string, variable func(name string) string) Script {
	file, err := syntax.NewParser().Parse(strings.NewReader(strings.ToValidUTF8(line, "?")), "")
	if err != nil {
		return Script{Unreadable: true}
	}

	r := &scriptReader{shell: Expander{Variable: variable}, decidersOf: map[*syntax.CallExpr][]Command{}, nested: map[syntax.Command]Script{}}
	syntax.Walk(file, r.visit)

	r.Deciders = r.decide(file.Stmts...)
	r.findPipes()
	r.findGuards(file.Stmts)
	r.Background = r.Background && !r.Runs("wait")
	if len(file.Stmts) > 0 {
		r.findLog(line, file.Stmts[len(file.Stmts)-1])
	}
	return r.Script
}

// Runs reports whether the line starts any of programs.
func (s *Script) Runs(programs ...string) bool {
	return slices.ContainsFunc(s.Commands, func(c Command) bool { return slices.Contains(programs, c.Name()) })
}

func (r *scriptReader) visit(node syntax.Node) bool {
	if text := bashismOf(node); text != "" {
		r.Bashisms = append(r.Bashisms, Bashism{Text: text})
	}

	switch n := node.(type) {
	case *syntax.BinaryCmd:
		if isPipe := n.Op == syntax.Pipe || n.Op == syntax.PipeAll; isPipe && r.depth == 0 {
			r.joints = append(r.joints, n)
		}
	case *syntax.Stmt:
		r.Background = r.Background || n.Background
	case *syntax.CallExpr:
		r.call(n)
	case *syntax.TestClause:
		r.Commands = append(r.Commands, r.test(n))
		r.findHostName(n)
	case *syntax.Redirect:
		r.redirect(n)
		r.findHostName(n)

	case *syntax.CmdSubst:
		r.depth++
		for _, statement := range n.Stmts {
			syntax.Walk(statement, r.visit)
		}
		r.depth--
		return false
	}
	return true
}

func (r *scriptReader) call(call *syntax.CallExpr) {
	words := r.shell.Words(call.Args)
	if len(words) == 0 {
		return
	}

	if i := slices.Index(words, "pipefail"); i > 1 && strings.HasPrefix(words[i-1], "-") { // of set or bash
		words, r.pipefail = slices.Delete(words, i-1, i+1), true
	}
	c := Command{Words: words, At: ProgramIn(words), Substituted: r.depth > 0}

	line := c.line()
	if line == "" {
		if c.At > 0 && slices.Contains([]string{"-c", "-e", "-r", "-E"}, words[c.At-1]) { // code for an interpreter
			c.At = max(c.At-2, 0)
		}
		if c.Name() == "cd" && len(c.Args()) > 0 {
			r.Folder = r.Path(c.Args()[0])
		}

		if !slices.Contains([]string{"echo", "printf", "logger", "mail", "mailx", "mutt"}, c.Name()) {
			for _, arg := range call.Args {
				r.findHostName(arg)
			}
		}

		r.Commands = append(r.Commands, c)
		r.decidersOf[call] = []Command{c}
		return
	}

	inner := Read(line, nil) // no variables: one may name itself
	r.Commands = append(r.Commands, Command{Words: words[:slices.Index(words, line)+1], Substituted: true})
	r.Commands = append(r.Commands, inner.Commands...)
	r.decidersOf[call], r.nested[call] = inner.Deciders, inner

	r.Guards = append(r.Guards, inner.Guards...)
	r.Pipes = append(r.Pipes, inner.Pipes...)
	for _, b := range inner.Bashisms {
		r.Bashisms = append(r.Bashisms, Bashism{Text: b.Text, Shell: cmp.Or(b.Shell, c.shell())})
	}

	r.Reads = append(r.Reads, inner.Reads...)
	r.Writes = append(r.Writes, inner.Writes...)
	r.Appends = append(r.Appends, inner.Appends...)
	r.Background = r.Background || inner.Background
	r.NamesHost = r.NamesHost || inner.NamesHost
	if inner.Folder != "" {
		r.Folder = inner.Folder
	}
}

func (r *scriptReader) findHostName(in syntax.Node) {
	syntax.Walk(in, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.ParamExp:
			r.NamesHost = r.NamesHost || n.Param != nil && n.Param.Value == "HOSTNAME" && r.shell.lookup("HOSTNAME") == ""
		case *syntax.CallExpr:
			r.NamesHost = r.NamesHost || len(n.Args) > 0 && path.Base(n.Args[0].Lit()) == "hostname"
		}
		return true
	})
}

// test returns [[ ... ]] as a call of test.
func (r *scriptReader) test(clause *syntax.TestClause) Command {
	words := []string{"test"}
	syntax.Walk(clause, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.UnaryTest:
			words = append(words, n.Op.String())
		case *syntax.Word:
			words = append(words, r.shell.Text(n.Parts))
			return false
		}
		return true
	})
	return Command{Words: words}
}

func (r *scriptReader) redirect(n *syntax.Redirect) {
	file := r.Path(r.shell.Text(n.Word.Parts))
	if strings.HasPrefix(file, "/dev/") || strings.HasPrefix(file, "/proc/") && !strings.HasPrefix(file, "/proc/sys/") {
		return
	}

	switch n.Op {
	case syntax.RdrIn:
		r.Reads = append(r.Reads, file)
	case syntax.RdrOut, syntax.RdrAll, syntax.ClbOut:
		r.Writes = append(r.Writes, file)
	case syntax.AppOut, syntax.AppAll:
		r.Appends = append(r.Appends, file)
	}
}

// Path returns a file's name as seen from where cron starts the line.
func (s *Script) Path(file string) string {
	if strings.IndexAny(file, "/~") == 0 || strings.HasPrefix(file, Unknown+"/") || file == Unknown {
		return path.Clean(file)
	}
	return path.Join(s.Folder, file)
}

// findLog looks where the errors of the last command go.
func (r *scriptReader) findLog(line string, last *syntax.Stmt) {
	for {
		list, ok := last.Cmd.(*syntax.BinaryCmd)
		if !ok {
			break
		}
		last = list.Y
	}

	targets := map[string]string{} // by descriptor
	for _, n := range last.Redirs {
		from, to := "1", line[min(int(n.Word.Pos().Offset()), len(line)):min(int(n.Word.End().Offset()), len(line))]
		if n.N != nil {
			from = n.N.Value
		}

		switch n.Op {
		case syntax.DplOut:
			targets[from] = targets[to]
		case syntax.RdrAll, syntax.AppAll:
			targets["1"], targets["2"] = to, to
		case syntax.RdrOut, syntax.AppOut:
			targets[from] = to
		}
	}

	log := targets["2"]
	r.Output, r.RedirectsErrors = cmp.Or(log, targets["1"]), log != ""
	if inner := r.nested[last.Cmd]; r.Output == "" {
		r.Output, r.RedirectsErrors = inner.Output, inner.RedirectsErrors
	}

	moved := r.Folder != "" && strings.IndexAny(log, "/~$") != 0
	r.Mute = log == "/dev/null"

	// An earlier command may make the log's folder.
	works := slices.DeleteFunc(slices.Clone(r.Commands), func(c Command) bool { return c.Substituted || slices.Contains(Harmless, c.Name()) })
	if isPlainLog(log) && !moved && len(works) == 1 {
		overwrites := func(n *syntax.Redirect) bool { return n.Op == syntax.RdrOut || n.Op == syntax.RdrAll }
		r.Log, r.AppendsBoth = log, targets["1"] == log && !slices.ContainsFunc(last.Redirs, overwrites)
	}
}
