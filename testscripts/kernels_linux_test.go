package testscripts

import (
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testserver/seccomp"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// onKernel runs lockrun under a seccomp filter that rejects a system call. It requires exit code 0,
// and returns the combined output.
func onKernel(h *host, refusal seccomp.Refusal, args ...string) string {
	h.t.Helper()
	cmd, out := h.command(h.binary, args...), h.stream()
	cmd.Stdout, cmd.Stderr = out, out
	testutil.Check(h.t, seccomp.Do([]seccomp.Refusal{refusal}, cmd.Start))

	err := cmd.Wait()
	output := h.read(out.Name())
	if err != nil {
		h.t.Fatalf("%v: %v: %s", args, err, output)
	}
	return output
}

func TestHooksWaitForTheirGroupWithoutASubreaper(t *testing.T) {
	t.Parallel()
	h := newHost(t, "sqlite://"+t.TempDir()+"/locks.db", "")

	// The orphan redirects its output, because lockrun would otherwise wait for the pipe to close.
	const hook = "succeeded=(sleep 0.5; touch finished) >/dev/null 2>&1 &"
	output := onKernel(h, seccomp.Subreaper, "--key", "k", "--hook", hook, "--hook-timeout", "2m", "--", "true")

	if _, err := os.Stat(h.file("finished")); err != nil || output != "" {
		t.Errorf("lockrun did not wait quietly for the hook's orphan: %v: %s", err, output)
	}
}

func TestDoctorReportsGuardStartFailure(t *testing.T) {
	t.Parallel()
	h := newHost(t, "sqlite://"+t.TempDir()+"/locks.db", "")

	if output := h.lockrun(0, "doctor").stdout(); strings.Contains(output, "cannot start the guard") {
		t.Errorf("with a working guard, doctor printed: %s", output)
	}

	output := onKernel(h, seccomp.Refusal{Call: unix.SYS_SOCKETPAIR, Errno: unix.EPERM}, "doctor")
	if !strings.Contains(output, "cannot start the guard") || !strings.Contains(output, "allow socketpair(2)") {
		t.Errorf("with socketpair blocked, doctor printed: %s", output)
	}
}
