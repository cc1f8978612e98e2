package testscripts

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// victim is a lockrun process that the test will kill. Its lease has a TTL of an hour.
type victim struct {
	h   *host
	key string
}

// startVictim starts a victim and waits until its job is running.
func (h *host) startVictim(key, script string, options ...string) victim {
	h.t.Helper()
	if runtime.GOOS != "linux" {
		h.t.Skip("the guard can verify that a job is dead only on Linux")
	}

	args := append([]string{"--key", key, "--ttl", "1h"}, options...)
	h.startWith(startAdopted, append(args, "--", "sh", "-c", "echo $PPID >$0.part; mv $0.part $0.pid; "+script, key)...)

	h.await("the job of "+key+" runs", func() bool { _, err := os.Stat(h.file(key + ".pid")); return err == nil })
	return victim{h, key}
}

func (v victim) pid() int {
	pid, _ := strconv.Atoi(strings.TrimSpace(v.h.read(v.h.file(v.key + ".pid"))))
	return pid
}

func (v victim) kill() { testutil.Check(v.h.t, syscall.Kill(v.pid(), syscall.SIGKILL)) }

// wantCrash waits until the run is recorded as crashed. Only the guard can record that in time,
// because the lease would take an hour to expire.
func (h *host) wantCrash(key string) {
	h.t.Helper()
	h.await("the run of "+key+" has crashed", func() bool {
		return strings.Contains(h.lockrun(0, "history", "--json", key).stdout(), `"outcome":"crashed"`)
	})
}

// checkFailover kills the holder's lockrun, and checks that a waiting run takes over.
func (h *host) checkFailover() {
	v := h.startVictim("failover", "exec sleep 600")
	next := h.start("--key", "failover", "--wait", "10m", "--", "true")
	h.await("the next run waits", func() bool { return h.status("failover")["waiters"] == 1.0 })

	v.kill()
	next.wants(0)
	h.wantCrash("failover")
}

func TestGuardReleasesLease(t *testing.T) {
	t.Parallel()
	redis := testserver.StartRedis(t, testserver.RedisConfig{Password: password})
	try := func(name string, test func(h *host)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newHost(t, redis.URL(), password))
		})
	}

	try("after the binary, config and password have changed", func(h *host) {
		config := fmt.Sprintf("[backends.prod]\nurl = 'redis://%s'\npassword_file = '%s'\n", redis.Addr(), h.file("password"))
		testutil.WriteFile(h.t, h.file("config.toml"), config, 0o600)
		testutil.WriteFile(h.t, h.file("password"), password, 0o600)
		testutil.Check(h.t, exec.Command("cp", h.binary, h.file("copy")).Run())

		old := h.at("")
		old.binary = h.file("copy")
		v := old.startVictim("files", "exec sleep 600", "--config", "config.toml", "-b", "prod")

		testutil.Check(h.t, os.Remove(h.file("config.toml")))
		testutil.Check(h.t, os.Remove(h.file("copy")))
		testutil.WriteFile(h.t, h.file("password"), "the next one", 0o600)
		v.kill()
		h.wantCrash("files")
	})

	try("between tries, and keeps the minimum hold", func(h *host) {
		v := h.startVictim("retry", "echo $$ >try; exit 1", "--retries", "1", "--retry-delay", "1h", "--hold-at-least", "1h")
		h.await("the first try has exited", func() bool {
			text, _ := os.ReadFile(h.file("try"))
			pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
			return err == nil && syscall.Kill(pid, 0) == syscall.ESRCH
		})

		v.kill()
		h.wantCrash("retry")
		h.lockrun(75, "--key", "retry", "--", "true")
	})

	try("in each store that is up", func(h *host) {
		proxy := testserver.StartProxy(h.t, redis.Addr())
		through := strings.Replace(redis.URL(), redis.Addr(), proxy.Addr(), 1)
		fallback := redis.URL() + "/2"
		v := h.startVictim("stores", "exec sleep 600", "-b", redis.URL(), "-b", through+"/1", "--on-unavailable", "fallback", "--fallback", fallback)

		proxy.BlackHole()
		v.kill()
		h.wantCrash("stores")
		h.at(fallback).wantCrash("stores")
		h.at(redis.URL()+"/1").lockrun(75, "--key", "stores", "--", "true")
	})

	try("for a nested lockrun", func(h *host) {
		v := h.startVictim("outer", `exec lockrun -b `+redis.URL()+` --key inner --ttl 1h -c 'touch inner; exec sleep 600'`)
		h.await("the inner job runs", func() bool { _, err := os.Stat(h.file("inner")); return err == nil })

		v.kill()
		h.wantCrash("outer")
		h.wantCrash("inner")
	})
}
