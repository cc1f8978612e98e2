package crontab

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// script is what a line of shell does, as far as one can see without running it. It serves doubts and descriptions.
type script struct {
	commands []command
	deciders []command // those whose exit code may be the line's
	guards   []command // tests whose failure makes the line exit 0 without its work
	pipes    []pipe    // without pipefail
	bashisms []bashism
	folder   string // of its cd

	reads, writes, appends []string // files in redirections
	log                    string   // gets the errors of the last command, and can be opened before the line starts
	appendsBoth            bool     // the last command appends both stdout and stderr to log
	output                 string   // gets them, or else the rest of what that command prints; as written
	redirectsErrors        bool     // output is where stderr goes
	mute                   bool     // those errors go to /dev/null
	background             bool     // something outlives the line
	namesHost              bool     // the host's name goes into more than a message
	unreadable             bool
}

// pipe is one | of a pipeline.
type pipe struct{ from, to command }

// bashism is syntax that only bash and its like understand.
type bashism struct {
	text  string
	shell string // that gets it with -c; "" for cron's
}

// command is a simple command.
type command struct {
	words       []string
	at          int  // of the program, behind launchers
	substituted bool // it stands in $(...)
}

func (c command) name() string   { return path.Base(c.words[c.at]) }
func (c command) args() []string { return c.words[c.at+1:] }

// line returns what a shell is given with -c, or "".
func (c command) line() string {
	for i := 1; i+1 < len(c.words); i++ {
		launcher := slices.ContainsFunc(c.words[:min(i, c.at+1)], func(word string) bool {
			return slices.Contains(shells, path.Base(word)) || among("flock su runuser", path.Base(word))
		})
		if launcher && lineFlag().MatchString(c.words[i]) && (c.at == i+1 || among("su runuser", c.name())) {
			return c.words[i+1]
		}
	}
	return ""
}

// shell returns the shell that gets the command's line. flock takes cron's, for which it returns "".
func (c command) shell() string {
	for _, word := range c.words[:c.at+1] {
		if name := path.Base(word); slices.Contains(shells, name) || among("su runuser", name) {
			return name
		}
	}
	return ""
}

var (
	lineFlag  = pattern(`^-[a-z]*c$`)
	plainPath = pattern(`^(~/|\$HOME/)?[\w./+-]+$`)
	logName   = pattern(`\.(log|err)$|(^|/)logs?/|^/proc/1/fd/`) // and not a file with the job's data
)

type scriptReader struct {
	script
	shell shellReader
	depth int // of substitutions

	decidersOf map[*syntax.CallExpr][]command
	nested     map[syntax.Command]script // what each call of a shell with -c runs
	joints     []*syntax.BinaryCmd       // of pipelines, outside of substitutions
	pipefail   bool
}

func readScript(line string, vars *variables) script {
	file, err := syntax.NewParser().Parse(strings.NewReader(strings.ToValidUTF8(line, "?")), "")
	if err != nil {
		return script{unreadable: true}
	}

	r := &scriptReader{shell: shellReader{vars: vars}, decidersOf: map[*syntax.CallExpr][]command{}, nested: map[syntax.Command]script{}}
	syntax.Walk(file, r.visit)

	r.deciders = r.decide(file.Stmts...)
	r.findPipes()
	r.findGuards(file.Stmts)
	r.background = r.background && !r.runs("wait")
	if len(file.Stmts) > 0 {
		r.findLog(line, file.Stmts[len(file.Stmts)-1])
	}
	return r.script
}

func (s *script) runs(programs string) bool {
	return slices.ContainsFunc(s.commands, func(c command) bool { return among(programs, c.name()) })
}

func (r *scriptReader) visit(node syntax.Node) bool {
	if text := bashismOf(node); text != "" {
		r.bashisms = append(r.bashisms, bashism{text: text})
	}

	switch n := node.(type) {
	case *syntax.BinaryCmd:
		if isPipe := n.Op == syntax.Pipe || n.Op == syntax.PipeAll; isPipe && r.depth == 0 {
			r.joints = append(r.joints, n)
		}
	case *syntax.Stmt:
		r.background = r.background || n.Background
	case *syntax.CallExpr:
		r.call(n)
	case *syntax.TestClause:
		r.commands = append(r.commands, r.test(n))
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
	words := r.shell.words(call.Args)
	if len(words) == 0 {
		return
	}

	if i := slices.Index(words, "pipefail"); i > 1 && strings.HasPrefix(words[i-1], "-") { // of set or bash
		words, r.pipefail = slices.Delete(words, i-1, i+1), true
	}
	c := command{words: words, at: programIn(words), substituted: r.depth > 0}

	line := c.line()
	if line == "" {
		if c.at > 0 && among("-c -e -r -E", words[c.at-1]) { // code for an interpreter
			c.at = max(c.at-2, 0)
		}
		if c.name() == "cd" && len(c.args()) > 0 {
			r.folder = r.path(c.args()[0])
		}

		if !among("echo printf logger mail mailx mutt", c.name()) {
			for _, arg := range call.Args {
				r.findHostName(arg)
			}
		}

		r.commands = append(r.commands, c)
		r.decidersOf[call] = []command{c}
		return
	}

	inner := readScript(line, nil) // no variables: one may name itself
	r.commands = append(r.commands, command{words: words[:slices.Index(words, line)+1], substituted: true})
	r.commands = append(r.commands, inner.commands...)
	r.decidersOf[call], r.nested[call] = inner.deciders, inner

	r.guards = append(r.guards, inner.guards...)
	r.pipes = append(r.pipes, inner.pipes...)
	for _, b := range inner.bashisms {
		r.bashisms = append(r.bashisms, bashism{text: b.text, shell: cmp.Or(b.shell, c.shell())})
	}

	r.reads = append(r.reads, inner.reads...)
	r.writes = append(r.writes, inner.writes...)
	r.appends = append(r.appends, inner.appends...)
	r.background = r.background || inner.background
	r.namesHost = r.namesHost || inner.namesHost
	if inner.folder != "" {
		r.folder = inner.folder
	}
}

func (r *scriptReader) findHostName(in syntax.Node) {
	syntax.Walk(in, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.ParamExp:
			r.namesHost = r.namesHost || n.Param != nil && n.Param.Value == "HOSTNAME" && r.shell.vars.get("HOSTNAME") == ""
		case *syntax.CallExpr:
			r.namesHost = r.namesHost || len(n.Args) > 0 && path.Base(n.Args[0].Lit()) == "hostname"
		}
		return true
	})
}

// test returns [[ ... ]] as a call of test.
func (r *scriptReader) test(clause *syntax.TestClause) command {
	words := []string{"test"}
	syntax.Walk(clause, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.UnaryTest:
			words = append(words, n.Op.String())
		case *syntax.Word:
			words = append(words, r.shell.text(n.Parts))
			return false
		}
		return true
	})
	return command{words: words}
}

func (r *scriptReader) redirect(n *syntax.Redirect) {
	file := r.path(r.shell.text(n.Word.Parts))
	if strings.HasPrefix(file, "/dev/") || strings.HasPrefix(file, "/proc/") && !strings.HasPrefix(file, "/proc/sys/") {
		return
	}

	switch n.Op {
	case syntax.RdrIn:
		r.reads = append(r.reads, file)
	case syntax.RdrOut, syntax.RdrAll, syntax.ClbOut:
		r.writes = append(r.writes, file)
	case syntax.AppOut, syntax.AppAll:
		r.appends = append(r.appends, file)
	}
}

// path returns a file's name as seen from where cron starts the line.
func (s *script) path(file string) string {
	if strings.IndexAny(file, "/~") == 0 || strings.HasPrefix(file, unknown+"/") || file == unknown {
		return path.Clean(file)
	}
	return path.Join(s.folder, file)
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
	r.output, r.redirectsErrors = cmp.Or(log, targets["1"]), log != ""
	if inner := r.nested[last.Cmd]; r.output == "" {
		r.output, r.redirectsErrors = inner.output, inner.redirectsErrors
	}

	moved := r.folder != "" && strings.IndexAny(log, "/~$") != 0
	r.mute = log == "/dev/null"

	// An earlier command may make the log's folder.
	works := slices.DeleteFunc(slices.Clone(r.commands), func(c command) bool { return c.substituted || slices.Contains(harmless, c.name()) })
	if plainPath().MatchString(log) && logName().MatchString(log) && !moved && len(works) == 1 {
		overwrites := func(n *syntax.Redirect) bool { return n.Op == syntax.RdrOut || n.Op == syntax.RdrAll }
		r.log, r.appendsBoth = log, targets["1"] == log && !slices.ContainsFunc(last.Redirs, overwrites)
	}
}
