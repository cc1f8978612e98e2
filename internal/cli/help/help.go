// Package help generates the help texts, the manual page and the completion scripts from the tables
// of subcommands and options.
package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
)

// Manual holds the inputs to the help that are not defined in package config.
type Manual struct {
	Version   string
	Commands  config.Commands
	ExitCodes []config.ExitCode
}

// General returns the output of lockrun help.
func (m Manual) General() string {
	text := introduction
	for _, group := range commandGroups {
		var lines string
		for _, name := range group.commands {
			lines += wrap("    "+name, 16, m.Commands.Find(name).Help)
		}
		text += section(group.title, lines)
	}
	return text + whereNext
}

// commandGroups assigns each command to one heading of the general help.
var commandGroups = []struct {
	title    string
	commands []string
}{
	{"Commands for running jobs", []string{"run", "crontab"}},
	{"Monitoring", []string{"status", "history", "logs", "check", "hosts", "serve", "metrics"}},
	{"Controlling jobs", []string{"retry", "done", "stop", "unlock", "pause", "resume"}},
	{"Locking in shell scripts", []string{"acquire", "renew", "release"}},
	{"Setup and maintenance", []string{"init", "doctor", "forget", "prune", "migrate", "install"}},
	{"Other commands", []string{"version", "help", "completion"}},
}

const introduction = `lockrun is a distributed lock for cron jobs and other commands: it runs a job
on one host at a time.

    lockrun --key nightly -- ./backup.sh
    lockrun --key nightly -c 'dump >backup.new && mv backup.new backup'
    lockrun status

Put pipes, redirections and further commands inside -c, or they run even if the
job is skipped. To find such mistakes in crontab lines that you wrote by hand:

    crontab -l | lockrun crontab --check

To run each job of a crontab on only one host (see lockrun help crontab):

    crontab -l | lockrun crontab --adopt -b prod --prefix shop/ \
        --timeout 1h --keep-output 16KB >jobs.cron
    # review each job, and then run: lockrun crontab --apply jobs.cron

Common options:
    -b, --backend URL|NAME      store that all hosts share, like redis://host;
                                the default covers one user on one host
        --schedule "0 2 * * *"  allow one success per tick (scheduled time)
        --standby 2h            take over the tick if its host dies
        --attempts 1            start each tick at most once, e.g. for payments
        --catch-up 7d           run missed ticks before this one
        --timeout 1h            stop the command after this time
        --ttl 10m               survive a store outage of nearly five minutes,
                                but a dead host blocks the job for ten minutes
        --wait 10m              wait for the lock instead of skipping the run
        --keep-output 16KB      store the output of failed runs
        --exit-code skipped=0   exit 0 instead of 75 if the run is skipped
    -v, --verbose               also print progress and debug messages
`

const whereNext = `
lockrun help run lists all options and exit codes, lockrun help COMMAND
explains another command, and lockrun help man prints the manual page.

The docs/ directory that messages cite is in lockrun's source tree or archive,
and may be installed in /usr/share/doc/lockrun or /usr/local/share/doc/lockrun.
`

const footer = `
D is a duration, like 90s, 1h30m or 1d12h.

Most options can also be set with an environment variable (LOCKRUN_TTL=45m) or
in a configuration file (ttl = "45m"). Precedence, highest first: command line,
environment, --config FILE, $XDG_CONFIG_HOME/lockrun/config.toml,
/etc/lockrun/config.toml.
`

// Command returns the output of lockrun help COMMAND.
func (m Manual) Command(cmd *config.Command) string {
	text := wrap("", 0, "lockrun "+cmd.Name+": "+cmd.Help) + "\n    " + cmd.Usage("[options]") + "\n"
	text += paragraphs(cmd.Long)
	if cmd.Name != "run" {
		return text + optionsByOrigin(cmd)
	}

	for _, o := range cmd.Flags() {
		if o.Group != "" {
			text += "\n" + o.Group + ":\n"
		}
		text += optionLines(cmd, o)
	}

	text += "\nExit codes: the command's own, 128+N if signal N killed it, or one of these:\n"
	for _, e := range m.ExitCodes {
		text += wrap(fmt.Sprintf("    %-14s %3d", e.Name, e.Code), 24, e.Help)
	}
	return text + footer
}

// paragraphs wraps each line of text as a paragraph. Indented lines are examples, and are left
// unchanged.
func paragraphs(text string) (out string) {
	wasExample := false
	for line := range strings.Lines(text) {
		isExample := strings.HasPrefix(line, " ")
		if !isExample || !wasExample {
			out += "\n"
		}

		if isExample {
			out += strings.TrimSuffix(line, "\n") + "\n"
		} else {
			out += wrap("", 0, line)
		}
		wasExample = isExample
	}
	return out
}

// optionsByOrigin lists a subcommand's options in groups, its own options first. The many options
// inherited from lockrun run are listed by name only.
func optionsByOrigin(cmd *config.Command) string {
	var ofRun []string
	lines := map[config.Origin]string{}

	flags, order := cmd.Flags(), strings.Fields(cmd.Options)
	slices.SortStableFunc(flags, func(a, b *config.Option) int { return slices.Index(order, a.Name) - slices.Index(order, b.Name) })

	for _, o := range flags {
		origin := o.OriginIn(cmd)
		lines[origin] += optionLines(cmd, o)
		if origin == config.FromRun {
			ofRun = append(ofRun, o.Flag())
		}
	}

	text := section("Options", lines[config.Own])
	if ofRun != nil {
		text += section("Run options (see lockrun help run)", wrap("", 4, strings.Join(ofRun, ", ")))
	}
	return text + section("Store options", lines[config.FromStore]) + section("General", lines[config.FromAll])
}

func section(title, lines string) string {
	if lines == "" {
		return ""
	}
	return "\n" + title + ":\n" + lines
}

func optionLines(cmd *config.Command, o *config.Option) string {
	return wrap("    "+synopsis(o)+"  ", 28, describe(cmd, o))
}

// wrap prints label on the left, and wraps text between the columns indent and 80.
func wrap(label string, indent int, text string) (out string) {
	line := fmt.Sprintf("%-*s", indent, label)
	for i, word := range strings.Fields(text) {
		if len(line)+len(word) > 80 || i == 0 && len(line) > indent {
			out += strings.TrimRight(line, " ") + "\n"
			line = strings.Repeat(" ", indent)
		}
		line += word + " "
	}
	return out + strings.TrimRight(line, " ") + "\n"
}

// synopsis returns an option's syntax, like "-k, --key KEY".
func synopsis(o *config.Option) string {
	long := strings.TrimSpace("--" + o.Name + " " + o.Arg)
	if o.Short != "" {
		return "-" + o.Short + ", " + long
	}
	return long
}

// describe returns an option's help and default, without Markdown.
func describe(cmd *config.Command, o *config.Option) string {
	text := strings.ReplaceAll(o.HelpIn(cmd), "`", "")
	switch def := o.DefaultIn(cmd); def {
	case "", "none":
		return text
	case "required":
		return text + " (required)"
	default:
		return text + " (default: " + def + ")"
	}
}
