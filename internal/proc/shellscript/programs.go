package shellscript

import (
	"path"
	"slices"
	"strings"
)

var (
	// Shells accept a command line with -c.
	Shells = []string{"sh", "bash", "dash", "ksh", "zsh"}

	// Launchers are wrappers and interpreters, which run the job's actual program.
	Launchers = []string{
		"env", "exec", "nice", "ionice", "nohup", "setsid", "time", "timeout", "flock", "sudo", "chronic",
		"python", "python3", "perl", "php", "ruby", "node",
	}

	// Harmless commands are safe to run on every host, outside the lock.
	Harmless = []string{"cd", ".", "source", "set", "umask", "ulimit", "test", "[", "sleep", "true", ":", "exit"}
)

// ProgramIn returns the index of the actual program in words, skipping launchers and their
// arguments.
func ProgramIn(words []string) int {
	launcher, lockFile := 0, false

	for i, word := range words {
		first, _, _ := strings.Cut(word, " ")

		switch name := path.Base(first); {
		case word == first && (slices.Contains(Launchers, name) || slices.Contains(Shells, name)):
			launcher, lockFile = i, name == "flock"
		case word == first && strings.Contains(word, "="):
		case i == 0:
			return 0
		case strings.IndexAny(word, "-0123456789") == 0:
		case words[i-1] == "-u" && path.Base(words[launcher]) == "sudo":
		case lockFile:
			lockFile = false
		case word != first && !strings.HasSuffix(words[i-1], "c"): // inline code or a variable value
			return launcher
		default:
			return i
		}
	}
	return launcher
}
