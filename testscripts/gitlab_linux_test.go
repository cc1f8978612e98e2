package testscripts

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// gitlabRunners are the ways in which GitLab's runner starts a job's shell, which reads the job
// from its standard input. The packaged service uses su, which signals only its own child. su
// starts a new session for every user except root.
var gitlabRunners = []struct {
	name, command string
	sh            string // the program that is installed as sh
	needs         []string
}{
	{name: "su", command: "su -m -s /bin/bash nobody -c bash", sh: "dash", needs: []string{"root", "su"}},
	{name: "su with bash as sh", command: "su -m -s /bin/bash nobody -c bash", sh: "bash", needs: []string{"root", "su"}},
	{name: "su with BusyBox", command: "su -m -s /bin/sh nobody -c 'exec busybox sh'", sh: "busybox", needs: []string{"root", "su"}},
	{name: "the runner's own user", command: "bash", sh: "dash"},
}

// gitlabShell is a host whose shell runner executes the script of examples/ci/gitlab-ci.yml.
type gitlabShell struct {
	*host
	command, script string
}

func newGitLabShell(t *testing.T, store, command, sh string) gitlabShell {
	need(t, "bash", "perl", sh)

	h := newHost(t, "", "").with("CI=true", "CI_DEFAULT_BRANCH=main")
	h = h.at(store + "?prefix=" + url.QueryEscape(h.dir))

	// Let another user run lockrun in the host's directory.
	testutil.Check(t, os.Chmod(filepath.Dir(h.dir), 0o755))
	testutil.Check(t, os.Chmod(h.dir, 0o777))
	testutil.Check(t, os.Link(h.binary, h.file("lockrun")))

	testutil.Check(t, os.Symlink(filepath.Join(sandbox.Path(), sh), h.file("sh")))
	h.program("newest.sh", "true")
	h.program("deploy", "innermost; echo deployed")
	h.program("innermost", innermost)

	return gitlabShell{host: h, command: command, script: gitlabScript(t)}
}

// start runs script in a subshell, below a shell that defers SIGTERM, as the runner's
// shells/bash.go does. It sets PATH again, because su may replace it.
func (g gitlabShell) start(script string) cancellable {
	const job = `PATH=$JOB_PATH
trap exit HUP TERM
set -e
: | (eval "$JOB_SCRIPT")
exit 0
`
	testutil.WriteFile(g.t, g.file("job"), job, 0o644)

	c := cancellable{g.with("JOB_SCRIPT=" + script).bash("export JOB_PATH=$PATH; exec " + g.command + " <job")}
	c.h = g.host
	return c
}

func (g gitlabShell) awaitProcesses(count int) {
	g.t.Helper()
	g.await("the job's processes exit", func() bool { return len(processesIn(g.dir)) == count })
}

func TestGitLabRunners(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	store := testserver.StartRedis(t, testserver.RedisConfig{}).URL()

	for _, runner := range gitlabRunners {
		for name, test := range map[string]func(gitlabShell){
			"cancelled in the queue":  gitlabShell.testCancelledInQueue,
			"cancelled while running": gitlabShell.testCancelledWhileRunning,
			"normal end":              gitlabShell.testNormalEnd,
		} {
			t.Run(runner.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				need(t, runner.needs...)
				test(newGitLabShell(t, store, runner.command, runner.sh))
			})
		}
	}

	t.Run("container/normal end", func(t *testing.T) {
		t.Parallel()
		need(t, "root", "unshare")

		g := newGitLabShell(t, store, "unshare --pid --fork --mount-proc busybox sh", "busybox")
		g.program("deploy", "exit 3")
		g.start(withoutDelay(g.script)).wants(3)
	})
}

// The lock becomes free immediately after the cancellation, before su has killed the outer shell.
func (g gitlabShell) testCancelledInQueue() {
	g.program("deploy", "echo deployed >log")
	holder := g.hold("deploy-production", 0)

	job := g.start(g.script)
	g.await("the job waits", func() bool { return strings.Contains(job.stderr(), "waiting") })
	testutil.Check(g.t, syscall.Kill(-job.cmd.Process.Pid, syscall.SIGTERM))
	holder.release()

	g.awaitProcesses(0)
	if job.log() != "" {
		g.t.Error("the cancelled job deployed")
	}
	g.lockrun(0, "--key", "deploy-production", "--", "true")
}

func (g gitlabShell) testCancelledWhileRunning() {
	job := g.start(withoutDelay(g.script))
	g.await("the program starts", func() bool { return job.log() != "" })

	job.cancel()
	job.wantHeld("deploy-production")
	job.finishCleanup()

	g.awaitProcesses(0)
	g.lockrun(0, "--key", "deploy-production", "--", "true")
}

// The script's other lines can use wait, and can leave a process running.
func (g gitlabShell) testNormalEnd() {
	g.program("deploy", "exit 3")
	g.start(withoutDelay(g.script)).wants(3)

	g.program("deploy", "true")
	g.start(withoutDelay(g.script) + "\nwait\nmkfifo stop; (read -r line <>stop; echo survived >log) &").wants(0)
	g.awaitProcesses(1)

	g.bash("echo >stop").wants(0)
	g.awaitProcesses(0)
	g.wantLog("survived\n")
}
