package testscripts

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// repeater returns the PID of the host's process that repeats a release, or 0.
func (h *host) repeater() int {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if procFile(pid, "cmdline") == "job-release\x00" && hasHomeIn(pid, h.dir) {
			return pid
		}
	}
	return 0
}

// endDuringOutage runs a job with a long TTL that fails after the store has gone down.
func (h *host) endDuringOutage(redis *testserver.Redis, options ...string) {
	h.t.Helper()
	job := h.hold("job", 3, append(options, "--ttl", "45m", "--backend-timeout", "1s")...)

	redis.Kill()
	job.release().wants(3).wantsMessage("lockrun: warning: cannot release the lock")
}

func TestAnOutageAtTheEndDoesNotBlockTheKey(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
	h := newHost(t, redis.URL(), "")
	h.endDuringOutage(redis, "--with", "other", "--hook", "failed=echo >>hooks")
	redis.Restart()

	h.lockrun(0, "--key", "job", "--with", "other", "--wait", "20s", "--", "true")
	h.await("the repeater exits", func() bool { return h.repeater() == 0 })

	if record := h.lockrun(0, "history", "--json", "--outcome", "failed", "job").stdout(); !strings.Contains(record, `"exit_code":3`) {
		t.Errorf("the history lacks the job's result: %s", record)
	}
	if hooks := h.read(h.file("hooks")); hooks != "\n" {
		t.Errorf("the hook wrote %q, want one line", hooks)
	}
}

func TestTheRepeaterKeepsNothingOfItsCaller(t *testing.T) {
	t.Parallel()
	need(t, "bash")

	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	h := newHost(t, redis.URL(), "")

	// The command substitution ends only when every copy of its pipe is closed.
	h.bash(fmt.Sprintf(`out=$(lockrun --key job --ttl 45m --backend-timeout 1s -- redis-cli -u %s shutdown nosave 2>&1 7>&1 8>file)`, redis.URL())).wants(0)

	pid := h.repeater()
	if pid == 0 {
		t.Fatal("no process repeats the release")
	}
	if session, _ := unix.Getsid(pid); session != pid {
		t.Errorf("the repeater is in session %d", session)
	}

	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, link := range append(links, fmt.Sprintf("/proc/%d/cwd", pid)) {
		if target, _ := os.Readlink(link); strings.HasPrefix(target, h.dir) {
			t.Errorf("%s is %s", link, target)
		}
	}

	testutil.Check(t, syscall.Kill(pid, syscall.SIGTERM))
	h.await("the repeater exits", func() bool { return h.repeater() == 0 })
}

func TestTheRepeaterFindsFilesWithRelativePaths(t *testing.T) {
	t.Parallel()

	certs := testserver.NewCerts(t)
	redis := testserver.StartRedis(t, testserver.RedisConfig{Persist: true, TLS: certs})

	address, _, _ := strings.Cut(redis.URL(), "?")
	h := newHost(t, address+"?ca=my+ca.pem&cert=tls/cert.pem&key=tls/key.pem", "")
	testutil.Check(t, os.Mkdir(h.file("tls"), 0o700))
	for name, source := range map[string]string{"my ca.pem": certs.File, "tls/cert.pem": certs.File, "tls/key.pem": certs.KeyFile} {
		testutil.WriteFile(t, h.file(name), h.read(source), 0o600)
	}

	h.endDuringOutage(redis)
	redis.Restart()
	h.lockrun(0, "--key", "job", "--wait", "20s", "--", "true")
}

func TestTheRepeaterEndsWithTheLease(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	h := newHost(t, redis.URL(), "")
	job := h.hold("job", 0, "--ttl", "6s", "--heartbeat", "200ms", "--backend-timeout", "200ms")

	redis.Kill()
	job.release().wants(0)
	if h.repeater() == 0 {
		t.Fatal("no process repeats the release")
	}
	h.await("the repeater exits", func() bool { return h.repeater() == 0 })
}
