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

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These patterns extract a release's subcommands and options from its completion script and its
// help. The tests check that the current build still accepts them.

var (
	subcommandList = regexp.MustCompile(`(?m)^set -l verbs (.*)$`)
	optionLine     = regexp.MustCompile(`(?m)^    (?:(-\w), )?--([a-z-]+)(?: (\S+))?`)

	// Since 1.1.0, the help of a subcommand that accepts the options of run lists only their names.
	// The list's heading was reworded in 1.4.0.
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
	"crontab print":     "--apply empty.cron", "crontab force": "--apply empty.cron", "crontab apply": "empty.cron",
	"crontab to": "--apply --system empty.cron",
	// Without a file, a run as root would write its totals to /var/lib/lockrun.
	"pushgateway": "--metrics-file totals.prom",
}

// samples maps an option's name, or the placeholder for its value in the help, to sample values.
var samples = map[string]string{
	"": "true", "D": "200ms", "N": "2", "NAME": "web-1", "KEY": "other", "ID": "one", "TEXT": "why", "CRON": "@daily",
	"FILE": "file.out", "SIZE": "1KB", "LIST": "failed,lost", "NAME=N": "lost=9", "EVENT=COMMAND": "started=true",
	"URL": "http://TAKEN/", "URL|NAME": "sqlite://DIR/other.db", "ADDR": "TAKEN", "D|TIME": "1d|2026-01-01",
	"ttl": "1m", "wait": "0|10ms", "timeout": "1m", "backend-timeout": "1m", "hook-timeout": "1m", "splay": "1ms",
	"KEY=N": "pool=2", "P": "team/", "LINE": "true", "config": "empty.toml", "while-pid": strconv.Itoa(os.Getpid()),
}

func (o option) values() []string {
	return strings.Split(cmp.Or(samples[o.name], samples[o.argument], o.argument), "|")
}

// trial tests options on the current build and on every release. Each has its own stores.
type trial struct {
	today    host
	olds     []host // oldest first
	usedAddr string // the address of a test web server, so lockrun cannot listen on it
}

func newTrial(t *testing.T, env ...string) trial {
	web := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(web.Close)
	tr := trial{usedAddr: web.Listener.Addr().String()}

	_, tr.today = hosts(t, releases.Latest(), sqliteURL(t), "LOCKRUN_FALLBACK="+sqliteURL(t))
	tr.today = tr.today.with(env...)
	for _, r := range releases.All {
		old, _ := hosts(t, r, sqliteURL(t), "LOCKRUN_FALLBACK="+sqliteURL(t))
		tr.olds = append(tr.olds, old.with(env...))
	}

	for _, h := range append([]host{tr.today}, tr.olds...) {
		h.write("empty.toml", "")
		h.write("empty.cron", "")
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
	cmd.Stdout = full
	_ = cmd.Run()

	r := h.result(cmd, nil)
	return (r.code == 64 || r.code == 78) && !strings.Contains(r.stderr, "address already in use"), r
}

// works reports whether the current build accepts u and does not crash.
func (tr trial) works(u invocation) (bool, result) {
	rejected, r := tr.rejects(tr.today, u)
	return !rejected && r.code >= 0 && r.code != 70, r
}

// newestAccepting returns the newest release that accepts u.
func (tr trial) newestAccepting(u invocation) (name string, found bool) {
	for _, old := range slices.Backward(tr.olds) {
		if rejected, _ := tr.rejects(old, u); !rejected {
			return old.name, true
		}
	}
	return "", false
}

// stillWorks checks that the current build accepts u if any release did. It runs the releases only
// if u fails in the current build, which saves thousands of process starts.
func (tr trial) stillWorks(u invocation) {
	works, r := tr.works(u)
	if works {
		return
	}

	if name, found := tr.newestAccepting(u); found {
		r.t.Errorf("%s accepted %.200q, but %v", name, u, r)
	}
}

func (tr trial) mustWork(u invocation) {
	if works, r := tr.works(u); !works {
		r.t.Errorf("%.200q must be accepted, but %v", u, r)
	}
}

// isRead checks that u's environment variable is not ignored: if one of olds rejects its value, the
// current build must reject it too or mention the variable on stderr.
func (tr trial) isRead(u invocation, olds []host) {
	name, _, _ := strings.Cut(u.variable, "=")
	rejected, r := tr.rejects(tr.today, u)
	if rejected || strings.Contains(r.stderr, name) {
		return
	}

	for _, old := range olds {
		if rejected, _ := tr.rejects(old, u); rejected {
			r.t.Errorf("%s read %q, but %v", old.name, u.variable, r)
		}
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
// option is allowed there, so only the forms that a release accepted must work.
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

// listing is an option in the help of a subcommand.
type listing struct {
	subcommand string
	option
}

// listings returns every option in any release's help, in order, and the releases that list each.
func (tr trial) listings() (all []listing, by map[listing][]host) {
	by = map[listing][]host{}
	for _, old := range tr.olds {
		subcommands := subcommandList.FindStringSubmatch(old.exits(0, "completion fish").stdout)[1]

		names := map[string]bool{}
		for subcommand := range strings.FieldsSeq(subcommands) {
			for _, o := range old.options(subcommand) {
				l := listing{subcommand, o}
				if by[l] == nil {
					all = append(all, l)
				}
				by[l] = append(by[l], old)
				names[o.name] = true
			}
		}

		if len(names) < 40 {
			old.t.Errorf("found only %d options in the help of %s", len(names), old.name)
		}
	}
	return all, by
}

func TestOptions(t *testing.T) {
	t.Parallel()
	tr := newTrial(t)
	listings, by := tr.listings()

	seen := map[option]bool{}
	for _, l := range listings {
		tr.flags(l.subcommand, l.option)
		tr.isRead(invocation{line: commandLine(l.subcommand, l.option, ""), variable: l.variable() + "=\x01"}, by[l])
		if !seen[l.option] {
			tr.settings(l.subcommand, l.option)
		}
		seen[l.option] = true
	}

	for _, name := range []string{"history-keep", "history-days", "done-days"} { // settings that have no flag
		o := option{name: name, argument: "N"}
		tr.settings("run", o)
		tr.isRead(invocation{line: "-k k -- true", variable: o.variable() + "=\x01"}, tr.olds)
	}
}

// The help does not list these forms, but at least one release accepted each. After an option, the
// name of a subcommand is a job's command, which the tests' PATH does not contain.
func TestFormsThatTheHelpDoesNotList(t *testing.T) {
	t.Parallel()
	const run = "-k k -- true"
	uses := []invocation{
		{line: "-version"}, {line: "--version"}, {line: "help man"}, {line: "-key=k -ttl=1d12h --wait forever true"},
		{line: "-k k --heartbeat 5ms -- true"}, {line: "-k k --ttl auto -- true"}, {line: "acquire -k auto --ttl auto"},
		{line: "-k k check"}, {line: "-k k logs"}, {line: "-k k serve"}, {line: "-k k migrate"},
		{line: "-k k stop"}, {line: "-k k forget"}, {line: "-k k prune"}, {line: "-k k crontab"}, {line: "check"},
		{line: "-k k hosts"}, {line: "-k k install"}, {line: "-k k retry"},
		{line: "-k k --ttl PT25M --timeout 30min --backend-timeout 2w -- true"},
		{line: run, variable: "LOCKRUN_SCHEDULE=0 0 3 L * ?"}, {line: run, variable: "LOCKRUN_SCHEDULE=0 3 15W * *"},
		{line: run, variable: "LOCKRUN_SCHEDULE=CRON_TZ=Europe/Berlin 0 3 * * MON#2"},
		{line: run, file: "[hook]"},
		{line: run, file: "[hook]\nfailed = []\nstarted = ['true', 'true']\nlost = 'true'"},
		{line: run, file: "exit_code = {}\n[jobs.k]\nexit_code = { skipped = 0 }\nping = ''\nrecord = ''"},
		{line: run, file: strings.Repeat("# a long comment\n", 60_000)},
		{line: "init --print -b prod", file: "[backends.prod]\nurl = 'redis://TAKEN'\npassword_file = 'trial.toml'"},
	}
	tryOnAllReleases(t, uses)
}

func tryOnAllReleases(t *testing.T, uses []invocation) {
	tr := newTrial(t, cloudCredentials...)
	for _, u := range uses {
		if _, found := tr.newestAccepting(u); !found {
			t.Errorf("%.200q is a bad sample: no release accepts it", u)
		}
		tr.mustWork(u)
	}
}
