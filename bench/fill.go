package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/storekit/documents"
	"github.com/lockrun/lockrun/lease"
)

// These statements copy the documents of key %[1]s to new keys, whose names have the suffixes 1 to
// %[2]d.
const (
	sqliteCopy = `INSERT INTO lockrun1
SELECT replace(name, '%[1]s', '%[1]s' || value), version, CAST(replace(data, '%[1]s', '%[1]s' || value) AS BLOB)
FROM lockrun1, generate_series(1, %[2]d) WHERE name LIKE '_/%[1]s%%'`

	postgresCopy = `INSERT INTO lockrun
SELECT convert_to(replace(convert_from(name, 'UTF8'), '%[1]s', '%[1]s' || n), 'UTF8'), version,
       convert_to(replace(convert_from(data, 'UTF8'), '%[1]s', '%[1]s' || n), 'UTF8')
FROM lockrun, generate_series(1, %[2]d) n WHERE name LIKE '_/%[1]s%%'`
)

// filledStore starts a store with the given number of keys, each of which has run once, and returns
// its URL. Real runs would take too long, so it runs one key on a memory store and copies that
// key's documents in bulk.
func (b *bench) filledStore(t tb, name string, keys int) string {
	original := memory.New(nil)
	runWithRefusals(t, original, 0)
	url := b.copiedStore(t, name, allDocuments(t, original), keys)

	// The copies were written without lockrun, so verify that lockrun can read the last key.
	history := output(t, b.lockrun, "history", "-b", url, "--json", "-n", "9999", "--prefix", fmt.Sprint(key, keys-1))
	if found := strings.Count(history, "\n"); found != 1 {
		t.Fatalf("lockrun finds %d records of a key, want 1", found)
	}

	return url
}

// copiedStore starts a store with the given number of keys, each with a copy of documents, and
// returns its URL.
func (b *bench) copiedStore(t tb, name string, items []backends.Item, keys int) string {
	url := storeURL(t, name)
	output(t, b.lockrun, "init", "--backend", url)

	store := openStore(t, url)
	for _, d := range items {
		_, _, err := store.Swap(context.Background(), d.Name, "", d.Data)
		must(t, err)
	}
	must(t, store.Close())

	copies := keys - 1
	switch name {
	case "SQLite":
		need(t, "sqlite3")
		output(t, "sqlite3", strings.TrimPrefix(url, "sqlite://"), fmt.Sprintf(sqliteCopy, key, copies))
	case "PostgreSQL":
		need(t, "psql")
		output(t, "psql", "-X", url, "-c", fmt.Sprintf(postgresCopy, key, copies), "-c", "VACUUM ANALYZE")
	case "Redis":
		copyInRedis(t, url, items, copies)
	}
	syscall.Sync() // keep writeback from disturbing the measurement

	return url
}

func copyInRedis(t tb, url string, items []backends.Item, copies int) {
	options, err := goredis.ParseURL(url)
	must(t, err)
	client := goredis.NewClient(options)
	defer client.Close()

	ctx, batch := context.Background(), client.Pipeline()
	for n := 1; n <= copies; n++ {
		for _, d := range items {
			name, data := numbered(d, n)
			_, value := documents.Stamp(data)
			batch.Set(ctx, "lockrun:"+name, value, 0)
			batch.ZAdd(ctx, "lockrun:names", goredis.Z{Member: name})
		}

		if batch.Len() >= 2000 || n == copies {
			_, err := batch.Exec(ctx)
			must(t, err)
		}
	}
}

// numbered returns a copy of d in which n is appended to every occurrence of the key.
func numbered(d backends.Item, n int) (name string, data []byte) {
	other := fmt.Sprint(key, n)
	return strings.ReplaceAll(d.Name, key, other), []byte(strings.ReplaceAll(string(d.Data), key, other))
}

// runWithRefusals records one successful run of the key, during which the given number of other
// requests are refused.
func runWithRefusals(t tb, store backends.Store, refused int) {
	ctx, host := context.Background(), lease.New(store, backends.Options{})
	l, err := host.Acquire(ctx, request(key))
	must(t, err)

	for range refused {
		r := request(key)
		r.Last = true
		_, _ = host.Acquire(ctx, r)
	}

	must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded, ExitCode: new(0), Duration: time.Second}))
}

// allDocuments returns the documents of the key.
func allDocuments(t tb, store *memory.Store) []backends.Item {
	names, err := store.List(context.Background(), "")
	must(t, err)

	names = slices.DeleteFunc(names, func(name string) bool { return !strings.Contains(name, key) })
	documents, _, err := store.Load(context.Background(), names...)
	must(t, err)

	return documents
}
