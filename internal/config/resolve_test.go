package config

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// file writes text to a temporary file and returns its path.
func file(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

// resolved splits line at spaces and passes it to Read.
func resolved(t testing.TB, line string, env ...string) (*Config, []Problem) {
	t.Helper()
	return Read(AllCommands, strings.Fields(line), env, testCodes)
}

var testCodes = []ExitCode{
	{Name: "skipped", Code: 75}, {Name: "done", Code: 76}, {Name: "config", Code: 78}, {Name: "lost", Code: 79}, {Name: "timeout", Code: 124}, {Name: "cannot-execute", Code: 126},
}

// good is like resolved, but fails the test if there are any problems.
func good(t testing.TB, line string, env ...string) *Config {
	t.Helper()
	cfg, problems := resolved(t, line, env...)
	if len(problems) > 0 {
		t.Fatalf("%s: %v", line, problems)
	}
	return cfg
}

func TestDefaults(t *testing.T) {
	c := good(t, "--key k -- true", "HOSTNAME=web-1")
	want := &Config{Subcommand: "run", Key: "k", Command: []string{"true"}, TTL: time.Minute, Heartbeat: 20 * time.Second, Grace: 10 * time.Second,
		Holder: "web-1", Slots: 1, BackendTimeout: 5 * time.Second, RetryDelay: time.Second, HookTimeout: 10 * time.Second, Interval: time.Second,
		Backends: []Store{{}}, BackendOmitted: true, ExitCodes: map[string]int{}, Hooks: map[string][]string{}}
	if !reflect.DeepEqual(c, want) {
		t.Errorf("got  %+v\nwant %+v", c, want)
	}
	if c := good(t, "--key k --ttl 900ms -- true"); c.Grace != 150*time.Millisecond || c.Heartbeat != 300*time.Millisecond {
		t.Errorf("a short lease gets grace %v, heartbeat %v", c.Grace, c.Heartbeat)
	}
	if host, err := os.Hostname(); err == nil && good(t, "--key k -- true").Holder != host {
		t.Errorf("without $HOSTNAME the holder is %q", good(t, "--key k -- true").Holder)
	}
}

func TestEveryOptionCanBeSetByFlagVariableAndFile(t *testing.T) {
	values := map[string]string{
		"key": "k2", "backend": "sqlite:///x/y.db", "record": "sqlite:///x/z.db", "fallback": "sqlite:///x/f.db", "ttl": "5m", "heartbeat": "7s", "wait": "forever", "hold-at-least": "3s", "timeout": "1h", "grace": "2s",
		"holder": "me", "about": "backups", "schedule": "@daily", "run-id": "r", "slots": "3", "descendants": "wait", "trust-exit-code": "true", "on-lost": "continue", "on-unavailable": "skip",
		"backend-timeout": "9s", "exit-code": "skipped=3", "result-file": "r.json", "json": "true", "limit": "7", "quiet": "true", "verbose": "true",
		"log-format": "json", "hook": "lost=true", "ping": "https://h/uuid", "hook-timeout": "3s", "listen": ":9469", "history-keep": "5", "history-days": "6", "done-days": "8", "token": "42", "succeeded-within": "26h", "retries": "3", "keep-output": "16KB", "splay": "2m", "retry-delay": "5s",
		"lock-delay": "4s", "with": "db", "with-slot": "heavy=2", "replace": "true", "rerun": "true", "standby": "1h", "attempts": "2", "pause-after": "3", "catch-up": "2d", "metrics-file": "m.prom", "pushgateway": "http://h", "trace": "http://h",
		"prefix": "p", "group": "g", "allow-host": "jobs.example", "allow-user": "www-data", "follow": "true", "live-output": "true",
	}
	for i := range Options {
		o := &Options[i]
		text, known := values[o.Name]
		if !known {
			if !o.flagOnly && !o.notInFile {
				t.Errorf("%s is not tested", o.Name)
			}
			continue
		}
		subcommand := "run --key k "
		tail := " -- true"
		switch {
		case AllCommands.Find("run").Has(o):
		case AllCommands.Find("history").Has(o):
			subcommand, tail = "history ", ""
		case AllCommands.Find("serve").Has(o):
			subcommand, tail = "serve ", ""
		case AllCommands.Find("check").Has(o):
			subcommand, tail = "check --help ", "" // --help skips the check for required options
		case AllCommands.Find("release").Has(o):
			subcommand, tail = "release --key k ", ""
		}
		if o.Name == "standby" || o.Name == "attempts" {
			subcommand += "--run-id r "
		}
		if o.Name == "catch-up" {
			subcommand += "--schedule @daily "
		}
		if o.Name == "fallback" {
			subcommand += "-b sqlite:///x/main.db --on-unavailable fallback "
		}
		base := good(t, strings.Replace(subcommand, "release --key k", "release --key k --token 1", 1)+tail)
		if o.Name == "key" {
			subcommand = "run "
		}
		check := func(how string, c *Config) {
			t.Helper()
			got, was := reflect.ValueOf(o.at(c)).Elem().Interface(), reflect.ValueOf(o.at(base)).Elem().Interface()
			if reflect.DeepEqual(got, was) {
				t.Errorf("setting %s by %s had no effect: got %v", o.Name, how, got)
			}
		}
		if !o.Setting {
			check("flag", good(t, subcommand+"--"+o.Name+"="+text+tail))
		}
		if !o.flagOnly {
			check("variable", good(t, subcommand+tail, o.variable()+"="+text))
		}
		if !o.flagOnly && !o.notInFile {
			check("file", good(t, subcommand+tail, "LOCKRUN_CONFIG="+file(t, "c.toml", tomlOf(o, text))))
		}
	}
}

// tomlOf formats an option as a line of a config file.
func tomlOf(o *Option, text string) string {
	switch o.at(&Config{}).(type) {
	case *bool, *int, *int64, *days:
		return o.key() + " = " + text
	case *map[string]int:
		return o.key() + " = { " + strings.Replace(text, "=", " = ", 1) + " }"
	case *map[string][]string:
		return o.key() + " = { " + strings.Replace(text, "=", " = '", 1) + "' }"
	}
	return o.key() + " = \"" + text + "\""
}

// config.txtar and env_options.txtar in testscripts/scripts check that flags and variables override
// files.
func TestPrecedence(t *testing.T) {
	old := SystemFile
	defer func() { SystemFile = old }()
	SystemFile = file(t, "etc.toml", "holder = 'system'\nttl = '61s'\nslots = 2\n[jobs.k]\nslots = 3\nwait = '9s'\n")
	user := file(t, ".config/lockrun/config.toml", "holder = 'user'\nttl = '62s'\n[jobs.k]\nholder = 'user job'\n")
	home := strings.TrimSuffix(user, "/.config/lockrun/config.toml")
	given := file(t, "given.toml", "holder = 'given'\n")
	env := []string{"HOME=" + home}
	if c := good(t, "--key k -- x", env...); c.Holder != "user job" || c.TTL != 62*time.Second || c.Slots != 3 || c.Wait != 9*time.Second {
		t.Errorf("user before system, job before file: %q %v %d %v", c.Holder, c.TTL, c.Slots, c.Wait)
	}
	if c := good(t, "--key other -- x", env...); c.Holder != "user" || c.Slots != 2 || c.Wait != 0 {
		t.Errorf("key without a job table: got %q %d %v", c.Holder, c.Slots, c.Wait)
	}
	if c := good(t, "--key k --config "+given+" -- x", env...); c.Holder != "given" || c.TTL != 62*time.Second {
		t.Errorf("--config before user: %q %v", c.Holder, c.TTL)
	}
	xdg := strings.TrimSuffix(file(t, "lockrun/config.toml", "holder = 'xdg'"), "/lockrun/config.toml")
	if c := good(t, "--key k -- x", "HOME="+home, "XDG_CONFIG_HOME="+xdg); c.Holder != "xdg" {
		t.Errorf("XDG_CONFIG_HOME before ~/.config: %q", c.Holder)
	}
	// A subcommand with a single key uses that job's table, so that it connects to the job's store.
	if c := good(t, "unlock k --force", "HOME="+home); c.Holder != "user job" {
		t.Errorf("unlock k: got holder %q, want the one from [jobs.k]", c.Holder)
	}
}

func TestExitCodesMerge(t *testing.T) {
	conf := file(t, "c.toml", "exit_code = { skipped = 1, done = 2, lost = 3 }\n[jobs.k]\nexit_code = { done = 4 }")
	c := good(t, "--key k --exit-code timeout=6 --exit-code skipped=5 --config "+conf+" -- x", "LOCKRUN_EXIT_CODE=lost=7\nskipped=8\n")
	if want := map[string]int{"skipped": 5, "done": 4, "lost": 7, "timeout": 6}; !maps.Equal(c.ExitCodes, want) {
		t.Errorf("got %v, want %v", c.ExitCodes, want)
	}
}

func TestHooksMergeByEvent(t *testing.T) {
	conf := file(t, "c.toml", "hook = { lost = 'a', done = 'b', failed = 'c' }\n[jobs.k]\nhook = { done = '' }")
	c := good(t, "--key k --hook lost=d --hook lost=e --config "+conf+" -- x")
	if want := map[string][]string{"lost": {"d", "e"}, "failed": {"c"}}; !reflect.DeepEqual(c.Hooks, want) {
		t.Errorf("got %v, want %v", c.Hooks, want)
	}
}

func TestRenewAcceptsAConfiguredAutoTTL(t *testing.T) {
	if c := good(t, "renew --key k --token 1", "LOCKRUN_TTL=auto"); c.TTL != 0 {
		t.Errorf("TTL is %v, want 0 for the granted length", c.TTL)
	}
}

// testscripts/scripts/env_options.txtar checks the same for the key and the run id.
func TestOuterTokenIsNotInherited(t *testing.T) {
	c, problems := resolved(t, "renew --key k", "LOCKRUN_OWNER="+backends.NewOwner(), "LOCKRUN_TOKEN=7", "LOCKRUN_TTL=5m")
	if len(problems) != 1 || !strings.Contains(problems[0].Text, "no token") || c.TTL != 5*time.Minute {
		t.Errorf("got %v, and a TTL of %v", problems, c.TTL)
	}
}

// A single call reports all problems, and each message gives the location, the reason and the
// remedy.
func TestProblems(t *testing.T) {
	conf := file(t, "c.toml", "ttl = 'x'\n[backends.a]\nurl = 'sqlite:///a'\n[backends.b]\nurl = 'sqlite:///b'\n")
	short := file(t, "s.toml", "ttl = '10s'\nheartbeat = '6s'\n")
	for _, c := range []struct {
		line string
		env  string
		kind string
		want []string
	}{
		{"", "", exitUsage, []string{`nothing to do; use lockrun --key KEY`}},
		{"-k a -k b -- x", "", exitUsage, []string{`--key is given twice, but a job has only one main key`}},
		{"-k a -c x -c y", "", exitUsage, []string{`-c is given twice, but a run executes only one command line`}},
		{"check k", "", exitUsage, []string{`maximum age for its last success; add e.g. --succeeded-within`}},
		{"renew -k k --token 1 --ttl auto", "", exitUsage, []string{`--ttl auto applies only to new leases; omit --ttl`}},
		{"status --json=maybe", "", exitUsage, []string{`--json "maybe" is neither true nor false`}},
		{"-k k --on-lost x -- x", "", exitUsage, []string{`--on-lost "x" is not one of kill, continue`}},
		{"-k k --keep-output 1MB -- x", "", exitUsage, []string{`is not a size from 0 to 64KB; use a value such as`}},
		{"history --since x", "", exitUsage, []string{`is neither a duration like 12h nor a time like 2026-11-30 or`}},
		{"history --since -1h", "", exitUsage, []string{"is neither a duration"}},
		{"history --since 0s", "", exitUsage, []string{"is neither a duration"}},
		{"history --since 5", "", exitUsage, []string{"is neither a duration"}},
		{"history --outcome lost,", "", exitUsage, []string{"contains an invalid outcome"}},
		{"serve --listen :", "", exitUsage, []string{"is not an address"}},
		{"serve --listen http://localhost:1", "", exitUsage, []string{"is not an address"}},
		{"history --outcome won --outcome lost", "", exitUsage, []string{`--outcome "won" contains an invalid outcome`}},
		{"-k k --hook /notify/secret?a=b -- x", "", exitUsage, []string{`--hook is not EVENT=COMMAND`}},
		{"status --config " + file(t, "e.toml", "backend = ['', 'redis://h']"), "", exitConfig, []string{"backend is empty"}},
		{"make", "", exitUsage, []string{`unknown command "make"; to run it as a job: lockrun --key KEY -- make`}},
		{"run list", "", exitUsage, []string{`unknown command "list"`}},
		{"-- x", "", exitUsage, []string{"no key given; name the lock with --key KEY"}},
		{"--key k", "", exitUsage, []string{"no command given; put it after the options: lockrun --key KEY -- COMMAND"}},
		{"serve --listen :99999", "", exitUsage, []string{"--listen \":99999\" is not an address; use HOST:PORT"}},
		{"serve --listen 9", "", exitUsage, []string{"--listen \"9\" is not an address"}},
		{"--ttl 0 --slots 0 --wait x", "", exitUsage, []string{`--ttl "0" must be greater than zero`, `--slots "0" is not a whole number from 1`, `--wait "x" is not a duration`}},
		{"--key k -- x", "LOCKRUN_TTL=60", exitUsage, []string{`LOCKRUN_TTL "60" has no unit; write 60s`}},
		{"--key k -- x", "LOCKRUN_HOLDER=a\tb", exitUsage, []string{`LOCKRUN_HOLDER "a\tb" cannot be used: the value contains a control character; remove`}},
		{"--key k --config " + conf + " -- x", "", exitConfig, []string{conf + `:1: ttl "x" is not a duration`}},
		{"--key k --ttl 5s --backend c --config " + conf + " -- x", "", exitUsage, []string{`--backend: "c" is neither a URL nor the name of a [backends.NAME] section in a config file; choose from a, b`}},
		{"--key k --ttl 50ms -- x", "", exitUsage, []string{"--ttl 50ms is too short; use at least 100ms"}},
		{"--key k --ttl 500us -- x", "", exitUsage, []string{"--ttl 500µs is too short; use at least 100ms"}},
		{"--key k --ttl infinity -- x", "", exitUsage, []string{`--ttl "infinity" is not a duration; use a value such as 90s, 1h30m or 1d12h`}},
		{"-k k --attempts 1 -- x", "", exitUsage, []string{"--attempts needs --schedule or --run-id, because attempts are counted per scheduled time or run id"}},
		{"-k k --run-id r --attempts 0 -- x", "", exitUsage, []string{"from 1"}},
		{"-k k --run-id r --attempts 2 --on-unavailable run -- x", "", exitUsage, []string{"cannot be enforced"}},
		{"-k k --run-id r --attempts 2 --on-unavailable fallback -b redis://h -- x", "", exitUsage, []string{"cannot be enforced"}},
		{"-k k --run-id r --attempts 1 --retries 1 -- x", "", exitUsage, []string{"start only once"}},
		{"-k k --standby 1h -- x", "", exitUsage, []string{"--standby needs --schedule or --run-id"}},
		{"-k k --run-id r --standby 1h --replace -- x", "", exitUsage, []string{"cannot be combined"}},
		{"-k k -c echo hello", "", exitUsage, []string{"-c takes the whole command line"}},
		{"--lockfile=/tmp/x -- x", "", exitUsage, []string{"name the lock with --key"}},
		{"release -k k --token 1 --status 256", "", exitUsage, []string{"from 0 to 255"}},
		{"pause", "", exitUsage, []string{"KEY|--all|--prefix P"}},
		{"pause k --all", "", exitUsage, []string{"--all cannot be combined"}},
		{"status k --prefix p", "", exitUsage, []string{"--prefix cannot be combined"}},
		{"status --interval 1s", "", exitUsage, []string{"needs --watch"}},
		{"check --succeeded-within 1h", "", exitUsage, []string{"the KEY argument is missing"}},
		{"crontab --key k", "", exitUsage, []string{"unknown option --key"}},
		{"--key k --heartbeat 40s -- x", "", exitUsage, []string{"--heartbeat 40s is more than half of the default ttl 1m, so one failed renewal would lose the lease; use at most 30s"}},
		{"--key k --config " + short + " -- x", "", exitConfig, []string{short + ":2: heartbeat 6s is more than half of " + short + ":1: ttl 10s"}},
		{"--key k --config " + short + " --ttl 8s -- x", "", exitUsage, []string{"more than half of --ttl 8s"}},
		{"--key k --ttl 10s --grace 20s -- x", "", exitUsage, []string{"--grace 20s is too long for --ttl 10s: the lease could expire before the command is stopped; use less than 6.66s"}},
		{"--key k --schedule @daily --run-id r -- x", "", exitUsage, []string{`with --schedule, --run-id must be one of the scheduled times, but "r" is not a valid time; use a value such as 2`}},
		{"--key k --schedule @daily --run-id 2026-03-01T00:07:00+01:00 -- x", "", exitUsage,
			[]string{"is not due at 2026-03-01T00:07:00+01:00; the nearest scheduled times are 2026-0"}},
		{"--key k --schedule @hourly --run-id 2026-03-01T00:00:00.5Z -- x", "", exitUsage, []string{"is not due at"}},
		{"--key k --schedule @hourly --run-id 1969-03-01T00:00:00Z -- x", "", exitUsage, []string{"is not a valid time"}},
		{"--key k --catch-up 1d -- x", "", exitUsage, []string{"--catch-up requires a schedule; add --schedule"}},
		{"--key k --catch-up 1d --run-id r -- x", "", exitUsage, []string{"add --schedule"}},
		{"--key k --catch-up 1d --schedule @daily --replace -- x", "", exitUsage, []string{"--catch-up and --replace cannot be combined"}},
		{"--key k --schedule 99_*_*_*_* -- x", "", exitUsage, []string{"--schedule \"99_*_*_*_*\" is not a cron expression"}},
		{"--key k -q -v -- x", "", exitUsage, []string{"--quiet and --verbose cannot be combined"}},
		{"--key k --exit-code x=1 -- x", "", exitUsage, []string{`--exit-code "x=1" must have the form NAME=N, where NAME is one of: cannot-execute, config,`}},
		{"--key k --exit-code lost=256 -- x", "", exitUsage, []string{"needs a code from 0 to 255"}},
		{"--key k --exit-code lost=+1 -- x", "", exitUsage, []string{"needs a code from 0 to 255"}},
		{"--key k -- x", "LOCKRUN_PING=hunter2", exitUsage, []string{"LOCKRUN_PING is not a URL like https://host/path"}},
		{"--key k --ping http://h/%zz -- x", "", exitUsage, []string{"--ping is not a URL"}},
		{"--key k --hook sneezed=x -- x", "", exitUsage, []string{`--hook has the unknown event "sneezed"; the events are problem,`}},
		{"--key k --hook lost -- x", "", exitUsage, []string{"--hook is not EVENT=COMMAND"}},
		{"--key k --hook lost= -- x", "", exitUsage, []string{"--hook has no command for the event lost"}},
		{"--key k --hook-timeout 0 -- x", "", exitUsage, []string{"--hook-timeout"}},
		{"--key k --backend sqlite:///a --backend sqlite:///b --backend sqlite:///x/../a -- x", "", exitUsage, []string{"--backend names sqlite:///x/../a twice; remove one of them"}},
		{"--key k --on-unavailable fallback -- x", "", exitUsage, []string{"the fallback is the same store as the backend (the embedded store)"}},
		{"--key k -b sqlite:///b -b sqlite:///a --on-unavailable fallback --fallback sqlite:///a -- x", "", exitUsage, []string{"same store as the backend (sqlite:///a); choose a different store with --fallback"}},
		{"--key k --fallback sqlite:///a -- x", "", exitUsage, []string{"--fallback needs --on-unavailable fallback"}},
		{"--key k --record nosuch -- x", "", exitUsage, []string{`"nosuch" is neither a URL nor the name of a [backends.NAME] section in a config file; no config file defines any`}},
		{"--key k --ttl auto --heartbeat 20s -- x", "", exitUsage, []string{"more than half of the 30s that --ttl auto may choose, so one failed renewal would lose the lease; use at most 15s"}},
		{"--key k --ttl auto --grace 25s -- x", "", exitUsage, []string{"use less than 20s"}},
		{"unlock", "", exitUsage, []string{"an argument is missing; usage: lockrun unlock KEY --token N|--force"}},
		{"unlock k", "", exitUsage, []string{"no token given; add --token N"}},
		{"unlock k --force --token 3", "", exitUsage, []string{"--force (break any lease) and --token (break one specific lease)"}},
		{"unlock k l --force", "", exitUsage, []string{`lockrun unlock does not take the argument "l"`}},
		{"acquire k", "", exitUsage, []string{`lockrun acquire does not take the argument "k"; usage: lockrun acquire --key KEY`}},
		{"acquire --key k --heartbeat 1s", "", exitUsage, []string{"--heartbeat needs --while-pid"}},
		{"release --key k", "LOCKRUN_TOKEN=abc", exitUsage, []string{`LOCKRUN_TOKEN "abc" is not a whole number from 1`}},
		{"unlock k --token 99999999999999999999", "", exitUsage, []string{`--token "99999999999999999999" is not a whole number from 1`}},
		{"acquire --key k --while-pid 0", "", exitUsage, []string{`--while-pid "0" is not a whole number from 1`}},
		{"history -n 0", "", exitUsage, []string{`--limit "0" is not a whole number from 1`}},
		{"history --outcome lost,won", "", exitUsage, []string{`--outcome "lost,won" contains an invalid outcome; valid outcomes are succeeded,`}},
		{"renew --key k", "", exitUsage, []string{"no token given; pass --token with the number that lockrun acquire printed"}},
		{"--key k --config /nonexistent/c.toml -- x", "", exitConfig, []string{"cannot read the config file /nonexistent/c.toml: no such file or directory; correct the path"}},
		{"--key k --config= -- x", "", exitUsage, []string{`--config "" is empty; set a value, or omit the option`}},
		{"--key k --config / -- x", "", exitConfig, []string{"cannot read the config file /: is a directory"}},
	} {
		cfg, problems := resolved(t, c.line, c.env)
		if len(problems) != len(c.want) {
			t.Errorf("%s: %v", c.line, problems)
			continue
		}
		for _, want := range c.want {
			if !slices.ContainsFunc(problems, func(p Problem) bool { return strings.Contains(p.Text, want) && p.Exit == c.kind }) {
				t.Errorf("%s: %v\nwant %s %s", c.line, problems, c.kind, want)
			}
		}
		for _, p := range problems {
			if strings.HasSuffix(p.Text, ".") || strings.Contains(p.Text, "\n") {
				t.Errorf("%s: not one line without a full stop: %q", c.line, p.Text)
			}
		}
		if cfg == nil {
			t.Errorf("%s: got a nil Config, want a partial one along with the problems", c.line)
		}
	}
}

func TestHigherLevelWinsBetweenExclusiveOptions(t *testing.T) {
	conf := file(t, "c.toml", "schedule = '@daily'\nquiet = true")
	c := good(t, "--key k --run-id r -v --config "+conf+" -- x")
	if c.Schedule != "" || c.RunID != "r" || c.Quiet || !c.Verbose {
		t.Errorf("got %q %q %v %v", c.Schedule, c.RunID, c.Quiet, c.Verbose)
	}
	c = good(t, "--key k --schedule @hourly -q -- x", "LOCKRUN_RUN_ID=r", "LOCKRUN_VERBOSE=1")
	if c.Schedule != "@hourly" || c.RunID != "" || !c.Quiet || c.Verbose {
		t.Errorf("got %q %q %v %v", c.Schedule, c.RunID, c.Quiet, c.Verbose)
	}
}

func TestNamedBackendAndItsPassword(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"c.toml": "backend = 'prod'\n[backends.prod]\nurl = 'sqlite:///x'\npassword_file = 'pass'\n[backends.dev]\nurl = 'sqlite:///y'\npassword_file = 'none'\n[backends.nil]\nurl = 'sqlite:///z'\npassword_file = 'empty'\n",
		"pass":   " s#e@c/r%et \r\n\n", "empty": "\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	conf := "LOCKRUN_CONFIG=" + filepath.Join(dir, "c.toml")
	want := Store{URL: "sqlite:///x", Name: "prod", PasswordFile: dir + "/pass", Password: " s#e@c/r%et ", From: dir + "/c.toml:3"}
	if c := good(t, "--key k -- x", conf); !slices.Equal(c.Backends, []Store{want}) {
		t.Errorf("got %q", c.Backends)
	}
	for name, why := range map[string]string{"dev": "cannot read the password_file ", "nil": "empty is empty"} {
		_, problems := resolved(t, "--key k -b "+name+" -- x", conf)
		if len(problems) != 1 || problems[0].Exit != exitConfig || !strings.Contains(problems[0].Text, why) {
			t.Errorf("%s: %v", name, problems)
		}
	}
	if c := good(t, "--key k -b redis://u:pw@h/ -- x"); len(c.Warnings) != 1 || strings.Contains(c.Warnings[0], "pw@") {
		t.Errorf("a password on the command line: %q", c.Warnings)
	}
	if c := good(t, "--key k -- x", "LOCKRUN_BACKEND=redis://u:pw@h/"); len(c.Warnings) != 0 {
		t.Errorf("a password in a variable: %q", c.Warnings)
	}
}
