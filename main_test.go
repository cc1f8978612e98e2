package main

import (
	"cmp"
	"errors"
	goversion "go/version"
	"log"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/cli/laterelease"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

func TestMain(m *testing.M) {
	// A guard that outlived a crashed test, or the repeater of a release, cannot reach the test's store.
	if os.Args[0] == guard.Name || os.Args[0] == laterelease.RepeaterName {
		return
	}
	// Hooks re-execute this binary, which must not run the tests again.
	if os.Args[0] == observe.HookHelper {
		_ = observe.HookMain()
		return
	}

	config.SystemFile = "/nonexistent/lockrun/config.toml" // ignore the host's configuration
	isContainerCommand = func() bool { return false }
	os.Exit(m.Run())
}

type opener = drivers.Opener

// cliResult is the exit code and output of an invocation.
type cliResult struct {
	code     int
	out, err string
}

// invoke executes a command line in this process. The job can read lockrun's stderr so far from the
// file $SAID.
func invoke(t testing.TB, open opener, env []string, argv ...string) cliResult {
	dir := t.TempDir()
	std := invocation.IO{Out: testutil.Must(os.Create(dir + "/out")), Err: testutil.Must(os.Create(dir + "/err")), Env: append(env, "SAID="+dir+"/err")}
	defer std.Out.Close()
	defer std.Err.Close()
	code := dispatch(argv, std, open)
	return cliResult{code, string(testutil.Must(os.ReadFile(dir + "/out"))), string(testutil.Must(os.ReadFile(dir + "/err")))}
}

// want checks the exit code, and that stderr has exactly one line for each pattern.
func (got cliResult) want(t testing.TB, code int, lines ...string) {
	t.Helper()
	pattern := "^"
	for _, line := range lines {
		pattern += "lockrun: .*" + line + ".*\n"
	}
	if got.code != code || !regexp.MustCompile(pattern+"$").MatchString(got.err) {
		t.Errorf("got %d and\n%swant %d and %q", got.code, got.err, code, lines)
	}
}

// tempFile returns the path of a new file that contains text.
func tempFile(t *testing.T, text string) string {
	f := testutil.Must(os.CreateTemp(t.TempDir(), ""))
	defer f.Close()
	testutil.Must(f.WriteString(text))
	return f.Name()
}

// sharedMemory is an in-memory store that the simulated hosts of a test share.
type sharedMemory struct{ *memory.Store }

// Open returns a new connection to the store, as for another host.
func (s *sharedMemory) Open() core.Backend { return core.Of(lease.New(s.Store, backends.Options{})) }

// inMemory returns a new in-memory store and an opener that connects to it.
func inMemory() (*sharedMemory, opener) { return withClock(time.Now) }

func withClock(now func() time.Time) (*sharedMemory, opener) {
	s := &sharedMemory{memory.New(now)}
	return s, func(*config.Config) (core.Backend, error) { return s.Open(), nil }
}

// unreachable is an opener that always fails.
func unreachable(*config.Config) (core.Backend, error) {
	return nil, &backends.Error{Op: "open", Backend: "test:x", Err: errors.New("nobody there"), Remedy: "start it"}
}

// mustNotOpen returns an opener that fails the test if it is called.
func mustNotOpen(t testing.TB) opener {
	return func(*config.Config) (core.Backend, error) {
		t.Error("a store was opened")
		return nil, errors.New("not to be opened")
	}
}

// holdElsewhere acquires a lease on behalf of another host.
func holdElsewhere(t testing.TB, s *sharedMemory, r backends.Request) backends.Lease {
	r.Owner, r.Holder, r.TTL, r.Slots = backends.NewOwner(), cmp.Or(r.Holder, "somebody"), time.Hour, max(r.Slots, 1)
	return testutil.Must(s.Open().Acquire(t.Context(), core.Plain(r)))
}

// addRuns adds finished runs to key. It releases each lease through another connection, so that the
// end time depends only on the store's clock.
func addRuns(t *testing.T, s *sharedMemory, key string, ends ...backends.End) {
	for _, end := range ends {
		token := holdElsewhere(t, s, backends.Request{Key: key, Attachable: true}).Grant().Token
		if err := testutil.Must(s.Open().Attach(t.Context(), key, token)).Release(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
}

func TestUnreachableStoreIs69(t *testing.T) {
	for _, line := range []string{"status", "history", "unlock k --force", "pause k", "resume k", "init", "check k --succeeded-within 1h",
		"--key k -- true", "acquire --ttl 1m --key k", "renew --key k --token 1", "release --key k --token 1"} {
		got := invoke(t, unreachable, nil, strings.Fields(line)...)
		got.want(t, codeUnavailable, "nobody there; start it")
		// A crontab has many jobs, so the message that cron mails must name the key.
		if got.out != "" || strings.Contains(line, "--key") != strings.Contains(got.err, `(key "k")`) {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

// The cases share one store and depend on their order.
func TestMessagesOfCommands(t *testing.T) {
	_, open := inMemory()
	token := strings.TrimSpace(invoke(t, open, nil, "acquire", "--ttl", "1m", "--key", "k").out)
	for _, c := range []struct {
		line string
		code int
		says string
	}{
		{"renew --key k --token " + token, 0, `renewed the lease of "k" \(token \d+\) on memory: for 1m`},
		{"unlock k --token 5", codeFailed, `nothing to unlock: "k" has no lease with token 5; see lockrun status`},
		{"release --key k --token " + token, 0, `released the lease of "k" \(token \d+\) on memory: after `},
		{"release --key k --token " + token, codeLost, `the lease of "k" with token \d+ is no longer held: .*; stop the work that depends on the lock`},
		{"unlock k --force", codeFailed, `nothing to unlock: "k" is not held`},
		{"acquire --ttl 1m --key k --holder ann", 0, `acquired token \d+ for the lock "k" on memory:`},
		{"unlock k --force", 0, `unlocked "k"; the job on ann will be stopped at its next heartbeat`},
		{"pause k", 0, `runs of "k" are skipped until it is resumed`},
		{"resume k", 0, `"k" can run again`},
		{"resume k", codeFailed, `nothing to resume: "k" is not paused`},
		{"init", 0, "memory: needs no initialisation"},
		{"check k", codeUsage, "--succeeded-within 26h"},
		{"doctor --key=", codeUsage, "empty"},
		{"completion tcsh", codeUsage, `no completion for "tcsh"; use bash, zsh or fish`},
		{"help me", codeUsage, `unknown command "me"; see lockrun help`},
	} {
		invoke(t, open, []string{"LOCKRUN_VERBOSE=true"}, strings.Fields(c.line)...).want(t, c.code, c.says)
	}
}

// vocabulary returns the words for random command lines, both valid and invalid.
func vocabulary() []string {
	words := []string{"--", "-", "", "---", "-=", "--=", "=", "k", "0", "1", "-1", "1s", "-1s", "1d", "999999999h", "forever", "a=b", "skipped=0",
		"skipped=999", "\x00", "\xff", "* * * * *", "CRON_TZ=Mars/X * * * * *", "sqlite:///x", "a://b@c:d@e/", "nobody", "true", "false", "maybe"}
	for _, c := range manual().Commands {
		words = append(words, c.Name)
	}
	for _, o := range config.Options {
		words = append(words, "--"+o.Name, "-"+o.Name, "--"+o.Name+"=", "--"+o.Name+"=x")
		if o.Short != "" {
			words = append(words, "-"+o.Short)
		}
	}
	return words
}

func TestRandomCommandLines(t *testing.T) {
	t.Chdir(t.TempDir())
	words := vocabulary()
	rnd := rand.New(rand.NewPCG(1, 2))
	_, open := inMemory()
	valid := 0
	for range 400 {
		var argv []string
		// Without a subcommand, most lines would be rejected merely for lacking a key.
		if all := manual().Commands; rnd.IntN(2) == 0 {
			argv = append(argv, all[rnd.IntN(len(all))].Name)
		}
		for range rnd.IntN(4) {
			argv = append(argv, words[rnd.IntN(len(words))])
		}
		cfg, problems := config.Read(manual().Commands, argv, nil, exitCodes)
		if cfg.Help {
			continue // --help takes precedence over errors
		}
		if len(problems) == 0 {
			valid++
		}
		if (cfg.Subcommand == "run" || cfg.Listen != "" || cfg.Watch || cfg.Follow) && len(problems) == 0 || cfg.WhilePID != 0 {
			continue // these would start processes or never return
		}
		got := invoke(t, open, nil, argv...)
		if len(problems) > 0 && got.code != codeUsage && got.code != codeConfig && len(cfg.ExitCodes) == 0 {
			t.Errorf("%q: code %d for %v", argv, got.code, problems)
		}
		if strings.Contains(got.err, "internal error") {
			t.Errorf("%q: %s", argv, got.err)
		}
	}
	if valid < 20 {
		t.Errorf("only %d command lines were valid, want at least 20", valid)
	}
}

func TestJSONLogFormatAppliesToUsageErrors(t *testing.T) {
	for _, c := range []struct {
		argv []string
		env  string
		json bool
	}{
		{[]string{"--nonsense"}, "LOCKRUN_LOG_FORMAT=json", true},
		{[]string{"--log-format", "json", "--nonsense"}, "", true},
		{[]string{"--nonsense", "--log-format=json"}, "", false},
		{[]string{"--nonsense", "--", "--log-format=json"}, "", false},
		{[]string{"--log-format=text", "--nonsense"}, "LOCKRUN_LOG_FORMAT=json", false},
	} {
		got := invoke(t, mustNotOpen(t), []string{c.env}, c.argv...)
		if got.code != codeUsage || strings.HasPrefix(got.err, "{") != c.json {
			t.Errorf("%q: %+v", c.argv, got)
		}
	}
}

// With several stores, or a forgotten environment variable, the user needs to know where the
// invalid URL was set.
func TestWrongURLNamesItsSource(t *testing.T) {
	path := tempFile(t, "backend = 'prod'\n[backends.prod]\nurl = 'redis://h?nosuch=1'\n[backends.dev]\nurl = 'bare'\n")
	for _, c := range []struct{ env, args, says string }{
		{"LOCKRUN_CONFIG=" + path, "", path + ":3: redis URL: unknown parameter"},
		{"LOCKRUN_CONFIG=" + path, "-b dev", path + ":5: backend URL: the URL must begin with a scheme"},
		{"LOCKRUN_BACKEND=nosuch://h/", "", "LOCKRUN_BACKEND: nosuch://h/: unknown store type nosuch"},
		{"", "-b sqlite:///nosuch/x.db?a=1", "--backend: sqlite URL: unknown parameter"},
		{"", "-b sqlite://" + t.TempDir() + "/x.db --record redis://h:x/", "--record: redis URL: the port"},
		{"", "-b sqlite://" + t.TempDir() + "/x.db --on-unavailable fallback --fallback redis://h/?colour=red", "--fallback: redis URL: unknown parameter"},
		{"LOCKRUN_FALLBACK=redis://h:x/", "--on-unavailable fallback -b sqlite:///nosuch/x.db", "LOCKRUN_FALLBACK: redis URL: the port"},
	} {
		got := invoke(t, drivers.Open, []string{c.env}, append(strings.Fields(c.args), "--key", "k", "--", "true")...)
		if got.code != codeUsage || !strings.HasPrefix(got.err, "lockrun: "+c.says) {
			t.Errorf("%s %s: %d %s", c.env, c.args, got.code, got.err)
		}
	}
}

// The GitHub Action installs the newest release in the changelog, and make dist takes the version
// of its packages from goreleaser.yaml.
func TestOneVersionEverywhere(t *testing.T) {
	if got := invoke(t, mustNotOpen(t), nil, "version"); got.out != "lockrun "+version+"\n" {
		t.Errorf("version: %+v", got)
	}

	for file, pattern := range map[string]string{
		"CHANGELOG.md":    `(?m)^## \[(\d.*?)\]`,
		"goreleaser.yaml": `version_template: "(.*)"`,
		"docs/install.md": `lockrun_(\d.*?)_`,
	} {
		found := regexp.MustCompile(pattern).FindStringSubmatch(readFile(file))
		if found == nil || found[1] != version {
			t.Errorf("%s has version %q, want %s", file, found, version)
		}
	}
}

// Without a toolchain directive, an older Go downloads the initial release of the version in
// go.mod, which has no patches.
func TestAnOlderGoFetchesAPatchedToolchain(t *testing.T) {
	module := readFile("go.mod")
	least := regexp.MustCompile(`(?m)^go (\S+)$`).FindStringSubmatch(module)[1]

	toolchain := regexp.MustCompile(`(?m)^toolchain (\S+)$`).FindStringSubmatch(module)
	if toolchain == nil || goversion.Compare(toolchain[1], "go"+least) <= 0 {
		t.Errorf("go.mod requires Go %s and names toolchain %q, want a later toolchain", least, toolchain)
	}
}

func TestConfigWarningsArePrintedWithoutTerminal(t *testing.T) {
	_, open := inMemory()

	invoke(t, open, []string{"LOCKRUN_BACKEND="}, "status").want(t, 0, "warning: using the embedded store")
}

// net/http logs stray bytes from a server through the standard logger.
func TestLibrariesStayOffStderr(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)

	silenceLibraries()
	log.Print("Unsolicited response received on idle HTTP channel")

	if logged.Len() > 0 {
		t.Errorf("the standard logger wrote %q, want nothing", logged.String())
	}
}
