package main

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

const (
	liveOutput = "--live-output"

	// fillBuffer prints more than the default 16 KB. The text is random, so that a store cannot
	// compress it well.
	fillBuffer = "head -c 20000 /dev/urandom | base64"

	minutesPerDay = 24 * 60
)

// measureLiveOutput prints what --live-output costs in time and memory.
func measureLiveOutput(b *bench) {
	const far = 20 * time.Millisecond
	b.header("with `--live-output`", "lockrun", "baseline", "ratio", "goal")

	for _, store := range []string{"Redis", "PostgreSQL", "etcd"} {
		b.row("a handover on "+store+" "+networkLabel(far)+", against no option", func(t tb) string {
			handover := func(options ...string) sampler {
				options = append(options, "--ttl", ttl.String(), "--wait", "forever")
				return handoverSampler(t, lockrunOn(t, b.lockrun, storeWithLatency(t, store, far), options...), far)
			}
			return compareCells(b.pairs, handover(liveOutput), handover(), 1.05)
		})
	}

	for _, to := range destinations {
		b.row("1 GB into "+to.name+", against `--keep-output`", func(t tb) string {
			live, kept := newPrinter(t, b.lockrun, to.line, gigabyte, liveOutput), newPrinter(t, b.lockrun, to.line, gigabyte)
			return compareCells(b.pairs, live.print, kept.print, 1.1)
		})
	}

	b.peakMemoryRow(liveOutput)
}

// measureLiveTrips counts the round trips of a successful run that prints, with and without
// --live-output.
func measureLiveTrips(b *bench) {
	b.header("round trips with `--keep-output`", "with `--live-output`", "without", "release "+releases.Latest().Version,
		"ratio of the last two", "goal")

	row := func(name, store, job string, runs int) {
		b.row(name+" on "+store, func(t tb) string {
			trips := func(program string, options ...string) float64 {
				direct := storeURL(t, store)
				proxy := startLatencyProxy(t, hostOf(t, direct), 0)
				wrap := lockrunOn(t, program, strings.Replace(direct, hostOf(t, direct), proxy.addr, 1), options...)

				return float64(proxy.medianTrips(runs, timed(t, wrap.around("/bin/sh", "-c", job), 1, 0)))
			}

			const keep = "--keep-output=16KB"
			with, without, previous := trips(b.lockrun, liveOutput), trips(b.lockrun, keep), trips(programOf(t, releases.Latest()), keep)
			return cells(fmt.Sprint(with), fmt.Sprint(without), fmt.Sprint(previous), atMost(without, previous, 1))
		})
	}

	for _, store := range []string{"Redis", "PostgreSQL", "etcd"} {
		row("a short run", store, "echo done", 9)
	}
	row("a first run of 12 s", "Redis", "echo started; sleep 12", 1) // long enough for one periodic snapshot
}

// measureLiveSpace prints the size of one key's snapshots. The last case is the worst for a job
// with one slot.
func measureLiveSpace(b *bench) {
	const limit = 150_000
	b.header("current snapshots of a key on Redis", "documents", "size", "goal")

	row := func(name string, successes, crashes int) {
		b.row(name, func(t tb) string {
			url := storeURL(t, "Redis")
			wrap := lockrunOn(t, b.lockrun, url, liveOutput, "--wait", "forever")

			for range successes {
				output(t, wrap.around("/bin/sh", "-c", fillBuffer)...)
			}
			for range crashes {
				run := startUntilSnapshot(t, url, wrap)
				must(t, syscall.Kill(run.group, syscall.SIGKILL))
				run.reap()
			}
			startUntilSnapshot(t, url, wrap)

			documents, size, _ := storedSnapshots(t, url)
			return cells(fmt.Sprint(documents), fmt.Sprintf("%d KB", size/1000), goal("at most 150 KB", size <= limit))
		})
	}

	many := b.runs * 7
	row("running, after 10 successes", 10, 0)
	row(fmt.Sprintf("running, after %d successes", many), many, 0)
	row("running, after 10 successes and 5 crashes", 10, 5)
}

// startUntilSnapshot starts a long job, and returns once it has stored a snapshot and had time to
// delete obsolete ones.
func startUntilSnapshot(t tb, url string, wrap wrapper) *command {
	_, _, before := storedSnapshots(t, url)
	run := newCommand(t, wrap.around("/bin/sh", "-c", fillBuffer+"; exec sleep 60"))
	run.start(1)

	for began, newest := time.Now(), before; newest == before; time.Sleep(time.Second) {
		if time.Since(began) > commandTimeout {
			run.fail("stored no snapshot")
		}
		_, _, newest = storedSnapshots(t, url)
	}
	return run
}

// storedSnapshots reads the raw documents, so that it also counts expired snapshots that were not
// deleted.
func storedSnapshots(t tb, url string) (documents, size int, newestToken int64) {
	ctx, store := context.Background(), openStore(t, url)
	defer store.Close()

	names, err := store.List(ctx, "")
	must(t, err)
	items, _, err := store.Load(ctx, names...)
	must(t, err)

	for _, item := range items {
		if s := snapshot.Decode(item.Data); s != nil && !s.CapturedAt.IsZero() {
			documents++
			size += len(item.Name) + len(item.Data)
			newestToken = max(newestToken, s.Token)
		}
	}
	return documents, size, newestToken
}

// measureLiveDisk prints the daily growth of the stores that keep old versions, extrapolated to one
// run a minute.
func measureLiveDisk(b *bench) {
	b.header("daily growth, one run a minute", "without the option", "printing one line", "printing 16 KB or more")

	b.row("etcd", func(t tb) string {
		s := testserver.StartEtcd(t)
		return b.dailyGrowthCells(t, etcdURL(s), func() int64 { return etcdSize(t, s) })
	})
	b.row("Kafka", func(t tb) string {
		s := testserver.StartKafka(t, testserver.KafkaConfig{})
		return b.dailyGrowthCells(t, s.URL("bench"), func() int64 { return s.LogSize("bench") })
	})
}

func (b *bench) dailyGrowthCells(t tb, url string, size func() int64) string {
	output(t, b.lockrun, "init", "--backend", url)
	runs := b.runs * 3 / 2

	perDay := func(key, option, job string) string {
		before := size()
		for range runs {
			output(t, b.lockrun, "--backend", url, "--key", key, "--run-id", backends.NewOwner()[:20], option, "-c", job)
		}
		return fmt.Sprintf("%.0f MB", float64(size()-before)/float64(runs)*minutesPerDay/1e6)
	}

	return cells(perDay("plain", "--keep-output=16KB", fillBuffer), perDay("terse", liveOutput, "echo done"), perDay("noisy", liveOutput, fillBuffer))
}
