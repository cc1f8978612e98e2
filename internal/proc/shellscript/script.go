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
	Deciders []Command // commands that can determine the line's exit code
	Exposed  []Command // commands whose failure can fail the line, assuming pipefail
	Guards   []Command // tests that can make the line exit 0 without doing its work
	Pipes    []Pipe    // omitted if pipefail is set
	Bashisms []Bashism
	Dir      string // the directory that the line changes to with cd, or ""

	Conditions []Condition

	Reads, Writes, Appends []string // targets of <, > and >> redirections
	Log                    string   // Output, if it is a stderr log that can be opened in advance
	AppendsBoth            bool     // the last command appends both stdout and stderr to Log
	Output                 string   // the last command's stderr (or else stdout) target, as written
	RedirectsErrors        bool     // Output is the stderr target
	Mute                   bool     // the last command's stderr goes to /dev/null
	Background             bool     // a background process outlives the line
	Detaches               bool     // work outlives the line through "nohup ... &" or setsid
	NamesHost              bool     // the host name is used other than in a message
	Unreadable             bool

	isolates bool // a command runs under nohup or setsid
}

// Pipe is a pair of adjacent commands in a pipeline.
type Pipe struct {
	From, To Command
	Nested   bool // another shell runs the pipeline with -c
}

// Bashism is syntax that only bash and similar shells support.
type Bashism struct {
	Text  string
	Shell string // the shell that receives the syntax with -c; "" for cron's shell
}

// Command is a simple command.
type Command struct {
	Words       []string
	At          int  // index of the program in Words, after any launchers
	Substituted bool // the command is inside $(...), or only runs a nested line with -c
}

// Name returns the base name of the program.
func (c Command) Name() string { return path.Base(c.Words[c.At]) }

// Args returns the program's arguments.
func (c Command) Args() []string { return c.Words[c.At+1:] }

var lineFlag = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^-[a-z]*c$`) })

// IsLineFlag reports whether word is a shell's -c option, possibly combined with others as in -ec.
func IsLineFlag(word string) bool { return lineFlag().MatchString(word) }

// line returns the command line that c passes to a shell with -c, or "".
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

// shell returns the name of the program that runs c.line, or "" for flock, which uses cron's shell.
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
	shell       Expander
	depth       int // nesting depth of command substitutions
	pastOptions bool

	decidersOf map[*syntax.CallExpr][]Command
	nested     map[syntax.Command]Script // the script that each shell runs with -c
	pipeOps    []*syntax.BinaryCmd       // pipe operators outside substitutions
	pipefail   bool

	backgroundEnd        syntax.Pos // the end of the last statement that ends in &
	isolatedInBackground bool       // a command runs in the background, under nohup or setsid

	starts      []syntax.Pos             // the position of each element of Commands
	assignments map[string][]syntax.Node // by variable name
}

// Read analyses line. variable returns the values of known variables, and may be nil.
func Read(line string, variable func(name string) string) Script { return read(line, variable, false) }

// ReadPastOptions is like Read, but does not mistake KILL in "timeout -s KILL" for the program.
// Read must keep doing so, because the keys of converted jobs depend on its result.
func ReadPastOptions(line string, variable func(name string) string) Script {
	return read(line, variable, true)
}

// ReadPastWrappers is like ReadPastOptions, but also knows the wrapper cronic.
func ReadPastWrappers(line string, variable func(name string) string) Script {
	return read(cronic().ReplaceAllString(line, "chronic$1"), variable, true) // both take a command
}

var cronic = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\bcronic(\s)`) })

func parse(line string) (*syntax.File, error) {
	return syntax.NewParser().Parse(strings.NewReader(strings.ToValidUTF8(line, "?")), "")
}

func read(line string, variable func(name string) string, pastOptions bool) Script {
	file, err := parse(line)
	if err != nil {
		return Script{Unreadable: true}
	}

	r := &scriptReader{shell: Expander{Variable: variable}, decidersOf: map[*syntax.CallExpr][]Command{}, nested: map[syntax.Command]Script{}}
	r.assignments, r.pastOptions = map[string][]syntax.Node{}, pastOptions
	syntax.Walk(file, r.visit)

	r.Deciders = r.findDeciders(file.Stmts...)
	r.Exposed = r.findExposed(file.Stmts...)
	r.findPipes()
	r.findGuards(file.Stmts)
	r.findConditions(file)
	r.Background = r.Background && !r.Runs("wait")
	r.Detaches = r.Detaches || r.Background && r.isolatedInBackground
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
			r.pipeOps = append(r.pipeOps, n)
		}
	case *syntax.Stmt:
		r.Background = r.Background || n.Background
		if n.Background && n.End().After(r.backgroundEnd) {
			r.backgroundEnd = n.End()
		}
	case *syntax.CallExpr:
		r.call(n)
	case *syntax.Assign:
		if n.Name != nil && n.Value != nil {
			r.assignments[n.Name.Value] = append(r.assignments[n.Name.Value], n.Value)
		}
	case *syntax.TestClause:
		r.add(n, r.test(n))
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

// add appends the commands that node runs to Commands.
func (r *scriptReader) add(node syntax.Node, commands ...Command) {
	r.Commands = append(r.Commands, commands...)
	r.starts = append(r.starts, slices.Repeat([]syntax.Pos{node.Pos()}, len(commands))...)
}

func (r *scriptReader) call(call *syntax.CallExpr) {
	words := r.shell.Words(call.Args)
	if len(words) == 0 {
		return
	}

	// Remove "-o pipefail" from the arguments of set or bash.
	if i := slices.Index(words, "pipefail"); i > 1 && strings.HasPrefix(words[i-1], "-") {
		words, r.pipefail = slices.Delete(words, i-1, i+1), true
	}
	if r.pastOptions {
		words = maskOptionValues(words)
	}
	c := Command{Words: words, At: ProgramIn(words), Substituted: r.depth > 0}

	line := c.line()
	if line == "" {
		r.findDetaching(call, words[:c.At], Script{})

		// If the word is inline code, the interpreter is the program.
		if c.At > 0 && slices.Contains([]string{"-c", "-e", "-r", "-E"}, words[c.At-1]) {
			c.At = max(c.At-2, 0)
		}
		if c.Name() == "cd" && len(c.Args()) > 0 {
			r.Dir = r.Path(c.Args()[0])
		}

		if !slices.Contains([]string{"echo", "printf", "logger", "mail", "mailx", "mutt"}, c.Name()) {
			for _, arg := range call.Args {
				r.findHostName(arg)
			}
		}

		r.add(call, c)
		r.decidersOf[call] = []Command{c}
		return
	}

	inner := read(line, nil, r.pastOptions) // expand no variables: a self-referencing one would recurse forever
	r.findDetaching(call, words[:c.At], inner)
	r.add(call, Command{Words: words[:slices.Index(words, line)+1], Substituted: true})
	r.add(call, inner.Commands...)
	r.decidersOf[call], r.nested[call] = inner.Deciders, inner

	r.Guards = append(r.Guards, inner.Guards...)
	r.Conditions = append(r.Conditions, inner.Conditions...)
	for _, pipe := range inner.Pipes {
		r.Pipes = append(r.Pipes, Pipe{From: pipe.From, To: pipe.To, Nested: true})
	}
	for _, b := range inner.Bashisms {
		r.Bashisms = append(r.Bashisms, Bashism{Text: b.Text, Shell: cmp.Or(b.Shell, c.shell())})
	}

	r.Reads = append(r.Reads, inner.Reads...)
	r.Writes = append(r.Writes, inner.Writes...)
	r.Appends = append(r.Appends, inner.Appends...)
	r.Background = r.Background || inner.Background
	r.NamesHost = r.NamesHost || inner.NamesHost
	if inner.Dir != "" {
		r.Dir = inner.Dir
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

// test converts [[ ... ]] to a test command.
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
	if IsDevice(file) && !strings.HasPrefix(file, "/proc/sys/") {
		return
	}

	switch {
	case n.Op == syntax.RdrIn:
		r.Reads = append(r.Reads, file)
	case Truncates(n):
		r.Writes = append(r.Writes, file)
	case n.Op == syntax.AppOut, n.Op == syntax.AppAll:
		r.Appends = append(r.Appends, file)
	}
}

// Path resolves file against the line's cd, so that a relative result is relative to the directory
// in which cron starts the line.
func (s *Script) Path(file string) string {
	if strings.IndexAny(file, "/~") == 0 || strings.HasPrefix(file, Unknown+"/") || file == Unknown {
		return path.Clean(file)
	}
	return path.Join(s.Dir, file)
}

// findLog records where the output of the last command is redirected.
func (r *scriptReader) findLog(line string, last *syntax.Stmt) {
	for {
		list, ok := last.Cmd.(*syntax.BinaryCmd)
		if !ok {
			break
		}
		last = list.Y
	}

	targets := map[string]string{} // by file descriptor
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

	dependsOnCd := r.Dir != "" && strings.IndexAny(log, "/~$") != 0
	r.Mute = log == "/dev/null"

	// Set Log only if the line has a single real command, because an earlier command may create the
	// log's directory.
	realCommands := slices.DeleteFunc(slices.Clone(r.Commands), func(c Command) bool { return c.Substituted || slices.Contains(Harmless, c.Name()) })
	if isPlainLog(log) && !dependsOnCd && len(realCommands) == 1 {
		overwrites := func(n *syntax.Redirect) bool { return n.Op == syntax.RdrOut || n.Op == syntax.RdrAll }
		r.Log, r.AppendsBoth = log, targets["1"] == log && !slices.ContainsFunc(last.Redirs, overwrites)
	}
}
