package crontab

import (
	"path"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// shellscript.ProgramIn skips the words that may be a wrapper's options, so it takes TOKEN for the
// program of "python3 01_load.py TOKEN". A better guess would change default keys, and hosts with
// different releases would then each run the job. The guess therefore stays, and this file only keeps
// a word that looks secret from becoming a name. Do not widen the rule: each line that it matches
// needs a key comment, and loses the description by which a new host recognises a move.

var (
	secretOption = pattern(`(?i)^--?(pass|pwd|auth|(\w+-)*(password|passwd|passphrase|token|secret|(api|access|secret)[-_]?key))$`)
	passwordURL  = pattern(`^[\w+.-]+://[^/:]*:[^/]+@[^/]*/*$`)
	explicitPath = pattern(`^(\.\.?|~[\w-]*)?/`)
	rareScript   = pattern(`^[\w./-]+\.(bash|ksh|zsh|cgi|cjs|phar|pyc|rake)$`) // adding these to scriptName would change descriptions
	pythonModule = pattern(`^python3?( -[A-Za-ln-z]+)* -m$`)                   // a later -m belongs to the script
	longRun      = pattern(`[A-Za-z0-9]{16,}`)
	randomRun    = pattern(`\d.*[\dA-Z]|[A-Z].*\d`)
)

func isScript(word string) bool {
	return unicodeNames.script().MatchString(word) || rareScript().MatchString(word)
}

func isNeverSecret(word string) bool {
	return isScript(word) || isComputed(word) || explicitPath().MatchString(word)
}

// looksSecret reports whether word, which follows previous, is more likely a secret than a program.
func looksSecret(word, previous string) bool {
	if isNeverSecret(word) {
		return false
	}

	isOptionValue := secretOption().MatchString(previous) && !strings.HasPrefix(previous, "--no-")
	isRandom := slices.ContainsFunc(longRun().FindAllString(path.Base(word), -1), randomRun().MatchString)

	return isOptionValue || isRandom || passwordURL().MatchString(word)
}

// standInFor returns the name that replaces words[at], a supposed program, if that word looks
// secret: the script of the last wrapper or interpreter before it, or else that wrapper. Otherwise
// it returns "".
func standInFor(words []string, at int) string {
	for i, word := range slices.Backward(words[:at]) {
		name := path.Base(word)
		if !slices.Contains(shellscript.Launchers, name) && !slices.Contains(shellscript.Shells, name) {
			continue
		}
		isModule := pythonModule().MatchString(name + " " + strings.Join(words[i+1:at], " "))
		if isModule || !looksSecret(words[at], words[at-1]) {
			return ""
		}

		for _, arg := range words[i+1 : at] {
			if unicodeNames.script().MatchString(arg) && arg[0] != '-' {
				return path.Base(arg)
			}
		}
		return name
	}
	return ""
}

// keyStandInFor is like standInFor, but returns "" if the secret follows the first dot, at which the
// name in a default key ends.
func keyStandInFor(words []string, at int) string {
	shown, _, _ := strings.Cut(path.Base(words[at]), ".")
	if at == 0 || (!looksSecret(shown, words[at-1]) && !passwordURL().MatchString(words[at])) {
		return ""
	}
	return standInFor(words, at)
}

// standIns maps each supposed program that looks secret to the name that replaces it.
type standIns map[string]string

func standInsOf(s shellscript.Script) standIns { return standInsBy(s, standInFor) }

func standInsBy(s shellscript.Script, rule func(words []string, at int) string) standIns {
	names := standIns{}
	for _, c := range s.Commands {
		// The two guesses differ next to an option such as -c, whose value may be a nested line.
		for _, at := range []int{c.At, shellscript.ProgramIn(c.Words)} {
			if name := rule(c.Words, at); name != "" {
				names[c.Words[at]] = name
			}
		}
	}
	return names
}

// secretKeyError is the reason why a line whose default key would show a secret is not converted.
// A new key would make the job run twice if another host has it already.
const secretKeyError = `a word of the command looks secret, and the default key would show it; write "# lockrun: --key NAME" above the job, ` +
	"where NAME must be the job's current key, without its prefix, if any host has the job"
