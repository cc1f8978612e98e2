package testscripts

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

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

// A container waits for the repeater, which must therefore not outlast the outage.
func TestTheRepeaterGivesUpOnAnUnusableFallback(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
	h := newHost(t, redis.URL(), "")
	testutil.WriteFile(t, h.file("fallback.db"), strings.Repeat("not a database", 100), 0o600)

	job := h.hold("job", 3, "--ttl", "45m", "--backend-timeout", "1s", "--on-unavailable", "fallback", "--fallback", "sqlite://"+h.file("fallback.db"))
	redis.Kill()
	job.release().wants(3)
	redis.Restart()
	h.wantsRecordedFailure()
	h.await("the repeater exits", func() bool { return h.repeater() == 0 })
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

// wantsRecordedFailure waits until the history has the result of a job that exited with 3.
func (h *host) wantsRecordedFailure() {
	h.t.Helper()
	h.await("the history has the job's result", func() bool {
		return strings.Contains(h.lockrun(0, "history", "--json", "job").stdout(), `"exit_code":3`)
	})
}

func TestTheRepeaterOutwaitsTheBackendTimeout(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	proxy := testserver.StartProxy(t, redis.Addr())
	h := newHost(t, "redis://"+proxy.Addr(), "")
	job := h.hold("job", 3, "--ttl", "45m", "--backend-timeout", "1s")

	proxy.Delay(600 * time.Millisecond) // in each direction
	proxy.DropExisting()
	job.release().wants(3).wantsMessage("lockrun: warning: cannot release the lock")
	h.at(redis.URL()).wantsRecordedFailure()
}

func TestAShortLeaseSurvivesALostRepetition(t *testing.T) {
	t.Parallel()

	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	proxy := testserver.StartProxy(t, redis.Addr())
	h := newHost(t, "redis://"+proxy.Addr(), "")
	job := h.hold("job", 3, "--ttl", "18s", "--heartbeat", "1s", "--backend-timeout", "1s")

	proxy.Refuse()
	job.release().wants(3)

	repeater := h.repeater()
	if repeater == 0 {
		t.Fatal("no process repeats the release")
	}
	testutil.Check(t, syscall.Kill(repeater, syscall.SIGSTOP))
	proxy.Heal()
	lost := proxy.LoseRequest("", testserver.KeepOpen)
	testutil.Check(t, syscall.Kill(repeater, syscall.SIGCONT))

	h.await("the proxy swallows a request", lost)
	h.at(redis.URL()).wantsRecordedFailure()
}

func TestAContainerWaitsForTheRepeater(t *testing.T) {
	t.Parallel()
	need(t, "unshare", "setsid")
	if exec.Command("unshare", "--pid", "--fork", "--mount-proc", "true").Run() != nil {
		testserver.Missing(t, "this test needs permission to create a PID namespace")
	}

	const waiting = `repeating the release of "job"`
	const stay = `echo $?; until test -e end; do sleep 0.05; done; exit 3`

	const script = `sh -c '"$@"; exit' sh "$@"; `

	// asBusyBox gives PID 1 the name and first argument of "busybox APPLET".
	asBusyBox := func(applet, init string) string {
		return fmt.Sprintf(`echo 'printf busybox >/proc/1/comm; %s' >%s; exec sh %[2]s "$@"`, init, applet)
	}

	for name, c := range map[string]struct {
		init         string // PID 1, whose arguments are lockrun's command line
		waits, stays bool
	}{
		"as PID 1":                         {init: `exec "$@"`, waits: true},
		"as a child of PID 1":              {init: `"$@"; exit`, waits: true},
		"until SIGTERM":                    {init: `"$@" & until test -e stop; do sleep 0.05; done; kill $!; wait $!; ` + stay, waits: true, stays: true},
		"not with a timeout":               {init: `LOCKRUN_BACKEND_TIMEOUT=1s "$@"; ` + stay, stays: true},
		"in the group of PID 1":            {init: script + "exit", waits: true},
		"in the group of a child of PID 1": {init: "setsid " + script + "exit", waits: true},
		"not as a child of crond":          {init: `printf crond >/proc/1/comm; "$@"; ` + stay, stays: true},
		"not as a child of busybox crond":  {init: asBusyBox("crond", `"$@"; `+stay), stays: true},
		"as a child of another applet":     {init: asBusyBox("ash", `"$@"; exit`), waits: true},
		"not in a job of cron":             {init: `(setsid ` + script + `exit); ` + stay, stays: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			redis := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
			h := newHost(t, redis.URL(), "")
			inside := h.with("CI=true")
			inside.binary = "unshare"
			job := &holding{key: "job", run: inside.start("--pid", "--kill-child", "--mount-proc", "setsid", "sh", "-c", c.init, "sh",
				"lockrun", "--key", "job", "--ttl", "45m", "--", "sh", "-c", holdScript, "job", "job", "3")}
			job.awaitJob()

			redis.Kill()
			job.release()
			if c.waits {
				h.await("lockrun waits for the repeater", func() bool { return strings.Contains(job.stderr(), waiting) })
			}
			if c.stays {
				h.touch("stop")
				h.await("lockrun exits with the job's code", func() bool { return job.stdout() == "3\n" })
			}

			redis.Restart()
			h.wantsRecordedFailure()
			h.touch("end")
			if output := job.wants(3).stderr(); strings.Contains(output, waiting) != c.waits {
				t.Errorf("lockrun printed: %s", output)
			}
		})
	}
}
