package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/ui"
)

// Translation gives lockrun's equivalent of another tool's option.
type Translation struct {
	Tool    string
	Options string // all spellings of the option, separated by spaces
	Advice  string // Markdown
}

// Translations provides hints for users who migrate from another tool. docs/comparison.md contains
// the same table.
var Translations = []Translation{
	{"flock", "-n --nonblock --nb", "omit the option, because lockrun does not wait unless you pass `--wait`"},
	{"flock", "-w", "use `--wait` with a unit, like `--wait 10s`"},
	{"flock", "-E --conflict-exit-code", "use `--exit-code skipped=N`"},
	{"flock", "-x -e --exclusive", "omit the option, because a lock is exclusive by default"},
	{"flock", "-s --shared", "use `--slots N` to let N runs share the lock"},
	{"flock", "-u --unlock", "use `lockrun release`, after `lockrun acquire`"},
	{"flock", "-o --close", "use `--descendants leave`, so that the command's background processes do not keep the lock"},
	{"flock", "-F --no-fork", "omit the option, because the command never inherits the lock from lockrun"},

	{"ShedLock", "name", "use `--key NAME`"},
	{"ShedLock", "lockAtMostFor defaultLockAtMostFor", "use `--ttl D` to limit how long a dead host blocks the job, " +
		"or `--timeout D` to limit the job's run time"},
	{"ShedLock", "lockAtLeastFor defaultLockAtLeastFor", "use `--hold-at-least D`, or use `--schedule` to run the job once per scheduled time"},
	{"ShedLock", "cron", "use `--schedule CRON`"},
	{"ShedLock", "usingDbTime", "omit the option, because lockrun always uses the store's clock"},
}

// synonyms maps an option or subcommand to other names that users are likely to try.
var synonyms = map[string]string{
	"--backend": "store url db database dsn server",
	"--print":   "dry-run dryrun noop diff",
	"--key":     "lock lock-name job",
	"--about":   "description comment",
	"--limit":   "count tail lines",

	"status":  "list ls ps show jobs info",
	"retry":   "rerun redo again trigger",
	"history": "runs",
	"stop":    "kill cancel abort",
	"forget":  "delete remove rm retire",
	"pause":   "disable suspend drain",
	"resume":  "enable unpause",
	"check":   "health",
	"serve":   "ui web dashboard",
	"acquire": "lock",
	"crontab": "cron convert adopt apply",
}

// closestName returns the element of names that the user probably meant by word, or "".
func closestName(word string, names []string) string {
	var longer []string
	for _, name := range names {
		if lists(synonyms[name], strings.TrimLeft(word, "-")) || isTransposition(word, name) {
			return name
		}
		if strings.HasPrefix(name, word) {
			longer = append(longer, name)
		}
	}

	if len(longer) == 1 && len(strings.TrimLeft(word, "-")) >= 3 {
		return longer[0]
	}

	dashes := word[:len(word)-len(strings.TrimLeft(word, "-"))]
	bare := make([]string, len(names))
	for i, name := range names {
		bare[i] = strings.TrimLeft(name, "-")
	}
	if near := ui.Nearest(word[len(dashes):], bare); near != "" {
		return dashes + near
	}

	// ui.Nearest allows no wrong letter in a name as short as --ttl. A subcommand gets no such
	// suggestion, because the word may be a program.
	for _, name := range names {
		if dashes == "--" && len(word) == len("--ttl") && differsInOneByte(word, name) {
			return name
		}
	}
	return ""
}

func differsInOneByte(a, b string) bool {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return a[i+1:] == b[i+1:]
		}
	}
	return false
}

// isTransposition reports whether swapping two adjacent bytes of a gives b.
func isTransposition(a, b string) bool {
	if len(a) != len(b) {
		return false
	}

	for i := range len(a) - 1 {
		if a[i] != b[i] {
			return a[i] == b[i+1] && a[i+1] == b[i] && a[i+2:] == b[i+2:]
		}
	}
	return false
}

// Suggest returns the name of the subcommand that the user probably meant by word, or "".
func (all Commands) Suggest(word string) string {
	var names []string
	for _, cmd := range all {
		if !strings.HasPrefix(cmd.Name, "_") {
			names = append(names, cmd.Name)
		}
	}
	return closestName(word, names)
}

// commandAdvice returns the advice for a first word that is not a subcommand.
func (s *resolver) commandAdvice() string {
	word := s.unknown
	if name := s.subcommands.Suggest(word); name != "" {
		return "did you mean lockrun " + name + "?"
	}
	if strings.HasSuffix(word, ".lock") || strings.Contains(word, "/lock/") {
		return "unlike flock, lockrun takes no lock file; use --key NAME instead"
	}

	intro, key, job := "to run it as a job", "KEY", s.args
	if len(job) > 1 && !s.isProgram(word) && s.isProgram(job[1]) {
		intro, key, job = "to use it as the key", word, job[1:]
	}

	line := "--key " + ui.ShellWord(key) + " -- " + ui.ShellWord(job[0])
	if len(job) > 1 {
		line += " ARGUMENTS" // they may contain a secret
	}
	if len(s.options) > 0 {
		return intro + ", write this after your options: " + ui.OneLine(line)
	}
	return intro + ": lockrun " + ui.OneLine(line)
}

// isProgram reports whether word is written as the path of a program, or names a program in PATH.
func (s *resolver) isProgram(word string) bool {
	return strings.HasPrefix(word, "/") || strings.HasPrefix(word, "./") || inPath(s.env, word)
}

// optionAdvice returns the advice for a flag that cmd does not take.
func optionAdvice(cmd *Command, flag string) string {
	takesLease := findOption(cmd, "slots") != nil
	if t := translationOf(flag); t != nil && takesLease {
		return fmt.Sprintf("if you are migrating from %s, %s", t.Tool, strings.ReplaceAll(t.Advice, "`", ""))
	}

	var flags []string
	for _, o := range cmd.Flags() {
		flags = append(flags, o.Flag())
	}

	isKey := flag == "--key" || flag == "-k"
	isElsewhere := slices.ContainsFunc(Options, func(o Option) bool { return o.Flag() == flag })

	switch near := closestName(flag, flags); {
	case isKey && cmd.RunOptions == WrapsRuns:
		return `write "# lockrun: --key NAME" above the job`
	case isKey && strings.Contains(cmd.Args, "KEY"):
		return "pass the key as an argument: lockrun " + cmd.Name + " KEY"
	case near != "" && !isElsewhere:
		return "did you mean " + near + "?"
	case cmd == RunCommand && lists(synonyms["--print"], strings.TrimLeft(flag, "-")):
		return "to check the options without running the job, pass them to lockrun doctor"
	}
	return "see lockrun help " + cmd.Name
}

// translationOf returns the Translation for flag, or nil. It also matches ShedLock's names written
// as flags, such as --lock-at-most-for for lockAtMostFor.
func translationOf(flag string) *Translation {
	asName := strings.NewReplacer("-", "", "_", "").Replace(flag)

	for i, t := range Translations {
		for option := range strings.FieldsSeq(t.Options) {
			if option == flag || strings.EqualFold(option, asName) {
				return &Translations[i]
			}
		}
	}
	return nil
}
