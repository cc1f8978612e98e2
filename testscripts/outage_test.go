package testscripts

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func TestOutageAtTheEndDoesNotRepeatARun(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
	h := newHost(t, redis.URL(), "").with("LOCKRUN_RUN_ID=tonight", "LOCKRUN_TTL=10m")
	job := h.hold("job", 0)
	token := strings.TrimSpace(h.lockrun(0, "acquire", "--ttl", "1m", "--key", "script").stdout())

	redis.Kill()
	script := h.start("release", "--status", "0", "--key", "script", "--token", token)
	job.release().awaitReaped()
	time.Sleep(backends.DefaultTimeout + time.Second) // the length of the outage
	redis.Restart()

	job.wants(0).silent()
	script.wants(0).silent()
	h.lockrun(76, "--key", "job", "--", "true")
	h.lockrun(76, "--key", "script", "--", "true")
}

// The store is down from just before the job exits until after its lease expires. One standby is
// already waiting, and another starts during the outage.
func TestALateReportKeepsAStandbyFromRepeatingASuccess(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
	h := newHost(t, redis.URL(), "").with("LOCKRUN_RUN_ID=tonight", "LOCKRUN_STANDBY=10m", "LOCKRUN_TTL=12s", "LOCKRUN_HEARTBEAT=200ms")
	job := h.hold("job", 0)
	standby := h.start("--key", "job", "--", "echo", "repeated")
	h.await("the standby waits", func() bool { return h.status("job")["waiters"] == 1.0 })

	redis.Kill()
	job.release().awaitReaped()
	latecomer := h.start("--key", "job", "--", "echo", "repeated")
	h.await("the lease has expired", func() bool { return job.stderr() != "" })
	redis.Restart()

	job.wants(0).wantsMessage("lockrun: warning: store unavailable: ", "keeps trying to record its result")
	standby.wants(76).silent()
	latecomer.wants(76).silent()

	if history := h.lockrun(0, "history", "--json", "job").stdout(); strings.Contains(history, "crashed") {
		t.Errorf("the history has a crash:\n%s", history)
	}
}

func TestASignalEndsALateReport(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	h := newHost(t, redis.URL(), "").with("CI=true", "LOCKRUN_BACKEND_TIMEOUT=2s")
	job := h.hold("job", 0, "--run-id", "tonight", "--standby", "1h", "--ttl", "1h")

	redis.Kill()
	job.release()
	h.await("lockrun reports that it is retrying", func() bool { return strings.Contains(job.stderr(), "keeps trying to record its result") })
	job.signal(syscall.SIGTERM)

	if output := job.wants(0).stderr(); !strings.Contains(output, `"tonight" may then be repeated`) {
		t.Errorf("stderr does not warn that the run may be repeated:\n%s", output)
	}
}

func TestFailedWaitForStorePrintsOneLine(t *testing.T) {
	t.Parallel()

	nowhere := fmt.Sprintf("redis://127.0.0.1:%d", testserver.FreePort(t))
	h := newHost(t, nowhere, "").with("LOCKRUN_BACKEND_TIMEOUT=200ms")

	h.lockrun(69, "--key", "k", "--schedule", "@yearly", "--wait", "1s", "--", "true").
		wantsMessage("lockrun: store unavailable: cannot take the lease", "the command was not started")
}
