package testscripts

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// lockScript describes how to run a script that takes a lock. Each of the script's steps is
// replaced by stepProgram.
type lockScript struct {
	args, env []string

	isPipeline bool // its lines are CI steps, which stop after a failure or cancellation
	takesToken bool // its first argument is the token of the key order-1
	stopsSteps bool // it forwards signals to its steps, after some delay
	keepsLock  bool // it may exit without releasing, leaving that to another process or the TTL
}

// lockScripts is keyed by file name. A script in the manual has the key "PAGE NAME", where NAME
// follows the language in the code block's info string. helpRecipe is the script in the help.
var lockScripts = map[string]lockScript{
	helpRecipe:                    {},
	"docs/ci.md steps":            {isPipeline: true, keepsLock: true},
	"docs/scripts.md deploy.sh":   {},
	"examples/chain.sh":           {},
	"examples/deploy.sh":          {args: []string{"v1"}, env: []string{"STEPS=."}},
	"examples/handoff/handler.sh": {args: []string{"1"}, env: []string{"SUBMIT=step"}, keepsLock: true},
	"examples/handoff/worker.sh":  {args: []string{"1"}, env: []string{"WORK=step", "EVERY=1"}, takesToken: true},
	"examples/pool.sh":            {args: []string{"step"}},
	"examples/readers-writer.sh":  {args: []string{"write", "step"}},
	"examples/rollout.sh":         {args: []string{"v1", "step"}},
	"examples/segments.sh":        {args: []string{"step"}, env: []string{"SEGMENTS=2", "SLOTS=1"}, stopsSteps: true},
}

const helpRecipe = "lockrun help acquire"

// drillScript is exempt from these tests, because it takes locks only on a throwaway server that it
// starts itself. TestDrillExample runs it.
const drillScript = "examples/drill.sh"

const stepNames = "step fetch migrate switch deploy extract transform load"

// stepProgram runs until the file "go" exists. A signal makes it fail, but not exit early, like a
// step that must clean up.
const stepProgram = `end=finished
trap 'end=cut; echo signalled >>steps' INT TERM
echo began >>steps
until test -e go; do sleep 0.05; done
while state=$(lockrun status --json); test $? -gt 128; do :; done
case $state in *'"state":"held"'*) ;; *) echo unlocked >>steps ;; esac
echo $end >>steps
test $end = finished`

var (
	takesLock = regexp.MustCompile(`\blockrun +(acquire|renew|release|run|-)`)
	mentions  = regexp.MustCompile(`(?m)^\s*#.*|logger -t lockrun`)
	holdsLock = regexp.MustCompile(`\blockrun +acquire\b`)
)

// findLockScripts returns the text of each script in examples/, the manual and the help that takes
// a lock.
func findLockScripts(t *testing.T) map[string]string {
	found := map[string]string{}
	locks := func(text string) bool { return takesLock.MatchString(mentions.ReplaceAllString(text, "")) }
	isScript := func(text string) bool { return strings.HasPrefix(text, "#!") && locks(text) }

	for _, top := range []string{"README.md", "docs", "examples"} {
		testutil.Check(t, fs.WalkDir(os.DirFS(repo), top, func(file string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || file == drillScript {
				return err
			}

			text := readRepo(t, file)
			if isScript(text) || (filepath.Ext(file) == ".sh" && locks(text)) {
				found[file] = text
			}

			for _, block := range fence.FindAllStringSubmatch(text, -1) {
				kind, name, _ := strings.Cut(block[1], " ")
				if isScript(block[2]) || (kind != "console" && holdsLock.MatchString(block[2])) {
					found[file+" "+name] += block[2]
				}
			}
			return nil
		}))
	}

	help := exampleHost(t).lockrun(0, "help", "acquire").stdout()
	if script := regexp.MustCompile(`(?m)^    #!.*\n(    .*\n)+`).FindString(help); script != "" {
		found[helpRecipe] = script
	}
	return found
}

// cancel is a signal to send to a script's shell, or to its whole process group.
type cancel struct {
	signal syscall.Signal
	group  bool
}

func (c cancel) String() string {
	if c.group {
		return unix.SignalName(c.signal) + " to the group"
	}
	return unix.SignalName(c.signal) + " to the shell"
}

var cancels = []cancel{
	{signal: syscall.SIGTERM}, {signal: syscall.SIGTERM, group: true},
	{signal: syscall.SIGINT}, {signal: syscall.SIGINT, group: true},
	{signal: syscall.SIGPIPE}, // as when the script's output pipe is closed
}

func TestLockScriptsTableIsComplete(t *testing.T) {
	found := findLockScripts(t)

	for name := range found {
		if _, known := lockScripts[name]; !known {
			t.Errorf("%s takes a lock; add it to lockScripts", name)
		}
	}
	for name := range lockScripts {
		if found[name] == "" {
			t.Errorf("%s is not among the scripts that take a lock", name)
		}
	}
}

// TestCancelledScripts cancels each script during its first step. An uninterrupted run is the
// baseline for how many steps a success requires.
func TestCancelledScripts(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	need(t, "bash", "busybox", "dash", "pgrep", "setsid")

	for name, text := range findLockScripts(t) {
		for _, shell := range []string{"dash", "bash", "busybox sh"} {
			t.Run(name+" under "+shell, func(t *testing.T) {
				t.Parallel()
				s := lockScripts[name]

				baseline := s.run(t, shell, text, nil)
				isRecorded := baseline.successes > 0 || s.keepsLock
				if baseline.code != 0 || baseline.finished == 0 || baseline.unlocked > 0 || !isRecorded {
					t.Fatalf("unexpected result without cancellation: %+v", baseline)
				}

				for _, c := range cancels {
					got := s.run(t, shell, text, &c)
					if fault := got.violation(baseline); fault != "" {
						t.Errorf("after %v, %s: %+v", c, fault, got)
					}
				}
			})
		}
	}
}

// scriptResult is the observed result of running a script.
type scriptResult struct {
	code                      int
	began, finished, unlocked int // numbers of steps
	successes                 int // successful runs in the history
	stderr                    string
}

// violation describes what a script that was cancelled in its first step did wrong, or returns "".
// baseline is the result of an uninterrupted run.
func (e scriptResult) violation(baseline scriptResult) string {
	earned := e.finished * baseline.successes / baseline.finished

	switch {
	case e.unlocked > 0:
		return "a step ran without the lock"
	case e.successes > earned:
		return "unfinished work is recorded as a success"
	case e.began > 1:
		return "another step began"
	case e.code == 0 && e.finished < baseline.finished:
		return "the script exited 0"
	}
	return ""
}

// run runs the script, cancelling it if c is not nil. It waits until all the script's processes
// have exited and, unless s.keepsLock is set, the lock is free.
func (s lockScript) run(t *testing.T, shell, text string, c *cancel) scriptResult {
	h := newHost(t, "prod", "").with(s.env...)
	h = h.with("LOCKRUN_CONFIG=" + h.file("config.toml"))
	testutil.WriteFile(t, h.file("config.toml"), fmt.Sprintf("backend_timeout = '1m'\n[backends.prod]\nurl = 'sqlite://%s'\n", h.file("prod.db")), 0o600)
	if s.isPipeline {
		text = "set -e\ntrap 'exit 130' INT\n" + text
	}
	testutil.WriteFile(t, h.file("script"), text, 0o644)
	h.touch("steps")
	for name := range strings.FieldsSeq(stepNames) {
		h.program(name, stepProgram)
	}

	args := append(strings.Fields(shell), "script")
	if s.takesToken {
		args = append(args, strings.TrimSpace(h.lockrun(0, "acquire", "--key", "order-1", "--ttl", "1h").stdout()))
	}

	sh := *h
	sh.binary = args[0]
	script := sh.startWith(startAdopted, slices.Concat(args[1:], s.args)...)
	steps := func(word string) int { return strings.Count(h.read(h.file("steps")), word) }

	if c != nil {
		h.await("the first step begins", func() bool { return steps("began") > 0 })

		pid := script.cmd.Process.Pid
		if c.group {
			pid = -pid
		}
		testutil.Check(t, syscall.Kill(pid, c.signal))

		if s.stopsSteps {
			h.await("the step gets a signal", func() bool { return steps("signalled") > 0 })
		}
		// A correct script may wait for its step instead of exiting, so there is no event to wait
		// for.
		eventually(200*time.Millisecond, script.exited)
	}

	h.touch("go")
	h.await("the script and its steps exit", func() bool { return script.exited() && len(processesIn(h.dir)) == 0 })
	if !s.keepsLock {
		h.await("the lock is free", func() bool { return !strings.Contains(h.stdoutOf("status", "--json"), `"state":"held"`) })
	}

	return scriptResult{
		code: script.code, began: steps("began"), finished: steps("finished"), unlocked: steps("unlocked"),
		successes: strings.Count(h.stdoutOf("history", "--json"), `"outcome":"succeeded"`), stderr: script.stderr(),
	}
}

// stdoutOf runs lockrun and returns its stdout, ignoring the exit code.
func (h *host) stdoutOf(args ...string) string {
	r := h.start(args...)
	<-r.done
	return r.stdout()
}

// processesIn returns the /proc/PID/cwd links that point to dir.
func processesIn(dir string) (found []string) {
	links, _ := filepath.Glob("/proc/[0-9]*/cwd")
	for _, link := range links {
		if cwd, _ := os.Readlink(link); cwd == dir {
			found = append(found, link)
		}
	}
	return found
}
