package testscripts

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// Three hosts start the same tick while their store is down. Exactly one must run it after the
// store recovers.
func TestStoreRestartLosesNoTick(t *testing.T) {
	t.Parallel()
	server := testserver.StartPostgres(t, testserver.PostgresConfig{})
	h := newHost(t, server.URL(), "")

	// A missing table or a wrong password must fail despite --wait, because waiting cannot fix
	// either.
	h.lockrun(69, "--key", "k", "--wait", "1h", "--", "true").wantsMessage("lockrun: cannot", "lockrun init")
	h.lockrun(0, "init")
	h.at(server.URLFor("nobody", "wrong")).lockrun(69, "--key", "k", "--wait", "1h", "--", "true").wantsMessage("lockrun: cannot", "password")

	server.Kill()

	daily := time.Now().UTC().Format("CRON_TZ=UTC 5 4 15 * * *")
	var fleet []*run
	for _, name := range []string{"a", "b", "c"} {
		fleet = append(fleet, h.start("--key", "k", "--holder", name, "--schedule", daily, "--standby", "1h", "-c", "echo >>ran"))
	}
	auto := h.with("CI=true").start("--key", "auto", "--ttl", "auto", "--wait", "1h", "--", "true")
	skipper := h.start("--key", "k", "--wait", "1h", "--on-unavailable", "skip", "--", "true")
	overtaken := h.start("--key", "often", "--schedule", "* * * * * *", "--wait", "1h", "--", "true")

	skipper.wants(75).wantsMessage("lockrun: warning: ", "--on-unavailable skip")
	overtaken.wants(69)
	h.await("the run with CI=true reports that it is waiting", func() bool { return strings.Contains(auto.stderr(), "connection refused") })

	server.Restart()

	auto.wants(0)
	codes := map[int]int{}
	for _, r := range fleet {
		h.await("the run exits", r.exited)
		r.silent()
		codes[r.code]++
	}

	if runs := strings.Count(h.read(h.file("ran")), "\n"); runs != 1 || codes[0] != 1 || codes[76] != 2 {
		t.Errorf("the job ran %d times, want 1; exit code counts: %v", runs, codes)
	}
}
