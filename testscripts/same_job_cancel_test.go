package testscripts

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// innermost stands in for a program such as Terraform. It logs each SIGTERM, cleans up after the
// first one until the file "proceed" exists, and aborts after a second one.
const innermost = `exec perl -e '
	sub note { open my $log, ">>", "$ENV{HOME}/log"; print $log "@_\n" }
	$SIG{TERM} = sub { note "SIGTERM"; exit 2 if $terms++ };
	note "started";
	select undef, undef, undef, 0.01 until $terms;
	select undef, undef, undef, 0.01 until -e "$ENV{HOME}/proceed";
	note "cleaned up";
	exit 1'`

const cleanedUp = "started\nSIGTERM\ncleaned up\n"

// jobShapes are the usual ways in which a job starts its innermost program. They exclude parents
// that relay signals, such as make and sudo, which cause a second SIGTERM, as the manual documents.
var jobShapes = map[string][]string{
	"the program itself":                  {"innermost"},
	"exec":                                {"sh", "-c", "exec innermost"},
	"a script":                            {"sh", "-c", "innermost; echo done"},
	"a bash script":                       {"bash", "-ec", "innermost; echo done"},
	"nested scripts":                      {"sh", "-c", "bash -c 'innermost; echo inner'; echo outer"},
	"a subshell":                          {"bash", "-c", "(cd / && innermost; echo done); echo done"},
	"a pipeline":                          {"bash", "-c", "innermost | tee output"},
	"a background process":                {"sh", "-c", "innermost & wait"},
	"a script with a trap":                {"sh", "-c", "trap 'exit 143' TERM; innermost"},
	"a script that exits without waiting": {"sh", "-c", "trap 'exit 143' TERM; innermost & wait"},
	"xargs":                               {"sh", "-c", "echo one | xargs innermost"},
	"another language":                    {"perl", "-e", "system 'innermost'; print 'done'"},
	"flock":                               {"flock", "file", "innermost"},
}

// compareCancellations sends one SIGTERM to a job's process group without lockrun, and to lockrun.
// The innermost program must receive one signal and finish its cleanup in both cases.
func compareCancellations(t *testing.T) {
	need(t, "flock")

	for name, job := range jobShapes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			plain := exampleHost(t).startCancellable(job...)
			plain.cancel()
			plain.finishCleanup()

			wrapped := exampleHost(t).startCancellable(slices.Concat([]string{"lockrun", "--key", "job", "--ttl", "10m", "--grace", "2m", "--"}, job)...)
			wrapped.cancel()
			wrapped.wantHeld("job")
			wrapped.finishCleanup()
			wrapped.wants(plain.code)
		})
	}
}

// TestCancelledDeployment cancels the documented command lines while a script runs a program.
func TestCancelledDeployment(t *testing.T) {
	t.Parallel()
	need(t, "bash", "perl")

	for _, file := range []string{"README.md", "docs/ci.md", "examples/ci/gitlab-ci.yml"} {
		t.Run(file, func(t *testing.T) {
			t.Parallel()
			found := regexp.MustCompile(`lockrun --key (order-reconcile|deploy-production) .*(-- \./\S+|-c '.*')`).FindStringSubmatch(readRepo(t, file))
			if found == nil {
				t.Fatal("the command line is missing")
			}
			line, key := found[0], found[1]

			h := exampleHost(t)
			h.program("newest.sh", "true")
			for _, script := range []string{"job", "job.sh", "deploy"} {
				h.program(script, "innermost; echo deployed")
			}

			deployment := h.startCancellable("bash", "-c", line)
			deployment.cancel()
			deployment.wantHeld(key)
			deployment.finishCleanup()
			deployment.wants(143)

			h.lockrun(0, "--key", key, "--", "true") // does not wait for the TTL
		})
	}
}

// cancellable is a running job whose innermost program is the script innermost.
type cancellable struct{ *run }

func (h *host) startCancellable(argv ...string) cancellable {
	h.t.Helper()
	h.program("innermost", innermost)

	caller := *h
	caller.binary = "env"

	c := cancellable{caller.start(argv...)}
	c.h = h
	h.await("the program starts", func() bool { return c.log() != "" })
	return c
}

func (c cancellable) log() string {
	text, _ := os.ReadFile(c.h.file("log")) // missing until the program has started
	return string(text)
}

// cancel sends SIGTERM to the process group, as a CI runner does.
func (c cancellable) cancel() {
	c.h.t.Helper()
	testutil.Check(c.h.t, syscall.Kill(-c.cmd.Process.Pid, syscall.SIGTERM))
	c.h.await("the program receives SIGTERM", func() bool { return strings.Contains(c.log(), "SIGTERM") })
}

func (c cancellable) wantHeld(key string) {
	c.h.t.Helper()
	c.h.lockrun(75, "--key", key, "--", "true")
}

func (c cancellable) finishCleanup() {
	c.h.t.Helper()
	c.h.touch("proceed")
	c.h.await("the program exits", func() bool { return c.exited() && strings.Count(c.log(), "\n") >= 3 })

	if log := c.log(); log != cleanedUp {
		c.h.t.Errorf("%s: the program logged %q, want %q", c.name, log, cleanedUp)
	}
}
