package main

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/dynamo"
	"github.com/lockrun/lockrun/backends/etcd"
	"github.com/lockrun/lockrun/backends/firestore"
	"github.com/lockrun/lockrun/backends/kafka"
	"github.com/lockrun/lockrun/backends/kubernetes"
	"github.com/lockrun/lockrun/backends/nats"
	"github.com/lockrun/lockrun/backends/objects"
	"github.com/lockrun/lockrun/backends/quorum"
	"github.com/lockrun/lockrun/backends/redis"
	"github.com/lockrun/lockrun/backends/sqldb"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/backends/zookeeper"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

type store struct {
	name  string
	open  backends.OpenFunc
	build func(t testserver.TB, tr *trial) *cluster
}

// stores lists the stores that can be tested. Each build function starts the servers, or skips the
// trial if they are not installed.
var stores = []store{
	{"sqlite", sqlite.Open, sqliteCluster},
	{"redis", redis.Open, func(t testserver.TB, tr *trial) *cluster {
		r := testserver.StartRedis(t, testserver.RedisConfig{Persist: true})
		return addProxies(&cluster{url: r.URL()}, t, false, r)
	}},
	{"redis-quorum", quorum.Of(redis.Open), func(t testserver.TB, tr *trial) *cluster {
		q := testserver.StartQuorum(t, 3, testserver.RedisConfig{Persist: true})
		return addProxies(&cluster{url: q.URL()}, t, false, q.Servers...)
	}},
	{"redis-sentinel", redis.Open, sentinelCluster},
	{"redis-cluster", redis.Open, redisCluster},
	{"mariadb", sqldb.Open, defaultServer("mariadb", false)},
	{"postgres", sqldb.Open, defaultServer("postgres", false)},
	{"kafka", kafka.Open, kafkaCluster},
	{"zookeeper", zookeeper.Open, func(t testserver.TB, tr *trial) *cluster {
		e := testserver.StartEnsemble(t, voters, testserver.ZooKeeperConfig{})
		// A server that crashes while it follows a new leader can lose committed writes
		// (ZOOKEEPER-4646).
		cl := addProxies(&cluster{url: e.URL("/torture")}, t, true, e.Servers...)
		cl.faults = append(cl.faults, fault{name: "one node deleted", losesData: true, oneKey: true, do: func(inj *injection) {
			_ = e.Servers[0].DeleteAll("/torture/k/" + inj.key) // fails if the key is written concurrently
		}})
		return cl
	}},
	{"etcd", etcd.Open, func(t testserver.TB, tr *trial) *cluster {
		tr.wholeSeconds()
		servers := testserver.StartEtcds(t, voters, nil)
		return addProxies(&cluster{url: "etcd://" + addrs(servers) + "/torture"}, t, false, servers...)
	}},
	{"firestore", firestore.Open, defaultServer("firestore", true)},
	{"s3", objects.Open, cloudEmulator("s3")},
	{"gs", objects.Open, cloudEmulator("gs")},
	{"azblob", objects.Open, cloudEmulator("azblob")},
	{"dynamodb", dynamo.Open, cloudEmulator("dynamodb")},
	{"kubernetes", kubernetes.Open, kubernetesCluster},
	{"nats", nats.Open, func(t testserver.TB, tr *trial) *cluster {
		tr.ttls = []time.Duration{5 * time.Second, 12 * time.Second} // an election takes up to 9 s
		servers := testserver.StartNATSCluster(t, voters)
		return addProxies(&cluster{url: "nats://" + addrs(servers) + "/torture"}, t, false, servers...)
	}},
}

// voters is the number of servers in a store that uses majority voting.
const voters = 3

// wholeSeconds selects longer TTLs, for a store whose clock has a resolution of one second.
func (tr *trial) wholeSeconds() { tr.ttls = []time.Duration{5 * time.Second, 8 * time.Second} }

func addrs[S testserver.Server](servers []S) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Addr())
	}
	return strings.Join(all, ",")
}

// defaultServer returns a build function that starts one server with the default configuration.
// losesData indicates that killing the server can lose acknowledged writes.
func defaultServer(kind string, losesData bool) func(t testserver.TB, tr *trial) *cluster {
	return func(t testserver.TB, _ *trial) *cluster {
		s := testserver.StartStore(t, kind, "torture")
		s.Setenv()
		return addProxies(&cluster{url: s.URL}, t, losesData, s.Server)
	}
}

// cloudEmulator returns a build function that starts the emulator of a cloud store.
func cloudEmulator(kind string) func(t testserver.TB, tr *trial) *cluster {
	return func(t testserver.TB, tr *trial) *cluster {
		tr.wholeSeconds()
		return defaultServer(kind, true)(t, tr)
	}
}

func kafkaCluster(t testserver.TB, tr *trial) *cluster {
	// Clients connect to the addresses that the brokers advertise, so the brokers must advertise
	// their proxies.
	c := testserver.StartKafkaCluster(t, voters, testserver.KafkaConfig{Proxied: true})
	cl := &cluster{url: c.URL("torture")}
	for _, b := range c.Nodes {
		cl.addFaults(b.Proxy, b, false, len(c.Nodes))
	}
	return cl
}

func kubernetesCluster(t testserver.TB, tr *trial) *cluster {
	tr.wholeSeconds()
	k := testserver.StartKubernetes(t)
	p := testserver.StartProxy(t, k.Addr())
	os.Setenv("KUBERNETES_SERVICE_HOST", "")
	os.Setenv("KUBECONFIG", k.Config("https://"+p.Addr(), testserver.AdminUser))
	cl := &cluster{url: "kubernetes://default"}
	cl.addFaults(p, k, false, 1)
	return cl
}

// masterFaults returns the faults of replicated Redis. A failover loses the writes that the master
// has acknowledged but not yet replicated.
func masterFaults(master func(key string) *testserver.Redis, failover func(key string), replaced func(key string, old *testserver.Redis)) []fault {
	return []fault{
		{name: "failover", losesData: true, do: func(inj *injection) { failover(inj.key) }},
		{name: "master killed", losesData: true, do: func(inj *injection) {
			old := master(inj.key)
			old.Kill()
			replaced(inj.key, old)
			old.Restart()
		}},
		{name: "master frozen briefly", do: func(inj *injection) {
			m := master(inj.key)
			m.Freeze()
			time.Sleep(inj.length / 10)
			m.Thaw()
		}},
	}
}

func sentinelCluster(t testserver.TB, tr *trial) *cluster {
	s := testserver.StartSentinels(t, testserver.SentinelConfig{Redis: testserver.RedisConfig{Persist: true}})
	return &cluster{url: s.URL(), heals: []func(){func() { s.Settled() }}, faults: masterFaults(func(string) *testserver.Redis { return s.Settled() },
		func(string) { s.Settled(); s.Failover() }, func(_ string, old *testserver.Redis) { s.Replaced(old) })}
}

func redisCluster(t testserver.TB, tr *trial) *cluster {
	c := testserver.StartCluster(t, testserver.RedisConfig{Persist: true})
	return &cluster{url: c.URL(), heals: []func(){c.AwaitGood}, faults: masterFaults(c.MasterOf,
		func(key string) { c.Failover(key) }, func(key string, old *testserver.Redis) { c.NewMasterOf(key, old) })}
}

func sqliteCluster(t testserver.TB, tr *trial) *cluster {
	tr.skew = 0 // all users of a SQLite file share one clock
	db := filepath.Join(tr.dir, "lockrun.db")
	lock := func() func() { return lockStore(db) }

	return &cluster{url: "sqlite://" + db, cuts: []func() func(){lock}, faults: []fault{
		{name: "store files deleted", losesData: true, do: func(*injection) {
			for _, suffix := range []string{"", "-wal", "-shm"} {
				_ = os.Remove(db + suffix)
			}
		}},
		{name: "store locked by another process", do: func(inj *injection) {
			defer lock()()
			inj.wait()
		}},
	}}
}

// walWriteLock is the offset of SQLite's write lock in the -shm file (WAL_WRITE_LOCK in wal.c).
const walWriteLock = 120

// lockStore blocks all writers, as a program with an open write transaction would.
func lockStore(db string) (unlock func()) {
	f, err := os.OpenFile(db+"-shm", os.O_RDWR, 0)
	if err != nil {
		return func() {} // the database has not been opened yet
	}

	_ = unix.FcntlFlock(f.Fd(), setLockAndWait, &unix.Flock_t{Type: unix.F_WRLCK, Start: walWriteLock, Len: 1})
	return func() { _ = f.Close() }
}
