package shellline

import (
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// launchers execute their command in their own place, so that leads the process group too.
var launchers = []string{"exec", "env", "nice", "ionice", "nohup", "chrt", "taskset", "stdbuf", "prlimit", "setpriv"}

// LeavesAtOnce reports whether a command becomes setsid without -w. As the leader of a process group, that forks and exits 0.
// Without lockrun it would have become the job. path is that of the program.
func LeavesAtOnce(path string, argv []string) bool {
	isShell := slices.Contains(posixShells, filepath.Base(path))
	if isShell && len(argv) > 2 && argv[1] == "-c" {
		argv = lastCommand(path, argv[2])
	}

	at := slices.IndexFunc(argv, func(word string) bool { return filepath.Base(word) == "setsid" })
	if at < 0 || (at > 0 && !slices.Contains(launchers, filepath.Base(argv[0]))) {
		return false
	}

	for _, word := range argv[at+1:] {
		switch {
		case !strings.HasPrefix(word, "-"):
			return true
		case strings.ContainsAny(word, "wf"): // --wait stays, and --fork leaves in any case
			return false
		}
	}
	return false
}

// lastCommand returns the words of the command that a shell executes in its own place, or nil. One that has to be expanded is "".
func lastCommand(shell, line string) (words []string) {
	if len(line) > longestLine || !strings.Contains(line, "setsid") {
		return nil
	}

	file, err := syntax.NewParser().Parse(strings.NewReader(line), "")
	if err != nil || len(file.Stmts) == 0 {
		return nil
	}

	last := file.Stmts[len(file.Stmts)-1]
	if list, isList := last.Cmd.(*syntax.BinaryCmd); isList && !last.Background && (list.Op == syntax.AndStmt || list.Op == syntax.OrStmt) {
		last = list.Y
	}

	call, isCall := last.Cmd.(*syntax.CallExpr)
	if !isCall || last.Background || len(call.Args) == 0 {
		return nil
	}
	for _, arg := range call.Args {
		words = append(words, arg.Lit())
	}

	// Without being told to, Debian's dash never does that, and bash only if there is no redirection.
	program, _ := filepath.EvalSymlinks(shell)
	if forks := filepath.Base(program) == "dash" || len(last.Redirs) > 0; forks && words[0] != "exec" {
		return nil
	}
	return words
}
