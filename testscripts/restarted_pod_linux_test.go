package testscripts

import (
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// A killed container restarts under the same holder name. It must not be ready while it waits for
// the lease of its previous instance.
func TestRestartedPodIsNotReady(t *testing.T) {
	t.Parallel()

	store := testserver.StartRedis(t, testserver.RedisConfig{}).URL()
	h := exampleHost(t).at(store).with("KUBERNETES_SERVICE_HOST=127.0.0.1", "LOCKRUN_HOLDER=pod-1")
	service := []string{"--key", "restarted-pod", "--ttl", "1h", "--wait", "forever", "--", "sh", "-c", "echo started; exec sleep 1000"}
	probe := []string{"status", "--mine", "restarted-pod"}

	first := h.start(service...)
	h.await("the service runs", func() bool { return first.stdout() == "started\n" })
	h.lockrun(0, probe...)

	// Stop all processes before killing any, so that the guard cannot release the lease.
	all := proctable.Trees(func(p proctable.Process) bool { return p.PID == first.cmd.Process.Pid })
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		for _, p := range all {
			_ = p.Signal(signal) // the job may have died with lockrun
		}
	}

	second := h.with("CI=true").start(service...)
	h.await("the new container waits", func() bool { return strings.Contains(second.stderr(), "waiting") })
	h.lockrun(1, probe...)

	h.lockrun(0, "unlock", "--force", "restarted-pod")
	h.await("the service runs again", func() bool { return second.stdout() == "started\n" })
	h.lockrun(0, probe...)
}
