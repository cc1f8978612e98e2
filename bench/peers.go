package main

import (
	"os/exec"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// ttl is the same for every tool. It is the default of etcdctl lock.
const ttl = 10 * time.Second

// tool is a locking program whose server, if any, is running.
type tool struct {
	wrap   wrapper           // waits for the lock, then runs a job
	server testserver.Server // nil if the tool has no server
}

type peer struct {
	name  string
	start func(tb) tool
}

// peers lists each tool next to lockrun on the same kind of server.
func (b *bench) peers() []peer {
	return []peer{
		b.ours("SQLite"), {"`flock`", func(t tb) tool { return tool{wrap: flock(t)} }},
		b.ours("etcd"), {"`etcdctl lock`", etcdctl},
		b.ours("Redis"), b.ours("PostgreSQL"),
	}
}

func (b *bench) ours(store string) peer {
	return peer{"lockrun, " + store, func(t tb) tool {
		url, s := startStore(t, store)
		return tool{wrap: waitingOn(t, b.lockrun, url), server: s}
	}}
}

func waitingOn(t tb, program, url string) wrapper {
	return lockrunOn(t, program, url, "--ttl", ttl.String(), "--wait", "forever")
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
	return tool{wrap: etcdctlOn(t, s.Addr()), server: s}
}

// peerRows compares memory use with both other tools, and the time of a run with flock.
func (b *bench) peerRows() {
	memoryCells := func(t tb, store string, other wrapper) string {
		ours, theirs := memoryOfHolder(t, b.ours(store).start(t).wrap), memoryOfHolder(t, other)
		return cells(megabytes(ours), megabytes(theirs), atMost(ours, theirs, noGoal))
	}
	b.row("memory on SQLite, against `flock`", func(t tb) string { return memoryCells(t, "SQLite", flock(t)) })
	b.row("memory on etcd, against `etcdctl lock`", func(t tb) string { return memoryCells(t, "etcd", etcdctl(t).wrap) })

	b.row("a run on SQLite, against `flock`", func(t tb) string {
		return compareCells(b.runs/3, wholeRun(t, b.ours("SQLite").start(t).wrap), wholeRun(t, flock(t)), noGoal)
	})
}
