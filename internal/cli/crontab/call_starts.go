package crontab

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// start is what a line certainly passes to lockrun. A shellLine is only a guess, which is not
// enough to report that the line cannot run.
type start struct {
	argv []string   // a computed word contains shellscript.Unknown
	vars *variables // nil if the line may change the environment
}

// anyWords begins a computed word that the shell may remove, or split into further options.
const anyWords = shellscript.Unknown + shellscript.Unknown

// keepEnvironment lists commands that do not change the environment of a later command.
const keepEnvironment = "cd sleep test [ true umask ulimit lockrun"

var (
	// launchers matches a sequence of programs that do not rewrite the arguments that follow.
	launchers = pattern(`^((\S*/)?(exec|(nice|ionice|nohup|setsid|time|timeout|chronic)( -\S+| \d\S*)*|flock( -\S+| \d\S*)* \S+|` +
		`env( \w+=\S*)*|sudo( -[EHn]| -u \S+)*|(ba|da)?sh -l?c) )*$`)
	changesEnvironment = pattern(`(env|sudo|sh -lc) `)

	// oneWord matches expansions that yield exactly one word even without quotes.
	oneWord       = pattern(`^\$(HOME|LOGNAME|\{HOME\}|\(hostname( -[sf])?\)|\(date( -u)? \+(%[FTYmdHMSs]|[\w:.-])+\))$`)
	plainVariable = pattern(`^\$(\w+|\{\w+\})$`)
)

// startsOf returns the lockrun calls in j whose arguments no other program rewrites.
func (c *converter) startsOf(j *job) []start {
	vars, shell := j.vars, path.Base(cmp.Or(j.vars.get("SHELL"), "sh"))
	switch {
	case shell != "ash" && !slices.Contains(shellscript.Shells, shell):
		return nil
	case c.Host.Cron == BusyBox: // it does not pass the crontab's variables to jobs
		vars = vars.above(0)
	case shell == "zsh", vars.get("BASH_ENV") != "": // the shell reads a startup file
		vars = nil
	}

	line, _ := c.Host.Cron.split(j.command + j.input)
	return c.startsIn(line, vars)
}

func (c *converter) startsIn(line string, vars *variables) (starts []start) {
	file := parseInPlace(line)
	if file == nil {
		return nil
	}

	definesFunction := false
	syntax.Walk(file, func(node syntax.Node) bool {
		switch n := node.(type) {
		case *syntax.FuncDecl: // it may replace lockrun or a launcher
			definesFunction = true
		case *syntax.DeclClause, *syntax.ForClause:
			vars = nil
		case *syntax.CallExpr:
			if len(n.Assigns) > 0 {
				vars = nil
			}
			if len(n.Args) > 0 {
				starts = append(starts, c.startsOfCommand(line, n.Args, vars)...)
				if !among(keepEnvironment, path.Base(n.Args[0].Lit())) {
					vars = nil
				}
			}
			return false
		}
		return !definesFunction
	})

	if definesFunction {
		return nil
	}
	return starts
}

func (c *converter) startsOfCommand(line string, args []*syntax.Word, vars *variables) []start {
	var words []string
	for _, arg := range args {
		words = append(words, argumentOf(line, arg, vars))
	}

	at := shellscript.ProgramIn(words)
	prefix := strings.Join(append(words[:at:at], ""), " ") // each word is followed by a space
	if changesEnvironment().MatchString(prefix) {
		vars = nil
	}

	switch program := wordsOf(args[at:at+1], vars); {
	case !launchers().MatchString(prefix), strings.Contains(prefix, anyWords):
	case strings.HasSuffix(prefix, "sh -c "), strings.HasSuffix(prefix, "sh -lc "):
		if !isComputed(words[at]) {
			return c.startsIn(words[at], vars)
		}
	case len(program) == 1 && isLockrun(program[0], c.Program):
		return []start{{argv: words[at+1:], vars: vars}}
	}
	return nil
}

// argumentOf returns the argument that the shell makes of arg, a word of line.
func argumentOf(line string, arg *syntax.Word, vars *variables) string {
	source := func(n syntax.Node) string { return line[n.Pos().Offset():n.End().Offset()] }
	maySplit := func(part syntax.WordPart) bool {
		switch text := source(part); part.(type) {
		case *syntax.Lit: // as a pattern, a URL matches no file
			return strings.Contains(text, "{") || (strings.ContainsAny(text, "*?[") && !strings.Contains(source(arg), "://"))
		case *syntax.SglQuoted, *syntax.DblQuoted:
			return strings.Contains(text, "$@")
		default:
			value := vars.get(strings.Trim(text, "${}"))
			isPlain := plainVariable().MatchString(text) && value != "" && !strings.ContainsAny(value, blanks+"*?[")
			return !isPlain && !oneWord().MatchString(text)
		}
	}

	words, isLiteral := literalWords(source(arg))
	switch text := new(shellscript.Expander).Text(arg.Parts); {
	case slices.ContainsFunc(arg.Parts, maySplit):
		return anyWords + text
	case isLiteral && len(words) == 1:
		return words[0]
	case isComputed(text):
		return text
	default:
		return shellscript.Unknown + text
	}
}

func isComputed(word string) bool { return strings.Contains(word, shellscript.Unknown) }
