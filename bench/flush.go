package main

import (
	"math"
	"strconv"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// measureFlush compares runs on two topics of one Kafka cluster, of which only one syncs each
// record to disk.
func measureFlush(b *bench) {
	b.header("a run on Kafka", "without syncing", "`flush.messages=1`", "ratio")

	b.row("one broker", func(t tb) string { return b.compareFlush(t, 1) })
	b.row("three brokers on one disk", func(t tb) string { return b.compareFlush(t, 3) })
}

func (b *bench) compareFlush(t tb, brokers int) string {
	c := testserver.StartKafkaCluster(t, brokers, testserver.KafkaConfig{})
	unsynced, synced := wholeRun(t, lockrunOn(t, b.lockrun, c.URL("unsynced"))), wholeRun(t, lockrunOn(t, b.lockrun, c.URL("synced")))
	c.SetTopic("unsynced", "flush.messages", strconv.FormatInt(math.MaxInt64, 10)) // Kafka's default

	interleave(b.pairs, unsynced, synced) // warm up the JVM
	took := interleave(b.runs, unsynced, synced)

	return cells(show(took[0]), show(took[1]), ratio(took[1], took[0]))
}
