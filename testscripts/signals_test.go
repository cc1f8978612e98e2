//go:build linux

package testscripts

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// A signal that would kill the job without lockrun must also kill it under lockrun, without
// printing a stack trace.
func TestSignalsThatEndAJob(t *testing.T) {
	const haltContainer = syscall.Signal(37)

	for _, sig := range []syscall.Signal{unix.SIGABRT, unix.SIGALRM, unix.SIGXCPU, unix.SIGPWR, unix.SIGSEGV, haltContainer} {
		t.Run(fmt.Sprint(int(sig)), func(t *testing.T) {
			t.Parallel()
			h := newHost(t, "sqlite://"+t.TempDir()+"/db", "")

			holder := h.hold("k", 0, "--run-id", "1", "--retries", "1")
			waiter := h.start("--key", "k", "--wait", "1h", "--", "true")
			h.await("the second run waits", func() bool { return h.status("k")["waiters"] == 1.0 })

			waiter.signal(sig)
			waiter.wants(128 + int(sig)).silent()

			holder.signal(sig)
			holder.wants(128 + int(sig)).silent()

			// A job that was killed by a signal to lockrun counts as interrupted, so a standby
			// takes over.
			h.lockrun(0, "--key", "k", "--run-id", "1", "--standby", "1m", "--", "true").wantsMessage("lockrun: warning: ", "was interrupted by ")
		})
	}
}

func TestSignalsToOtherCommands(t *testing.T) {
	t.Parallel()
	h := newHost(t, "sqlite://"+t.TempDir()+"/db", "")
	h.lockrun(0, "--key", "k", "--", "true")

	for _, line := range []string{"serve -v --listen 127.0.0.1:0", "history --follow"} {
		for _, sig := range []syscall.Signal{unix.SIGQUIT, unix.SIGABRT} {
			r := h.start(strings.Fields(line)...)
			h.await(line+" has begun", func() bool { return r.stdout()+r.stderr() != "" })

			r.signal(sig)
			if output := r.wants(128 + int(sig)).stderr(); strings.Contains(output, "goroutine") {
				t.Errorf("%s, %v: %s", line, sig, output)
			}
		}
	}
}
