package testscripts

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// password is the password of every server that requires one. No output may contain it.
const password = "hunter2horse"

// store is a server behind a proxy, with the URL and environment that lockrun needs to use it.
type store struct {
	testserver.Server
	proxy    *testserver.Proxy
	url      string
	env      []string
	volatile bool // an emulator that loses its data on restart
}

func behindProxy(t *testing.T, url string, s testserver.Server) *store {
	p := testserver.StartProxy(t, s.Addr())
	return &store{Server: s, proxy: p, url: strings.Replace(url, "ADDR", p.Addr(), 1)}
}

// defaultStore returns a function that starts a store with the default configuration behind a
// proxy.
func defaultStore(kind, name string) func(t *testing.T) *store {
	return func(t *testing.T) *store {
		direct := testserver.StartStore(t, kind, name)
		s := behindProxy(t, strings.Replace(direct.URL, direct.Server.Addr(), "ADDR", 1), direct.Server)
		s.env = direct.Env
		return s
	}
}

func cloud(kind string) func(t *testing.T) *store {
	return func(t *testing.T) *store {
		s := defaultStore(kind, "locks")(t)
		s.env = append(s.env, "AWS_SECRET_ACCESS_KEY="+password) // overrides the default secret
		s.volatile = true
		return s
	}
}

var stores = map[string]func(t *testing.T) *store{
	"azblob":    cloud("azblob"),
	"dynamodb":  cloud("dynamodb"),
	"firestore": cloud("firestore"),
	"gs":        cloud("gs"),
	"s3":        cloud("s3"),
	"etcd":      defaultStore("etcd", ""),
	"mysql":     defaultStore("mariadb", ""),
	"nats":      defaultStore("nats", "locks"),
	"postgres":  defaultStore("postgres", ""),
	"zookeeper": defaultStore("zookeeper", "locks"),
	"kafka": func(t *testing.T) *store {
		k := testserver.StartKafka(t, testserver.KafkaConfig{Proxied: true})
		return &store{Server: k, proxy: k.Proxy, url: k.URL("locks")}
	},
	"kubernetes": func(t *testing.T) *store {
		k := testserver.StartKubernetes(t)
		s := behindProxy(t, "kubernetes://default", k)
		s.env = []string{"KUBECONFIG=" + k.Config("https://"+s.proxy.Addr(), testserver.AdminUser)}
		return s
	},
	"redis": func(t *testing.T) *store {
		return behindProxy(t, "redis://:"+password+"@ADDR", testserver.StartRedis(t, testserver.RedisConfig{Password: password, Persist: true}))
	},
}

// TestServers tests each store for problems that appear only in a real process: clock skew, a badly
// timed signal, and a client library that prints, blocks or prevents the process from exiting.
func TestServers(t *testing.T) {
	t.Parallel()
	program := wrongClockBinary(t)
	t.Run("sqlite", func(t *testing.T) {
		h := newHost(t, "sqlite://"+t.TempDir()+"/db", "")
		h.binary = program
		h.checkTick("tick")
		h.sub("run id", (*host).checkRunIDReports)
		h.checkNoFutureDates(yearAhead, yearAhead) // the host's clock is the store's
	})
	for name, start := range stores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			h := newHost(t, s.url, password).with(s.env...).with("LOCKRUN_BACKEND_TIMEOUT=30s") // newly started servers are slow
			h.binary = program
			h.lockrun(0, "init")
			h.sub("wrong clocks", (*host).checkWrongClocks)
			h.sub("failover", (*host).checkFailover)
			h.sub("run id", (*host).checkRunIDReports)
			h.checkSlowNetwork(s.proxy)
			if !s.volatile {
				c := h.hold("restart", 0, "--ttl", "5m", "--heartbeat", "100ms")
				s.Restart()
				c.awaitRenewal()
				c.release().wants(0).silent()
			}
			h.checkFrozen(s)
			h.checkLostData(s)
			s.Kill()
			h.checkUnavailable("gone")
		})
	}
}

// checkWrongClocks checks that a host whose clock is ahead respects the lease of a host whose clock
// is behind, and that both resolve ticks correctly.
func (h *host) checkWrongClocks() {
	need(h.t, "cgo")

	ahead, behind := h.with("WRONG_CLOCK=13h"), h.with("WRONG_CLOCK=-13h")
	c := behind.hold("clocks", 0)
	ahead.lockrun(0, "status", "clocks")
	ahead.lockrun(75, "--key", "clocks", "--", "echo", "started").silent()
	c.release().wants(0).silent()
	ahead.checkTick("ahead")
	behind.checkTick("behind")
	h.checkNoFutureDates(yearAhead, yearBehind)
}

// checkTick runs a daily job three to four minutes before its next tick, and checks that the run id
// is yesterday's tick.
func (h *host) checkTick(key string) {
	next := time.Now().UTC().Add(4 * time.Minute).Truncate(time.Minute)
	schedule := fmt.Sprintf("CRON_TZ=UTC %d %d * * *", next.Minute(), next.Hour())
	id := h.lockrun(0, "--key", key, "--schedule", schedule, "--", "printenv", "LOCKRUN_RUN_ID").stdout()
	if want := next.AddDate(0, 0, -1).Format(time.RFC3339); id != want+"\n" {
		h.t.Errorf("%s: the run id is %q, want %s", key, id, want)
	}
}

// checkSlowNetwork sends SIGTERM after the store has granted the lease but before lockrun has
// received the response. lockrun must release the lease.
func (h *host) checkSlowNetwork(p *testserver.Proxy) {
	defer p.Heal()
	p.Delay(25 * time.Millisecond)
	before := p.Requests()
	c := h.hold("measured", 0)
	last := p.Requests() - before // number of the request that acquires the lease
	c.release().wants(0)
	before = p.Requests()
	r := h.start("--key", "slow", "--", "sleep", "100")
	h.await("lockrun requests the lease", func() bool { return p.Requests()-before >= last || time.Since(r.started) > slack })
	r.signal(syscall.SIGTERM)
	sent := time.Now()
	// On a busy machine the release may time out, but lockrun must then print a warning.
	if r.wants(143).stderr() != "" && time.Since(sent) > time.Second/2 {
		r.wantsMessage("lockrun: warning: cannot release the lock")
		return
	}
	h.lockrun(1, "status", "slow")
}

// checkLostData restarts the server without its data. The holder must be stopped long before its
// lease would expire, and the next fencing token must be higher.
func (h *host) checkLostData(s testserver.Server) {
	s.Thaw()
	c := h.hold("forgotten", 0, "--ttl", "1h", "--heartbeat", "200ms")
	earlier, _ := h.status("forgotten")["token"].(float64)
	s.RestartEmpty()
	h.lockrun(0, "init")
	out := h.lockrun(0, "--key", "forgotten", "--", "printenv", "LOCKRUN_TOKEN").stdout()
	if later, _ := strconv.ParseFloat(strings.TrimSpace(out), 64); earlier == 0 || later <= earlier {
		h.t.Errorf("token %.0f came after %.0f", later, earlier)
	}
	c.wants(79)
}

// checkFrozen freezes the server, so that it accepts connections but never responds. That must not
// change a job's exit code or make lockrun hang, and a job that ignores SIGTERM must be dead before
// its lease can expire.
func (h *host) checkFrozen(s testserver.Server) {
	const ttl = 8 * time.Second
	ending := h.hold("ending", 6, "--backend-timeout", "5s")
	hurried := h.hold("hurried", 7, "--backend-timeout", "5m")
	dying := h.hold("dying", 0, "stubborn", "--ttl", ttl.String(), "--heartbeat", "1s", "--grace", "500ms")
	s.Freeze()
	frozen := time.Now() // no later renewal can have succeeded
	ending.release().wants(6).wantsMessage("lockrun: warning: cannot release the lock").within(6*time.Second, frozen)
	h.checkUnavailable("frozen")
	h.checkInterruptedAcquire()
	hurried.release().awaitReaped()
	signalled := time.Now()
	// Repeat the signal, because a SIGTERM that arrives before the release has begun is treated as
	// a signal for the job.
	h.await("SIGTERM interrupts the release", func() bool {
		_ = hurried.cmd.Process.Signal(syscall.SIGTERM)
		return hurried.exited()
	})
	hurried.wants(7).wantsMessage("lockrun: warning: cannot release the lock").within(time.Second, signalled)
	// Check only the prefix, because the failed release may print another line.
	if output := dying.wants(79).stderr(); !strings.HasPrefix(output, `lockrun: "dying": the command was stopped, because the lease was lost: `) {
		h.t.Errorf("stderr does not report the lost lease: %s", output)
	}
	if lived := dying.lastAlive().Sub(frozen); alive(dying.pid) || lived >= ttl || lived < ttl/4 {
		h.t.Errorf("the job survived for %v after the store froze, with a TTL of %v", lived, ttl)
	}
}

// checkUnavailable checks that lockrun exits 69 without starting the job, within the backend
// timeout plus one second.
func (h *host) checkUnavailable(key string) {
	h.t.Helper()
	r := h.lockrun(69, "--key", key, "--backend-timeout", "1s", "--", "echo", "started").wantsMessage("lockrun: ")
	r.within(2*time.Second, r.started)
}

// checkInterruptedAcquire checks that SIGTERM immediately cancels an acquisition that is waiting
// for a response. Nothing was written, so there is no lease to release.
func (h *host) checkInterruptedAcquire() {
	h.t.Helper()
	r := h.start("--key", "interrupted", "--backend-timeout", "5m", "--", "echo", "started").awaitConnection()
	signalled := time.Now()
	r.signal(syscall.SIGTERM)
	r.wants(143).silent().within(0, signalled)
}
