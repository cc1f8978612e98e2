package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
)

// regressionLimit is the highest acceptable cost ratio between the current build and the previous
// release.
const regressionLimit = 1.05

// comparePrevious measures the current build and the latest release alternately. Unlike a
// comparison with saved figures, the ratio does not depend on the machine's speed.
func comparePrevious(b *bench) {
	b.header("case", "ratio to release "+releases.Latest().Version, "goal")

	for _, store := range []string{"SQLite", "Redis", "PostgreSQL", "etcd"} {
		b.againstPrevious("a run on "+store, b.runs, func(t tb, program string) sampler {
			return wholeRun(t, lockrunOn(t, program, storeURL(t, store)))
		})
	}

	// This row has no limit, because it mostly depends on how long the disk takes to sync.
	b.row("a run with `--attempts` on SQLite", func(t tb) string {
		return ratioCells(b.runs, limitedRun(t, installed(t, b.lockrun)), limitedRun(t, programOf(t, releases.Latest())), noGoal)
	})

	b.againstPrevious("a skip on Redis", b.runs, func(t tb, program string) sampler {
		wrap := lockrunOn(t, program, storeURL(t, "Redis"))
		hold(t, wrap)

		return timed(t, wrap.around("/bin/true"), 1, skipped)
	})

	// This delay is long enough to reveal one extra round trip.
	const far = 20 * time.Millisecond

	for _, store := range []string{"Redis", "PostgreSQL", "etcd"} {
		b.againstPrevious("a run on "+store+" "+networkLabel(far), b.pairs, func(t tb, program string) sampler {
			return wholeRun(t, lockrunOn(t, program, storeWithLatency(t, store, far)))
		})
		b.againstPrevious("a handover on "+store+" "+networkLabel(far), b.pairs, func(t tb, program string) sampler {
			return handoverSampler(t, waitingOn(t, program, storeWithLatency(t, store, far)), far)
		})
	}

	b.row("memory while a job runs", func(t tb) string {
		memory := func(program string) float64 { return memoryOfHolder(t, lockrunOn(t, program, storeURL(t, "Redis"))) }
		ours, theirs := memory(installed(t, b.lockrun)), memory(programOf(t, releases.Latest()))

		return atMost(ours, theirs, regressionLimit)
	})
}

// againstPrevious prints a row that compares the current build with the latest release. prepare
// must give each program its own store.
func (b *bench) againstPrevious(name string, samples int, prepare func(t tb, program string) sampler) {
	b.row(name, func(t tb) string {
		return ratioCells(samples, prepare(t, installed(t, b.lockrun)), prepare(t, programOf(t, releases.Latest())), regressionLimit)
	})
}

// ratioCells is like compareCells, but omits the times, which the table goals reports.
func ratioCells(n int, ours, theirs sampler, limit float64) string {
	m := interleave(n, ours, theirs)
	return atMost(m[0], m[1], limit)
}

// limitedRun times a run with --attempts on SQLite. Each sample has a new run id, or it would be
// skipped.
func limitedRun(t tb, program string) sampler {
	wrap := lockrunOn(t, program, storeURL(t, "SQLite"), "--attempts", "1", "--run-id", "")
	runID := &wrap[slices.Index(wrap, "--run-id")+1]

	samples := 0
	return func() time.Duration {
		samples++
		*runID = fmt.Sprint("payment-", samples)
		return wholeRun(t, wrap)()
	}
}

// programOf returns the path of a new copy of a release's binary.
func programOf(t tb, r releases.Release) string {
	built, err := r.Built()
	must(t, err)
	return installed(t, built.Program)
}

// installed returns a new copy of program. Both sides of a comparison need one, because a binary
// starts up to a third more slowly, and has a larger RSS, once Linux has evicted and reread its pages.
func installed(t tb, program string) string {
	copied := filepath.Join(tempDir(t), "lockrun")
	output(t, "install", program, copied)
	return copied
}
