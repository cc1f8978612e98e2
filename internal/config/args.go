package config

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/lockrun/lockrun/internal/ui"
)

type commandLine struct {
	subcommand  *Command
	options     map[string][]string // by Option.Name
	args        []string            // positional arguments
	unknown     string              // the job's program if there is no "--"; may be a mistyped subcommand
	subcommands Commands            // all subcommands, for suggestions
	lastOption  *Option             // the option that was parsed last, or nil
	dashesLater bool                // the job's program comes before "--"
}

// parseArgs parses a command line without the program name. The default subcommand is run. Nothing
// after "--" or the job's first word is parsed.
func parseArgs(subcommands Commands, argv []string) (commandLine, error) {
	cl := commandLine{subcommand: RunCommand, subcommands: subcommands, options: map[string][]string{}}
	head, tail := argv, []string(nil)
	if i := slices.Index(argv, "--"); i >= 0 {
		head, tail = argv[:i], argv[i+1:]
	}
	named, end := false, len(head)
	if len(head) > 0 {
		alias := map[string]string{
			"--version": "version", "-version": "version", "-V": "version",
			"--help": "help", "-help": "help", "-h": "help",
		}[head[0]]
		if cmd := subcommands.Find(cmp.Or(alias, head[0])); cmd != nil {
			cl.subcommand, named, head = cmd, true, head[1:]
		}
	}
	rest, err := cl.read(head)
	switch {
	case err != nil:
		return cl, err
	case len(rest) == 0:
		cl.args = tail
	case cl.subcommand != RunCommand:
		cl.args = append(rest, tail...)
	case strings.IndexAny(rest[0], typographicDashes) == 0:
		return cl, dashError(rest[0])
	case !named && cl.options["key"] == nil && subcommands.Find(rest[0]) != nil:
		options := head[:len(head)-len(rest)]
		return parseArgs(subcommands, slices.Concat(rest[:1], options, rest[1:], argv[len(head):]))
	default:
		if end == len(argv) {
			cl.unknown = rest[0]
		}
		cl.args, cl.dashesLater = argv[end-len(rest):], end < len(argv)
		if cl.lastOption != nil && cl.lastOption.Arg == "" {
			err = checkWordAfterSwitch(argv[end-len(rest)-1], cl.args)
		}
		return cl, cmp.Or(err, cl.checkProgram(rest))
	}
	return cl, nil
}

// AttachDashes rewrites the option value "--" in a generated command line as --option=--, because
// the separate word would end the options. It leaves all other words unchanged.
func AttachDashes(words []string) []string {
	words = slices.Clone(words)
	for i := 0; i+1 < len(words) && words[i] != "--"; i++ {
		takesValue := slices.ContainsFunc(Options, func(o Option) bool {
			return o.Arg != "" && (words[i] == "--"+o.Name || (o.Short != "" && words[i] == "-"+o.Short))
		})
		if takesValue && words[i+1] == "--" {
			words = slices.Replace(words, i, i+2, words[i]+"=--")
		} else if takesValue {
			i++
		}
	}
	return words
}

// checkWordAfterSwitch rejects a line like "--verbose true -- job". Its command would be the
// program true, so the run would succeed although the job never started.
func checkWordAfterSwitch(flag string, command []string) error {
	value := map[string]string{"true": "true", "yes": "true", "false": "false"}[command[0]]
	jobFollows := slices.ContainsFunc(command, func(word string) bool {
		name, _, _ := strings.Cut(word, "=")
		return lists("-- -c --command", name)
	})

	if value == "" || !jobFollows || strings.Contains(flag, "=") {
		return nil
	}
	return fmt.Errorf("%s takes no value, so %q would run as the command; remove the word, or write %[1]s=%[3]s", flag, command[0], value)
}

// checkProgram rejects a job's program that no "--" precedes, if the word probably has another
// meaning. words runs from that program to "--" or to the end of the line.
func (cl *commandLine) checkProgram(words []string) error {
	switch program := words[0]; {
	case cl.subcommands.Find(program) != nil:
		return fmt.Errorf("%q is also a lockrun command; put -- before it if you meant your own program, or move it before the options if you meant lockrun %[1]s", program)
	case !cl.dashesLater || len(words) > 1 || strings.Contains(program, "/"):
		return nil
	}

	// The word may be the rest of an unquoted hook or URL, and so part of a secret.
	shown := "the word"
	if cl.options["hook"] == nil && (cl.lastOption == nil || !strings.Contains(cl.lastOption.Arg, "URL")) {
		shown = ui.Quoted(words[0])
	}
	return fmt.Errorf("%s before -- would run as the command; quote the value that it belongs to, or put -- before it if it is the command", shown)
}

// read collects the options and returns the positional arguments. For run, it stops at the first
// positional argument, which starts the job's command.
func (cl *commandLine) read(words []string) (rest []string, err error) {
	for len(words) > 0 {
		if words, err = cl.parse(words); err != nil || cl.subcommand == RunCommand {
			return words, err
		}
		// Take all consecutive arguments, because each call of parse scans every remaining word.
		for first := true; len(words) > 0 && (first || !strings.HasPrefix(words[0], "-")); first = false {
			rest, words = append(rest, words[0]), words[1:]
		}
	}
	return rest, nil
}

// parse collects options up to the first positional argument. It configures urfave/cli never to
// print or exit.
func (cl *commandLine) parse(words []string) (rest []string, err error) {
	app := &cli.App{
		Name: "lockrun", HideHelp: true, HideHelpCommand: true, HideVersion: true, Writer: io.Discard, ErrWriter: io.Discard,
		Compiled:       time.Unix(0, 0),              // otherwise the library calls stat on the executable
		ExitErrHandler: func(*cli.Context, error) {}, // the default calls os.Exit
		OnUsageError:   func(_ *cli.Context, err error, _ bool) error { return cl.reword(err) },
		Action:         func(c *cli.Context) error { rest = c.Args().Slice(); return nil },
	}
	made := map[string]bool{} // define only the flags that occur, to keep startup fast
	for _, word := range words {
		name, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(word, "-"), "-"), "=")
		if o := findOption(cl.subcommand, name); o != nil && !made[name] {
			made[name] = true
			app.Flags = append(app.Flags, &cli.GenericFlag{Name: name, Value: &collector{o, cl}})
		}
	}
	err = app.Run(append([]string{"lockrun"}, words...))
	return rest, err
}

// reword replaces an error from urfave/cli with lockrun's own message, which omits the option's
// value because that may be a secret.
func (cl *commandLine) reword(err error) error {
	_, name, _ := strings.Cut(err.Error(), ": -")
	name, _, _ = strings.Cut(strings.TrimLeft(name, "-"), "=")
	flag := "--" + name
	if len(name) == 1 {
		flag = "-" + name
	}
	if o := findOption(cl.subcommand, name); o != nil {
		return fmt.Errorf("%s needs a value: %s %s", flag, flag, o.Arg)
	}
	if strings.ContainsAny(name, typographicDashes) {
		return dashError(name)
	}
	if name == "lockfile" {
		return fmt.Errorf("%s is an option of an unrelated tool that is also called lockrun; name the lock with --key KEY", flag)
	}
	return fmt.Errorf("unknown option %s; %s", flag, optionAdvice(cl.subcommand, flag))
}

// typographicDashes are what web pages and word processors substitute for hyphens.
const typographicDashes = "\u2010\u2011\u2012\u2013\u2014\u2212"

func dashError(word string) error {
	name, _, _ := strings.Cut(word, "=") // the value may be a secret
	return fmt.Errorf("%q has a typographic dash, as in text pasted from a web page; retype the option with ASCII hyphens", name)
}

// collector records each value of an option verbatim, whereas urfave/cli's own flag types split
// lists at commas.
type collector struct {
	option *Option
	line   *commandLine
}

// Set implements cli.Generic.
func (c *collector) Set(v string) error {
	c.line.options[c.option.Name] = append(c.line.options[c.option.Name], v)
	c.line.lastOption = c.option
	return nil
}

// String implements cli.Generic.
func (c *collector) String() string { return "" }

// IsBoolFlag reports to urfave/cli whether the option takes no value.
func (c *collector) IsBoolFlag() bool { return c.option.Arg == "" }
