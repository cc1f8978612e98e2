package testscripts

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// server is what happens to a real one.
type server interface {
	Addr() string
	Restart()
	RestartEmpty()
	Freeze()
	Thaw()
	Kill()
}

// password is that of a server that has one. No output may contain it.
const password = "hunter2horse"

// store is a server behind a proxy, as lockrun is told of it.
type store struct {
	server
	proxy    *testserver.Proxy
	url      string
	env      []string
	volatile bool // a stand-in that loses its data in a restart
}

func behind(t *testing.T, url string, s server) *store {
	p := testserver.StartProxy(t, s.Addr())
	return &store{server: s, proxy: p, url: strings.Replace(url, "ADDR", p.Addr(), 1)}
}

func cloud(url string) func(t *testing.T) *store {
	return func(t *testing.T) *store {
		scheme, _, _ := strings.Cut(url, ":")
		s := behind(t, url, testserver.StartCloud(t, scheme))
		s.env = []string{"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=" + password, "AZURE_STORAGE_KEY=" + testserver.AzureKey}
		s.volatile = true
		return s
	}
}

var stores = map[string]func(t *testing.T) *store{
	"azblob":   cloud("azblob://devstoreaccount1/locks?endpoint=http://ADDR/devstoreaccount1"),
	"dynamodb": cloud("dynamodb://locks?endpoint=http://ADDR"),
	"gs":       cloud("gs://locks?endpoint=http://ADDR"),
	"s3":       cloud("s3://locks?endpoint=http://ADDR"),
	"etcd":     func(t *testing.T) *store { return behind(t, "etcd://ADDR", testserver.StartEtcd(t)) },
	"nats":     func(t *testing.T) *store { return behind(t, "nats://ADDR/locks", testserver.StartNATS(t)) },
	"firestore": func(t *testing.T) *store {
		s := behind(t, "firestore://project/locks?endpoint=http://ADDR", testserver.StartFirestore(t))
		s.volatile = true
		return s
	},
	"kafka": func(t *testing.T) *store {
		k := testserver.StartKafka(t, testserver.KafkaConfig{Proxied: true})
		return &store{server: k, proxy: k.Proxy, url: k.URL("locks")}
	},
	"kubernetes": func(t *testing.T) *store {
		k := testserver.StartKubernetes(t)
		s := behind(t, "kubernetes://default", k)
		s.env = []string{"KUBECONFIG=" + k.Config("https://"+s.proxy.Addr(), testserver.AdminUser)}
		return s
	},
	"mysql": func(t *testing.T) *store {
		return behind(t, "mysql://root@ADDR/lockrun", testserver.StartMariaDB(t, testserver.MariaDBConfig{}))
	},
	"postgres": func(t *testing.T) *store {
		return behind(t, "postgres://postgres@ADDR/lockrun", testserver.StartPostgres(t, testserver.PostgresConfig{}))
	},
	"redis": func(t *testing.T) *store {
		return behind(t, "redis://:"+password+"@ADDR", testserver.StartRedis(t, testserver.RedisConfig{Password: password, Persist: true}))
	},
	"zookeeper": func(t *testing.T) *store {
		return behind(t, "zookeeper://ADDR/locks", testserver.StartZooKeeper(t, testserver.ZooKeeperConfig{}))
	},
}

// TestServers finds what only a whole process shows: a host's wrong clock, a signal at a bad moment, and what a client library
// prints, waits for, or keeps from ending.
func TestServers(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "lockrun")
	check(t, sandbox.Build(repo, program, sandbox.WrongClock))
	t.Run("sqlite", func(t *testing.T) { newHost(t, "sqlite://"+t.TempDir()+"/db", "").checkTick("tick") })
	for name, start := range stores {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			h := newHost(t, s.url, password).with(s.env...).with("LOCKRUN_BACKEND_TIMEOUT=30s") // new servers are slow
			h.binary = program
			h.lockrun(0, "init")
			h.sub("wrong clocks", (*host).checkWrongClocks)
			h.sub("failover", (*host).checkFailover)
			h.checkSlowNetwork(s.proxy)
			if !s.volatile {
				c := h.hold("restart", 0, "--ttl", "5m", "--heartbeat", "100ms")
				s.Restart()
				c.awaitBeat()
				c.release().wants(0).silent()
			}
			h.checkFrozen(s)
			h.checkLostData(s)
			s.Kill()
			h.refused("gone")
		})
	}
}

// checkWrongClocks checks that a host which is ahead sees the lease of one that is behind, and that both name ticks alike.
func (h *host) checkWrongClocks() {
	need(h.t, "cgo")

	ahead, behind := h.with("WRONG_CLOCK=13h"), h.with("WRONG_CLOCK=-13h")
	c := behind.hold("clocks", 0)
	ahead.lockrun(0, "status", "clocks")
	ahead.lockrun(75, "--key", "clocks", "--", "echo", "started").silent()
	c.release().wants(0).silent()
	ahead.checkTick("ahead")
	behind.checkTick("behind")
}

// checkTick reruns a daily job by hand, three minutes before its next tick. The run must be named after yesterday's.
func (h *host) checkTick(key string) {
	next := time.Now().UTC().Add(4 * time.Minute).Truncate(time.Minute)
	schedule := fmt.Sprintf("CRON_TZ=UTC %d %d * * *", next.Minute(), next.Hour())
	id := h.lockrun(0, "--key", key, "--schedule", schedule, "--", "printenv", "LOCKRUN_RUN_ID").stdout()
	if want := next.AddDate(0, 0, -1).Format(time.RFC3339); id != want+"\n" {
		h.t.Errorf("%s: the run is named %q, want %s", key, id, want)
	}
}

// checkSlowNetwork sends TERM when the store has granted the lease, but lockrun still waits for the answer.
func (h *host) checkSlowNetwork(p *testserver.Proxy) {
	defer p.Heal()
	p.Delay(25 * time.Millisecond)
	before := p.Requests()
	c := h.hold("measured", 0)
	last := p.Requests() - before // the request that takes the lease
	c.release().wants(0)
	before = p.Requests()
	r := h.start("--key", "slow", "--", "sleep", "100")
	h.await("lockrun asks for the lease", func() bool { return p.Requests()-before >= last || time.Since(r.started) > slack })
	r.signal(syscall.SIGTERM)
	sent := time.Now()
	if r.wants(143).stderr() != "" && time.Since(sent) > time.Second/2 { // a busy machine may run out of time, but must say so
		r.says("lockrun: warning: cannot release the lock")
		return
	}
	h.lockrun(1, "status", "slow")
}

// checkLostData checks that the earlier holder is stopped long before its lease ends, and that the next token is higher.
func (h *host) checkLostData(s server) {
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

// checkFrozen has a server that takes connections and never answers. It changes no exit code and holds nobody up, and a job that does
// not listen to TERM is dead before its lease could have run out.
func (h *host) checkFrozen(s server) {
	const ttl = 8 * time.Second
	ending := h.hold("ending", 6, "--backend-timeout", "5s")
	hurried := h.hold("hurried", 7, "--backend-timeout", "5m")
	dying := h.hold("dying", 0, "stubborn", "--ttl", ttl.String(), "--heartbeat", "1s", "--grace", "500ms")
	s.Freeze()
	frozen := time.Now() // no later renewal can have been answered
	ending.release().wants(6).says("lockrun: warning: cannot release the lock").within(6*time.Second, frozen)
	h.refused("frozen")
	h.interrupted()
	hurried.release().awaitReaped()
	asked := time.Now()
	h.await("TERM ends the release", func() bool { // one that comes before the release has begun is still meant for the job
		_ = hurried.cmd.Process.Signal(syscall.SIGTERM)
		return hurried.over()
	})
	hurried.wants(7).says("lockrun: warning: cannot release the lock").within(time.Second, asked)
	// The release is tried too, and may have a line of its own.
	if said := dying.wants(79).stderr(); !strings.HasPrefix(said, `lockrun: "dying": the command was stopped, because the lease was lost: `) {
		h.t.Errorf("it said %s", said)
	}
	if lived := dying.last().Sub(frozen); alive(dying.pid) || lived >= ttl || lived < ttl/4 {
		h.t.Errorf("the job lived %v into a lease of %v", lived, ttl)
	}
}

// refused wants that nothing is started, for the reason that nobody knows, within the backend timeout and a second.
func (h *host) refused(key string) {
	h.t.Helper()
	r := h.lockrun(69, "--key", key, "--backend-timeout", "1s", "--", "echo", "started").says("lockrun: ")
	r.within(2*time.Second, r.started)
}

// interrupted checks that TERM ends an unanswered acquire at once. Nothing was written, so there is nothing to give back.
func (h *host) interrupted() {
	h.t.Helper()
	r := h.start("--key", "interrupted", "--backend-timeout", "5m", "--", "echo", "started").asking()
	asked := time.Now()
	r.signal(syscall.SIGTERM)
	r.wants(143).silent().within(0, asked)
}
