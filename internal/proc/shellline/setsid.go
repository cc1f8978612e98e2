package shellline

import (
	"path/filepath"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// launchers lists wrappers that exec their command without forking, so that the command remains the
// process group leader.
var launchers = []string{"exec", "env", "nice", "ionice", "nohup", "chrt", "taskset", "stdbuf", "prlimit", "setpriv"}

// DetachesImmediately reports whether the command, given by its resolved path and argv, execs
// setsid(1) without --wait or --fork.
//
// Normally setsid execs its argument directly. Under lockrun, however, setsid is a process group
// leader, so it forks and exits 0 while the real job continues in the background.
func DetachesImmediately(path string, argv []string) bool {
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
		case strings.ContainsAny(word, "wf"): // with --wait or --fork, setsid behaves as it would without lockrun
			return false
		}
	}
	return false
}

// lastCommand returns the words of the last command in line if the shell would exec that command
// without forking, and nil otherwise. Words that need expansion are returned as "".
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

	// Return nil if the shell would run the last command in a child process. Debian's dash always
	// does so, and bash does so if the command has a redirection. Neither shell forks if the
	// command starts with `exec`.
	program, _ := filepath.EvalSymlinks(shell)
	if forks := filepath.Base(program) == "dash" || len(last.Redirs) > 0; forks && words[0] != "exec" {
		return nil
	}
	return words
}
