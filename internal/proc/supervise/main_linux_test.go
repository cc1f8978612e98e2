package supervise

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/proc/guard"
	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestMain(m *testing.M) {
	if os.Args[0] == guard.Name {
		followCrashOrders()
		return
	}

	flag.Parse()
	if role := roles[flag.Arg(0)]; role != nil {
		role(flag.Args()[1:])
		return
	}
	if p := flag.Lookup("test.parallel"); p.Value.String() == p.DefValue {
		_ = p.Value.Set("8") // run more tests in parallel, because they mostly wait
	}
	os.Setenv("EXE", testutil.Must(os.Executable()))
	os.Setenv("GORACE", "atexit_sleep_ms=0") // the race detector would otherwise sleep for a second at each exit
	if portable && flag.Arg(0) != "delegated" {
		unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
		go reapOrphans()
	}
	m.Run()
}

// reapOrphans reaps orphaned zombies, which would otherwise keep their process groups alive in a
// container without an init process. It skips group leaders and members of this process's group,
// because the tests wait for those processes themselves.
func reapOrphans() {
	for range time.Tick(20 * time.Millisecond) {
		for _, pid := range proctable.Children(os.Getpid()) {
			if p, _ := proctable.Read(pid); p.Dead && p.Group != pid && p.Group != unix.Getpgrp() {
				wait4(pid, nil, unix.WNOHANG)
			}
		}
	}
}

// waitTimeout is the timeout for waits in these tests. It is long enough for a busy machine, but
// much shorter than the "sleep 600" run by processes that should be killed.
const waitTimeout = time.Minute

// lockrun is a shell command that runs this test binary as a minimal lockrun, configured by the
// file "plan".
const lockrun = `"$EXE" run plan`

// stage is a test fixture consisting of a temporary directory and a process that runs there. The
// test and the job communicate through files in that directory.
type stage struct {
	*exec.Cmd
	t *testing.T
}

// newStage prepares the shell command line to run in a temporary directory. When the test ends, all
// processes with that working directory are killed.
func newStage(t *testing.T, line string, p plan) *stage {
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	s := &stage{exec.CommandContext(ctx, "sh", "-c", line), t}
	s.Dir = testutil.Must(filepath.EvalSymlinks(t.TempDir()))
	s.write("plan", p.json())
	t.Cleanup(func() {
		cancel()
		s.Wait()
		s.eventually("no process is left", func() bool { return killAllIn(s.Dir) == 0 })
	})
	return s
}

func (s *stage) start() *stage {
	s.t.Helper()
	s.Stderr = os.Stderr
	if err := s.Start(); err != nil {
		s.t.Fatal(err)
	}
	return s
}

// begin starts lockrun.
func begin(t *testing.T, p plan) *stage { return beginVia(t, "exec", p) }

// beginVia starts lockrun from a shell, with words as a prefix to the command line.
func beginVia(t *testing.T, words string, p plan) *stage {
	return newStage(t, words+" "+lockrun, p).start()
}

// delegated reruns the current test in a subprocess, because Listen and Start change process-wide
// state. It returns true in the parent, which should then return, and false in the subprocess.
func delegated(t *testing.T, via string) bool {
	t.Helper()
	if flag.Arg(0) == "delegated" {
		return false
	}
	t.Parallel()
	out, err := newStage(t, via+` "$EXE" -test.v -test.run '^`+t.Name()+`$' delegated`, plan{}).CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v: %s", err, out)
	}
	return true
}

// report waits for lockrun's report.
func (s *stage) report() (rep report) {
	s.t.Helper()
	s.eventually("lockrun reports", func() bool { return json.Unmarshal([]byte(s.read("report")), &rep) == nil })
	return rep
}

// want checks the job's exit code and stop cause, and that none of its processes remain.
func (s *stage) want(code int, cause Cause) report {
	s.t.Helper()
	rep := s.report()
	if rep.Result != (Result{Code: code, Cause: cause, Ended: true, Gone: true, Signal: rep.Signal, Cancelled: rep.Cancelled, Unfinished: rep.Unfinished}) {
		s.t.Errorf("%+v, want code %d and cause %v", rep, code, cause)
	}
	if err := s.Wait(); err != nil {
		s.t.Errorf("lockrun failed: %v", err)
	}
	return rep
}

// eventually polls until cond holds.
func (s *stage) eventually(what string, cond func() bool) {
	s.t.Helper()
	for end := time.Now().Add(waitTimeout); !cond(); time.Sleep(3 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (s *stage) read(name string) string { return contents(filepath.Join(s.Dir, name)) }
func (s *stage) write(name, text string) {
	testutil.WriteFile(s.t, filepath.Join(s.Dir, name), text, 0o600)
}
func (s *stage) cue() { s.write("cue", "\n") }

func (s *stage) awaitFile(name, want string) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("%s holds %q", name, want), func() bool { return strings.Contains(s.read(name), want) })
}

// unlocked reports whether nobody holds a lock on the file "lock".
func (s *stage) unlocked() bool {
	f := testutil.Must(os.Open(filepath.Join(s.Dir, "lock")))
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil
}

// contents returns the text of a file, or "" if the file cannot be read.
func contents(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}

// lacking skips the test because a prerequisite is missing, or fails the test in CI. It duplicates
// testserver.Missing to avoid linking that package into this binary, which the tests also run as
// lockrun and as the guard.
func lacking(t *testing.T, what string) {
	t.Helper()
	if os.Getenv("CI") == "true" {
		t.Fatal("this test needs", what)
	}
	t.Skip("this test needs", what)
}

func needs(t *testing.T, program string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		lacking(t, program)
	}
}

func needsRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		lacking(t, "root")
	}
}

// needsLinux skips a test of Linux-only features when the portable (macOS and FreeBSD)
// implementation is being tested.
func needsLinux(t *testing.T) {
	t.Helper()
	if portable {
		t.Skip("the portable implementation tracks only the process group")
	}
}

// recordsInherited reports whether this build records the inherited process state before the Go
// runtime changes it.
var recordsInherited bool
