package compat

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These patterns extract the previous release's subcommands and options from its completion script
// and its help. The tests check that the current build still accepts them.

var (
	subcommandList = regexp.MustCompile(`(?m)^set -l verbs (.*)$`)
	optionLine     = regexp.MustCompile(`(?m)^    (?:(-\w), )?--([a-z-]+)(?: (\S+))?`)

	// The help of a subcommand that accepts the options of run lists only their names.
	optionsOfARun = regexp.MustCompile(`(?m)^.* lockrun help run(?: explains|\)):\n(    .*\n)+`)
)

type option struct{ short, name, argument string }

func (h host) options(subcommand string) (all []option) {
	help := h.exits(0, "help "+subcommand).stdout + "\n"
	for _, m := range optionLine.FindAllStringSubmatch(optionsOfARun.ReplaceAllString(help, ""), -1) {
		all = append(all, option{short: m[1], name: m[2], argument: m[3]})
	}

	if list := optionsOfARun.FindString(help); list != "" {
		named := strings.Fields(strings.ReplaceAll(list, ",", ""))
		for _, o := range h.options("run") {
			if slices.Contains(named, "--"+o.name) {
				all = append(all, o)
			}
		}
	}
	return all
}

// required lists the mandatory arguments of each subcommand. commandLine omits an argument that
// sets the option under test.
var required = map[string][]string{
	"run": {"--key k", "-- true"}, "acquire": {"--key loose", "--ttl 1s"}, "renew": {"--key k", "--token 1"},
	"release": {"--key k", "--token 1"}, "unlock": {"k"}, "pause": {"paused"}, "resume": {"paused"}, "logs": {"k"},
	"check": {"--succeeded-within 1h", "k"}, "completion": {"bash"}, "serve": {"--listen TAKEN"},
	"stop": {"k"}, "forget": {"unknown"}, "install": {"bin"}, "done": {"k", "--run-id one"},
	// With another key, retry could run a line from this host's /etc/cron.d.
	"retry": {"in-no-crontab"},
}

// replaces maps an option to the required arguments that it replaces.
var replaces = map[string][]string{
	"command": {"-- true"}, "all": {"paused"}, "host": {"paused", "unknown"}, "prefix": {"paused", "k", "--succeeded-within 1h"},
}

// companions maps an option, or a subcommand and an option, to the other arguments that it
// requires.
var companions = map[string]string{
	"fallback": "--on-unavailable fallback", "retry-delay": "--retries 1",
	"run standby": "--run-id one", "acquire standby": "--run-id one",
	"run catch-up": "--schedule @daily", "run attempts": "--run-id one", "acquire attempts": "--run-id one",
	"status holder": "--mine k", "status mine": "k",
	"status interval": "--watch", "history interval": "--follow",
	"acquire heartbeat": "--while-pid " + samples["while-pid"],
	"crontab print":     "--apply jobs.cron", "crontab force": "--apply jobs.cron", "crontab apply": "jobs.cron",
	"crontab to": "--apply --system jobs.cron",
	// Without a file, a run as root would write its totals to /var/lib/lockrun.
	"pushgateway": "--metrics-file totals.prom",
}

// samples maps an option's name, or the placeholder for its value in the help, to sample values.
var samples = map[string]string{
	"": "true", "D": "200ms", "N": "2", "NAME": "web-1", "KEY": "other", "ID": "one", "TEXT": "why", "CRON": "@daily",
	"FILE": "file.out", "SIZE": "1KB", "LIST": "failed,lost", "NAME=N": "lost=9", "EVENT=COMMAND": "started=true",
	"URL": "http://TAKEN/", "URL|NAME": "sqlite://DIR/other.db", "ADDR": "TAKEN", "D|TIME": "1d|2026-01-01",
	"ttl": "1m", "wait": "0|10ms", "timeout": "1m", "backend-timeout": "1m", "hook-timeout": "1m", "splay": "1ms",
	"allow-user": "root", "KEY=N": "pool=2", "P": "team/", "LINE": "true", "config": "empty.toml", "while-pid": strconv.Itoa(os.Getpid()),
}

func (o option) values() []string {
	return strings.Split(cmp.Or(samples[o.name], samples[o.argument], o.argument), "|")
}

// noJobs is a crontab without a job. Empty input would be a usage error.
const noJobs = "MAILTO=ops\n"

// trial tests options on the current build and on the previous release. Each has its own stores.
type trial struct {
	old, today host
	usedAddr   string // the address of a test web server, so lockrun cannot listen on it
}

func newTrial(t *testing.T, env ...string) trial {
	web := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(web.Close)
	tr := trial{usedAddr: web.Listener.Addr().String()}

	tr.old, _ = mixedFleet(t)
	_, tr.today = mixedFleet(t)

	for _, h := range []*host{&tr.old, &tr.today} {
		*h = h.with("LOCKRUN_FALLBACK=" + sqliteURL(t)).with(env...)
		h.write("empty.toml", "")
		h.write("jobs.cron", noJobs)
		h.exits(0, "-k k -- true")
	}
	return tr
}

func (h host) write(name, text string) {
	testutil.WriteFile(h.t, filepath.Join(h.dir, name), text, 0o600)
}

// invocation is a command line, with an optional environment variable and configuration file.
type invocation struct{ line, variable, file string }

// rejects reports whether lockrun rejects u with a usage or configuration error. Stdout is
// /dev/full, so that --watch and --follow exit.
func (tr trial) rejects(h host, u invocation) (bool, result) {
	fill := strings.NewReplacer("TAKEN", tr.usedAddr, "DIR", h.dir).Replace
	if u.file != "" {
		h.write("trial.toml", fill(u.file))
		h = h.with("LOCKRUN_CONFIG=trial.toml")
	}
	if u.variable != "" {
		h = h.with(fill(u.variable))
	}

	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	testutil.Check(h.t, err)
	defer full.Close()

	cmd := h.command(fill(u.line))
	cmd.Stdin, cmd.Stdout = strings.NewReader(noJobs), full
	_ = cmd.Run()

	r := h.result(cmd, nil)
	return (r.code == 64 || r.code == 78) && !strings.Contains(r.stderr, "address already in use"), r
}

// works reports whether the current build accepts u and does not crash.
func (tr trial) works(u invocation) (bool, result) {
	rejected, r := tr.rejects(tr.today, u)
	return !rejected && r.code >= 0 && r.code != 70, r
}

// stillWorks checks that the current build accepts u if the previous release does.
func (tr trial) stillWorks(u invocation) {
	works, r := tr.works(u)
	if works {
		return
	}

	if rejected, _ := tr.rejects(tr.old, u); !rejected {
		r.t.Errorf("%s accepted %.200q, but %v", tr.old.name, u, r)
	}
}

func (tr trial) mustWork(u invocation) {
	if works, r := tr.works(u); !works {
		r.t.Errorf("%.200q must be accepted, but %v", u, r)
	}
}

// isRead checks that u's environment variable is not ignored: if the previous release rejects its
// value, the current build must reject it too or mention the variable on stderr.
func (tr trial) isRead(u invocation) {
	name, _, _ := strings.Cut(u.variable, "=")
	rejected, r := tr.rejects(tr.today, u)
	if rejected || strings.Contains(r.stderr, name) {
		return
	}

	if rejected, _ := tr.rejects(tr.old, u); rejected {
		r.t.Errorf("%s read %q, but %v", tr.old.name, u.variable, r)
	}
}

func commandLine(subcommand string, o option, flag string) string {
	words := []string{subcommand, flag, companions[o.name], companions[subcommand+" "+o.name]}
	if subcommand == "unlock" && o.name != "token" && o.name != "force" {
		words = append(words, "--force")
	}
	for _, part := range required[subcommand] {
		if !strings.HasPrefix(part, "--"+o.name+" ") && !slices.Contains(replaces[o.name], part) {
			words = append(words, part)
		}
	}
	return strings.Join(words, " ")
}

func (tr trial) flags(subcommand string, o option) {
	for _, value := range o.values() {
		if o.argument == "" {
			value = ""
		}

		tr.mustWork(invocation{line: commandLine(subcommand, o, "--"+o.name+" "+value)})
		if o.short != "" {
			tr.mustWork(invocation{line: commandLine(subcommand, o, o.short+" "+value)})
		}
	}
}

func (o option) key() string      { return strings.ReplaceAll(o.name, "-", "_") }
func (o option) variable() string { return "LOCKRUN_" + strings.ToUpper(o.key()) }

// settings tests the option as an environment variable and in a configuration file. Not every
// option is allowed there, so only the forms that the release accepts must work.
func (tr trial) settings(subcommand string, o option) {
	line, value := commandLine(subcommand, o, ""), o.values()[0]
	if subcommand == "serve" { // without --listen, serve would run forever on its default address
		line = commandLine(subcommand, option{}, "")
	}
	tr.stillWorks(invocation{line: line, variable: o.variable() + "=" + value})

	for _, literal := range []string{value, strconv.Quote(value), fmt.Sprintf("[%q]", value)} {
		tr.stillWorks(invocation{line: line, file: o.key() + " = " + literal})
		tr.stillWorks(invocation{line: line, file: "[jobs.k]\n" + o.key() + " = " + literal})
	}
}

func TestOptions(t *testing.T) {
	t.Parallel()
	tr := newTrial(t)
	subcommands := subcommandList.FindStringSubmatch(tr.old.exits(0, "completion fish").stdout)[1]

	seen := map[option]bool{}
	for subcommand := range strings.FieldsSeq(subcommands) {
		for _, o := range tr.old.options(subcommand) {
			tr.flags(subcommand, o)
			tr.isRead(invocation{line: commandLine(subcommand, o, ""), variable: o.variable() + "=\x01"})
			if !seen[o] {
				tr.settings(subcommand, o)
			}
			seen[o] = true
		}
	}
	if len(seen) < 40 {
		t.Errorf("found only %d options in the help of %s", len(seen), tr.old.name)
	}

	for _, name := range []string{"history-keep", "history-days", "done-days"} { // settings that have no flag
		o := option{name: name, argument: "N"}
		tr.settings("run", o)
		tr.isRead(invocation{line: "-k k -- true", variable: o.variable() + "=\x01"})
	}
}

// The help does not list these forms, but the previous release accepts each.
func TestFormsThatTheHelpDoesNotList(t *testing.T) {
	t.Parallel()
	const run = "-k k -- true"
	uses := []invocation{
		{line: "-version"}, {line: "--version"}, {line: "help man"}, {line: "-key=k -ttl=1d12h --wait forever true"},
		{line: "-k k --heartbeat 5ms -- true"}, {line: "-k k --ttl auto -- true"}, {line: "acquire -k auto --ttl auto"},
		{line: "check"},
		{line: "-k k --ttl PT25M --timeout 30min --backend-timeout 2w -- true"},
		{line: run, variable: "LOCKRUN_SCHEDULE=0 0 3 L * ?"}, {line: run, variable: "LOCKRUN_SCHEDULE=0 3 15W * *"},
		{line: run, variable: "LOCKRUN_SCHEDULE=CRON_TZ=Europe/Berlin 0 3 * * MON#2"},
		{line: run, file: "[hook]"},
		{line: run, file: "[hook]\nfailed = []\nstarted = ['true', 'true']\nlost = 'true'"},
		{line: run, file: "exit_code = {}\n[jobs.k]\nexit_code = { skipped = 0 }\nping = ''\nrecord = ''"},
		{line: run, file: strings.Repeat("# a long comment\n", 60_000)},
		{line: "init --print -b prod", file: "[backends.prod]\nurl = 'redis://TAKEN'\npassword_file = 'trial.toml'"},
	}
	tryOnBoth(t, uses)
}

func tryOnBoth(t *testing.T, uses []invocation) {
	tr := newTrial(t, cloudCredentials...)
	for _, u := range uses {
		if rejected, _ := tr.rejects(tr.old, u); rejected {
			t.Errorf("%.200q is a bad sample: the previous release rejects it", u)
		}
		tr.mustWork(u)
	}
}
