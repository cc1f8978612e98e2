package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease"
)

// runsPerKey is how many records lockrun keeps of a key by default.
const runsPerKey = 1000

// history compares a run on a large store, of a key whose history is full, with a run on a new store.
func (b *bench) history() {
	b.header("run on", fmt.Sprint(b.records, " records"), "new store", "ratio")
	for _, store := range []string{"SQLite", "Redis"} {
		b.row(store, func(t tb) string {
			url := storeURL(t, store)
			large, small := lockrunOn(t, b.lockrun, url), lockrunOn(t, b.lockrun, storeURL(t, store))
			fill(t, url, b.records/runsPerKey)
			if n := strings.Count(output(t, b.lockrun, "history", "--backend", url, "--json", "-n", "9999", key+"1"), "\n"); n != runsPerKey {
				t.Fatalf("lockrun finds %d records of a key, want %d", n, runsPerKey)
			}
			m := inTurns(b.runs, wholeRun(t, large, 0), wholeRun(t, small, 0))
			return versus(m[0], m[1])
		})
	}
}

// fill copies the documents of one key under many names, because a million real runs would take too long.
func fill(t tb, url string, keys int) {
	store, documents := openStore(t, url), fullHistory(t)
	defer store.Close()
	for i := range keys {
		name := key
		if i > 0 {
			name += fmt.Sprint(i)
		}
		rename := strings.NewReplacer(key, name).Replace
		for _, d := range documents {
			_, _, err := store.Swap(context.Background(), rename(d.Name), "", []byte(rename(string(d.Data))))
			must(t, err)
		}
	}
}

// fullHistory returns the documents that runsPerKey runs leave behind.
func fullHistory(t tb) []backends.Item {
	ctx, store := context.Background(), memory.New(nil)
	host := lease.New(store, backends.Options{})
	for range runsPerKey {
		l, err := host.Acquire(ctx, request(key))
		must(t, err)
		must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded, ExitCode: new(int), Duration: time.Second}))
	}
	names, err := store.List(ctx, "")
	must(t, err)
	documents, _, err := store.Load(ctx, names...)
	must(t, err)
	return documents
}
