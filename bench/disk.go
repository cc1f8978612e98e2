package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

// measureDisk measures the disk growth of the stores that keep old versions of each document.
func measureDisk(b *bench) {
	b.header("disk space", "a run", "a heartbeat")

	b.row("etcd", func(t tb) string {
		s := testserver.StartEtcd(t)
		return b.diskCells(t, etcdURL(s), func() int64 { return etcdSize(t, s) })
	})
	b.row("Kafka", func(t tb) string {
		s := testserver.StartKafka(t, testserver.KafkaConfig{})
		return b.diskCells(t, s.URL("bench"), func() int64 { return s.LogSize("bench") })
	})
}

func (b *bench) diskCells(t tb, url string, size func() int64) string {
	steps := b.runs * 3 / 2
	growthPer := func(step func()) string {
		before := size()
		for range steps {
			step()
		}
		return fmt.Sprintf("%.1f KB", float64(size()-before)/float64(steps)/1000)
	}

	output(t, b.lockrun, "init", "--backend", url)
	perRun := growthPer(func() {
		output(t, b.lockrun, "--backend", url, "--key", key, "--run-id", backends.NewOwner()[:20], "--", "/bin/true")
	})

	ctx, store := context.Background(), lease.New(openStore(t, url), backends.Options{})
	defer store.Close()
	held, err := store.Acquire(ctx, request(key))
	must(t, err)

	return cells(perRun, growthPer(func() { must(t, held.Renew(ctx, commandTimeout)) }))
}

// etcdSize returns the size that counts toward etcd's quota.
func etcdSize(t tb, s *testserver.Etcd) int64 {
	time.Sleep(time.Second) // etcd writes to its file in batches
	text := output(t, "etcdctl", "--endpoints", s.Addr(), "endpoint", "status", "--write-out", "json")

	var members [1]struct{ Status struct{ DBSize int64 } }
	must(t, json.Unmarshal([]byte(text), &members))

	return members[0].Status.DBSize
}
