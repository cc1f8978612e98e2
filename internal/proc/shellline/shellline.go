// Package shellline finds out, before a lease is taken, that the line of -c cannot run on this host.
package shellline

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/proc/supervise"
)

const (
	longestLine = 8 << 10 // the parser needs much memory for a line that nests deeply
	patience    = 5 * time.Second
)

// posixShells read a line as the parser does, and know command -v.
var posixShells = []string{"sh", "ash", "dash", "bash", "ksh", "mksh", "zsh"}

// Check returns a *supervise.StartError if the line is one simple command whose program is missing or cannot be executed.
// In any doubt it returns nil, and the line is left to the shell.
//
// Most programs are found without starting a process. If not, the shell has the last word: only it knows its builtins and
// functions, and what its startup files do.
func Check(shell, line string, env []string) error {
	c, simple := parse(line)
	if !simple || !slices.Contains(posixShells, filepath.Base(shell)) {
		return nil
	}

	if _, err := supervise.Find(c.guess(env), env); err == nil {
		return nil
	}

	name, known := c.ask(shell, env)
	foundByShell := known && !strings.Contains(name, "/")
	if name == "" || foundByShell {
		return nil
	}

	_, err := supervise.Find(name, env)
	if missing, ok := errors.AsType[*supervise.StartError](err); ok && missing.Code == 127 && missing.Path == name {
		missing.Remedy = "install it on this host, or correct the line"
	}
	return err
}

// command has the parts of a simple command that decide which program runs, as they were written.
type command struct {
	program string
	path    string // an assignment to PATH, or ""
}

func parse(line string) (c command, simple bool) {
	if len(line) > longestLine {
		return c, false
	}

	file, err := syntax.NewParser().Parse(strings.NewReader(line), "")
	if err != nil || len(file.Stmts) != 1 {
		return c, false
	}

	statement := file.Stmts[0]
	call, isCall := statement.Cmd.(*syntax.CallExpr)
	if !isCall || statement.Negated || statement.Background || len(call.Args) == 0 {
		return c, false
	}

	program := call.Args[0]
	if program.Lit() == "exec" && len(call.Args) > 1 {
		program = call.Args[1]
	}

	c.program, simple = plainText(line, program)
	for _, assignment := range call.Assigns {
		if assignment.Name != nil && assignment.Name.Value == "PATH" && simple {
			c.path, simple = plainText(line, assignment)
		}
	}

	return c, simple && !strings.HasPrefix(c.program, "-")
}

// plainText returns the text of a node, and whether it expands without any effect, and to the same before and after the grant.
func plainText(line string, node syntax.Node) (text string, plain bool) {
	text = line[node.Pos().Offset():node.End().Offset()]
	plain = !strings.Contains(text, "LOCKRUN_")

	syntax.Walk(node, func(n syntax.Node) bool {
		switch n.(type) {
		case *syntax.CmdSubst, *syntax.ProcSubst, *syntax.ArithmExp:
			plain = false
		}
		return plain
	})

	return text, plain
}

// guess returns what the program is probably called. A wrong guess costs only a question to the shell.
func (c command) guess(env []string) string {
	name := strings.NewReplacer(`"`, "", `'`, "").Replace(c.program)
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		name = "$HOME/" + rest
	}

	return os.Expand(name, func(variable string) string { return config.Variable(env, variable) })
}

// ask returns what the shell takes for the program's name, and whether it knows such a command. The name is "" if the shell
// does not say.
func (c command) ask(shell string, env []string) (name string, known bool) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	// A startup file may print something first, or set a trap that prints at exit.
	script := "set -- " + c.program + "\n" + c.path + "\n" + `command -v "$1" >/dev/null; printf '\000%s\000%s\000%s\000' "$?" "$1" "$PWD"`
	question := exec.CommandContext(ctx, shell, "-c", script)
	question.Env = config.ChildEnv(env, nil)
	question.WaitDelay = time.Second

	out, err := question.Output()
	answer := strings.Split(string(out), "\x00")
	if err != nil || len(answer) != 5 {
		return "", false
	}
	return resolveIn(answer[3], answer[2]), answer[1] == "0"
}

// resolveIn makes a relative path absolute if a startup file has changed the shell's working directory to dir.
func resolveIn(dir, name string) string {
	if filepath.IsAbs(name) || !strings.Contains(name, "/") {
		return name
	}

	ours, _ := os.Stat(".")
	if theirs, err := os.Stat(dir); err != nil || os.SameFile(ours, theirs) {
		return name
	}
	return dir + "/" + strings.TrimPrefix(name, "./") // filepath.Join would resolve ".." without following symbolic links
}
