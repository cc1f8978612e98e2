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

// valueOptions lists each wrapper's options that take a value: the letters, then the long names.
var valueOptions = map[string]string{
	"env": "uC --unset --chdir", "nice": "n --adjustment", "ionice": "cn --class --classdata", "time": "fo --format --output",
	"timeout": "ks --kill-after --signal", "flock": "wE --wait --timeout --conflict-exit-code",
	"sudo": "CDghpRrtTu --close-from --chdir --group --host --prompt --chroot --role --type --command-timeout --user",
	"exec": "a", "sh": "o", "dash": "o", "ksh": "o", "zsh": "o", "bash": "oO --rcfile --init-file",
}

// maskOptionValues replaces the values of wrappers' options with "--", which ProgramIn skips.
func maskOptionValues(words []string) []string {
	if strings.HasPrefix(words[0], "-") { // the parser removes the keyword time, but not its options
		words = slices.Insert(words, 0, "time")
	}

	var wrapper string
	for i, word := range words[:len(words)-1] {
		letters, names, _ := strings.Cut(valueOptions[wrapper], " ")
		switch isLong := strings.HasPrefix(word, "--"); {
		case !strings.HasPrefix(word, "-") && ProgramIn(words[:i+1]) == i:
			wrapper = path.Base(word)
		case !strings.HasPrefix(word, "-"), word == "--":
		case isLong && strings.Contains(names, word), !isLong && strings.IndexAny(word, letters) == len(word)-1:
			words[i+1] = "--"
		case wrapper == "sudo" && word == "-E", wrapper == "chronic" && word == "-e": // not inline code
			words[i] = "--"
		}
	}
	return words
}
