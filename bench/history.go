package main

import "fmt"

// runsPerKey is how many records lockrun keeps of a key by default.
const runsPerKey = 1000

// measureHistory compares a run on a large store with one on a new store.
func measureHistory(b *bench) {
	b.header("run among", "large store", "new store", "ratio")

	compare := func(what, store string, runs int) {
		b.row(fmt.Sprintf("%d %s, %s", b.records, what, store), func(t tb) string {
			large := lockrunOn(t, b.lockrun, b.filledStore(t, store, b.records/runs, runs))
			small := lockrunOn(t, b.lockrun, storeURL(t, store))

			return duel(b.runs/2, wholeRun(t, large), wholeRun(t, small))
		})
	}

	for _, store := range largeStores {
		compare("keys", store, 1)
	}
	compare("records", "SQLite", runsPerKey)
	compare("records", "Redis", runsPerKey)
}
