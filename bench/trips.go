package main

import (
	"fmt"
	"strings"
)

// measureTrips counts the round trips of an uncontended run.
func measureTrips(b *bench) {
	b.header("round trips", "first run of a key", "later runs", "later runs, with other keys paused")

	for _, store := range []string{"Redis", "PostgreSQL", "etcd"} {
		b.row(store, func(t tb) string {
			direct := storeURL(t, store)
			proxy := startLatencyProxy(t, hostOf(t, direct), 0)
			run := wholeRun(t, lockrunOn(t, b.lockrun, strings.Replace(direct, hostOf(t, direct), proxy.addr, 1)))

			trips := func(runs int) string { return fmt.Sprint(proxy.medianTrips(runs, run)) }

			first, usual := trips(1), trips(9)
			output(t, b.lockrun, "pause", "--backend", direct, "--prefix", "other")

			return cells(first, usual, trips(9))
		})
	}
}

// medianTrips calls run repeatedly, and returns the median number of round trips per call.
func (proxy *latencyProxy) medianTrips(runs int, run sampler) int64 {
	var counts []int64
	for range runs {
		proxy.trips.Store(0)
		run()
		counts = append(counts, proxy.trips.Load())
	}
	return median(counts)
}
