package testscripts

import (
	"os"
	"strconv"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// A job that survives SIGKILL must keep the SQLite store's lock after lockrun has exited. A frozen
// cgroup (v1) simulates a process that is blocked on a dead file server.
//
// The test is not parallel, because the guard would mistake a daemon started by another test for
// one of this job's processes.
func TestSurvivorKeepsTheLock(t *testing.T) {
	cgroup, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "lockrun-test-")
	if err != nil {
		t.Skipf("no freezer: %v", err)
	}
	t.Cleanup(func() { os.Remove(cgroup) })

	h := newHost(t, "sqlite://"+t.TempDir()+"/store.db", "")
	run := h.start("--key", "k", "--ttl", "1h", "--grace", "100ms", "--descendants", "kill", "--",
		"sh", "-c", "sleep 1000 & echo $! >k.pid; until test -e k.go; do sleep 0.02; done")
	job := &holding{run: run, key: "k"}
	job.awaitJob()

	state := cgroup + "/freezer.state"
	testutil.WriteFile(t, cgroup+"/cgroup.procs", strconv.Itoa(job.pid), 0o644)
	testutil.WriteFile(t, state, "FROZEN", 0o644)
	defer testutil.WriteFile(t, state, "THAWED", 0o644)
	h.await("the process is frozen", func() bool { return h.read(state) == "FROZEN\n" })

	job.release().wants(79)
	h.lockrun(75, "--key", "k", "--", "true")

	testutil.WriteFile(t, state, "THAWED", 0o644)
	h.lockrun(0, "--key", "k", "--wait", "50s", "--", "true")
}
