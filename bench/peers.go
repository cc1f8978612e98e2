package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/testserver"
)

// ttl is the same for every tool. It is that of consul lock, which has no option for it.
const ttl = 15 * time.Second

// tool is a lock that is ready for use.
type tool struct {
	wrap    wrapper // waits for the lock, then runs a job
	server  server  // nil if it has none
	library wrapper // for a JVM library: the command line of jvm/Peer.java, up to the mode
}

type peer struct {
	name  string
	start func(tb) tool
}

// peers lists each tool next to lockrun on the same kind of server.
func (b *bench) peers() []peer {
	return []peer{
		b.ours("SQLite"), {"`flock`", func(t tb) tool { return tool{wrap: flock(t)} }},
		b.ours("etcd"), {"`etcdctl lock`", etcdctl}, {"`consul lock`", consul},
		b.ours("Redis"), {"Redisson", redisson},
		b.ours("PostgreSQL"), {"ShedLock", shedlock},
	}
}

func (b *bench) ours(store string) peer {
	return peer{"lockrun, " + store, func(t tb) tool {
		url, s := startStore(t, store)
		return tool{wrap: b.waitingOn(t, url), server: s}
	}}
}

func (b *bench) waitingOn(t tb, url string) wrapper {
	return lockrunOn(t, b.lockrun, url, "--ttl", ttl.String(), "--wait", "forever")
}

func need(t tb, programs ...string) {
	for _, p := range programs {
		if _, err := exec.LookPath(p); err != nil {
			t.Skipf("%v", err)
		}
	}
}

func etcdctl(t tb) tool {
	s := testserver.StartEtcd(t)
	return tool{wrap: etcdctlOn(t, s), server: s}
}

func etcdctlOn(t tb, s *testserver.Etcd) wrapper {
	need(t, "etcdctl")
	return wrapper{"etcdctl", "--endpoints", s.Addr(), "lock", "--ttl", fmt.Sprint(ttl.Seconds()), key, "--"}
}

func consul(t tb) tool {
	need(t, "consul")
	s := testserver.StartConsul(t)
	return tool{wrap: wrapper{"consul", "lock", "-http-addr", s.Addr(), "-shell=false", "-child-exit-code", key}, server: s}
}

func redisson(t tb) tool {
	url, s := startStore(t, "Redis")
	return library(t, "redisson", url, s)
}

func shedlock(t tb) tool {
	s := testserver.StartPostgres(t, testserver.PostgresConfig{})
	s.Exec("CREATE TABLE shedlock (name VARCHAR(64) PRIMARY KEY, lock_until TIMESTAMP, locked_at TIMESTAMP, locked_by VARCHAR(255))")
	return library(t, "shedlock", "jdbc:postgresql://"+s.Addr()+"/"+testserver.Database+"?user=postgres", s)
}

const jvmDir = "bench/out"

// buildJVM fetches the libraries and compiles their driver.
var buildJVM = sync.OnceValue(func() error {
	return testserver.Run(func(t tb) {
		dir, err := filepath.Abs(jvmDir)
		must(t, err)
		must(t, os.RemoveAll(dir)) // it may have jars of other versions
		output(t, "mvn", "-q", "-B", "-f", "bench/jvm/pom.xml", "dependency:copy-dependencies", "-DincludeScope=runtime", "-DoutputDirectory="+dir)
		output(t, "javac", "-cp", dir+"/*", "-d", dir, "bench/jvm/Peer.java")
	})
})

func library(t tb, name, url string, s server) tool {
	need(t, "java", "javac", "mvn")
	must(t, buildJVM())
	// These options make a JVM start sooner and stay smaller.
	java := wrapper{"java", "-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jvmDir + ":" + jvmDir + "/*", "Peer",
		name, url, fmt.Sprint(ttl.Milliseconds())}
	return tool{wrap: java.around("hold"), server: s, library: java}
}

// comparePeers measures the speed of each tool. Those on etcd have a table of their own.
func comparePeers(b *bench) {
	b.header("tool", "run", "handover", fmt.Sprint(b.queue, " waiters, from their start"))

	for _, p := range b.peers() {
		if strings.Contains(p.name, "etcd") {
			continue
		}

		b.row(p.name, func(t tb) string {
			tool := p.start(t)
			if tool.library != nil {
				return b.librarySpeed(t, tool.library)
			}
			return b.commandSpeed(t, tool.wrap)
		})
	}
}

func (b *bench) commandSpeed(t tb, wrap wrapper) string {
	run := inTurns(b.runs/5, wholeRun(t, wrap))[0]
	handover := inTurns(b.handovers, relay(t, wrap))[0]
	queue := timed(t, wrap.around("/bin/true"), b.queue, 0)()
	return cells(show(run), show(handover), show(queue))
}

// librarySpeed lets a warm JVM time itself, because that is where libraries are used. The time with a new JVM is in parentheses.
func (b *bench) librarySpeed(t tb, java wrapper) string {
	cold := inTurns(b.rounds, timed(t, java.around("once"), 1, 0))[0]
	times := []string{"", "cannot wait", "-"}
	printed := output(t, java.around("time", fmt.Sprint(10*b.runs), fmt.Sprint(b.handovers), fmt.Sprint(b.queue))...)
	for i, word := range strings.Fields(printed) {
		d, err := time.ParseDuration(word + "ns")
		if err != nil {
			t.Fatalf("the JVM printed %q, want numbers", printed)
		}
		times[i] = show(d)
	}
	times[0] += " (" + show(cold) + ")"
	return cells(times...)
}
