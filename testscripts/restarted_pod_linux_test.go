package testscripts

import (
	"crypto/rand"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/proctable"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// A killed container restarts under the same holder name. It must not be ready while it waits for
// the lease of its previous instance.
func TestRestartedPodIsNotReady(t *testing.T) {
	t.Parallel()

	key := rand.Text() // status --mine considers every process on this machine that has the key
	store := testserver.StartRedis(t, testserver.RedisConfig{}).URL()
	h := exampleHost(t).at(store).with("KUBERNETES_SERVICE_HOST=127.0.0.1", "LOCKRUN_HOLDER=pod-1")
	service := []string{"--key", key, "--ttl", "1h", "--grace", "1s", "--wait", "forever", "--", "sh", "-c", "echo started; exec sleep 1000"}
	probe := []string{"status", "--mine", key}

	first := h.start(service...)
	h.await("the service runs", func() bool { return first.stdout() == "started\n" })
	h.lockrun(0, probe...)

	// Stop all processes before killing any, so that none can release the lease. Kill lockrun last,
	// because its exit orphans the stopped guard, which the kernel then continues.
	all := proctable.Trees(func(p proctable.Process) bool { return p.PID == first.cmd.Process.Pid })
	for _, p := range all {
		testutil.Check(t, p.Signal(syscall.SIGSTOP))
		h.await("the process has stopped", func() bool { return halted(p.PID) })
	}
	for _, p := range slices.Backward(all) {
		testutil.Check(t, p.Signal(syscall.SIGKILL))
	}
	h.await("lockrun has exited", func() bool { return !alive(first.cmd.Process.Pid) })

	second := h.with("CI=true").start(service...)
	h.await("the new container waits", func() bool { return strings.Contains(second.stderr(), "waiting") })
	h.lockrun(1, probe...)

	h.lockrun(0, "unlock", "--force", key)
	h.await("the service runs again", func() bool { return second.stdout() == "started\n" })
	h.lockrun(0, probe...)
}
