// Package shellline inspects the shell command line passed to lockrun -c, so that a command that
// cannot run on this host is detected before a lease is acquired. It also finds the shell command
// line that started lockrun.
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

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/supervise"
)

const (
	longestLine  = 8 << 10 // longer lines are not parsed, because deep nesting uses too much memory
	queryTimeout = 5 * time.Second
)

// posixShells lists the shells whose syntax the parser understands and that support `command -v`.
var posixShells = []string{"sh", "ash", "dash", "bash", "ksh", "mksh", "zsh"}

// Check returns a *supervise.StartError if line is a single simple command whose program is missing
// or not executable. If the result is uncertain, Check returns nil.
//
// Check first searches for the program without starting a shell. If the search fails, Check queries
// the shell, because the name may be a builtin or a function, or may depend on the shell's startup
// files.
func Check(shell, line string, env []string) error {
	c, simple := parse(line)
	if !simple || !slices.Contains(posixShells, filepath.Base(shell)) {
		return nil
	}

	if _, err := supervise.Find(c.guess(env), env); err == nil {
		return nil
	}

	name, known := c.queryShell(shell, env)
	foundByShell := known && !strings.Contains(name, "/")
	if name == "" || foundByShell {
		return nil
	}

	_, err := supervise.Find(name, env)
	if missing, ok := errors.AsType[*supervise.StartError](err); ok && missing.Code == 127 && missing.Whole == name {
		missing.Remedy = "install it on this host, or correct the line"
	}
	return err
}

// command holds the unexpanded parts of a simple shell command that determine which program runs.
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

// plainText returns the source text of node. plain is true if the text is safe to expand in
// advance: the expansion has no side effects, and does not use the LOCKRUN_ environment variables,
// which are set only after the lease is acquired.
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

// guess approximates the shell's expansion of c.program. If the guessed program does not exist,
// Check falls back to querying the shell.
func (c command) guess(env []string) string {
	name := strings.NewReplacer(`"`, "", `'`, "").Replace(c.program)
	if rest, inHome := strings.CutPrefix(name, "~/"); inHome {
		name = "$HOME/" + rest
	}

	return os.Expand(name, func(variable string) string { return config.Variable(env, variable) })
}

// queryShell runs the shell to expand c.program. It returns the expanded name and whether `command
// -v` found that name. If the query fails, name is "".
func (c command) queryShell(shell string, env []string) (name string, known bool) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()

	// Delimit the results with NUL bytes, because the shell's startup files or an exit trap may
	// also write to stdout.
	script := "set -- " + c.program + "\n" + c.path + "\n" + `command -v "$1" >/dev/null; printf '\000%s\000%s\000%s\000' "$?" "$1" "$PWD"`
	query := exec.CommandContext(ctx, shell, "-c", script)
	query.Env = config.ChildEnv(env, nil)
	query.WaitDelay = time.Second

	out, err := query.Output()
	fields := strings.Split(string(out), "\x00")
	if err != nil || len(fields) != 5 {
		return "", false
	}
	return resolveIn(fields[3], fields[2]), fields[1] == "0"
}

// resolveIn returns a path by which lockrun can find the program `name`, given that the shell's
// working directory is dir. The shell's directory can differ from lockrun's if a shell startup file
// runs cd.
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
