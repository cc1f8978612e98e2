package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease"
)

// largeStores are those that are measured with a key for each order.
var largeStores = []string{"SQLite", "Redis", "PostgreSQL"}

// manyKeys compares the commands that read every key on two sizes of store.
func (b *bench) manyKeys() {
	keys := b.records / 10
	b.header("store", "command", fmt.Sprint(keys, " keys"), fmt.Sprint(keys/10, " keys"), "ratio", "most memory")

	for _, store := range largeStores {
		b.row(store, func(t tb) string {
			large, small := b.storeWithKeys(t, store, keys), b.storeWithKeys(t, store, keys/10)

			var rows []string
			for _, line := range []string{"status", "history", "history --json", "metrics", "prune", "serve --group " + key} {
				var megabytes int
				on := func(url string) func() time.Duration {
					return func() time.Duration {
						took, most := readAll(t, slices.Concat([]string{b.lockrun}, strings.Fields(line), []string{"-b", url}))
						megabytes = max(megabytes, most)
						return took
					}
				}

				m := inTurns(b.rounds, on(large), on(small))
				name := "`" + strings.TrimSuffix(line, " "+key) + "`"
				rows = append(rows, cells(name, versus(m[0], m[1]), fmt.Sprint(megabytes, "MB")))
			}

			return strings.Join(rows, "\n"+cells(store, ""))
		})
	}
}

// amongKeys compares a run among very many keys with one on a new store.
func (b *bench) amongKeys() {
	b.header("run on", fmt.Sprint(b.records, " keys"), "new store", "ratio")

	for _, store := range largeStores {
		b.row(store, func(t tb) string {
			large := lockrunOn(t, b.lockrun, b.storeWithKeys(t, store, b.records))
			small := lockrunOn(t, b.lockrun, storeURL(t, store))

			m := inTurns(b.runs, wholeRun(t, large, 0), wholeRun(t, small, 0))
			return versus(m[0], m[1])
		})
	}
}

// readAll runs a command until it has read the store: serve until its first metrics, and the others to their end.
// It polls the process's peak memory, since what wait4 reports includes this program's own.
func readAll(t tb, argv []string) (took time.Duration, megabytes int) {
	serving := argv[1] == "serve"
	if serving {
		argv = append(argv, "--listen", "127.0.0.1:0", "-v")
	}

	c, began := newCommand(t, argv), time.Now()
	c.start(1)

	for alive(c.group) && time.Since(began) < patience {
		scraped := serving && scrape(c)
		megabytes = max(megabytes, peakMegabytes(c.group))
		if scraped {
			must(t, syscall.Kill(c.group, syscall.SIGTERM))
			break
		}
		time.Sleep(2 * time.Millisecond)
	}
	c.wait(1, 0)

	return time.Since(began), megabytes
}

var pageAddress = regexp.MustCompile(`http://[0-9.:]+/`)

// scrape reports whether serve has metrics.
func scrape(serve *command) bool {
	said, _ := os.ReadFile(serve.stderr.Name())
	answer, err := http.Get(string(pageAddress.Find(said)) + "metrics")
	if err != nil {
		return false
	}
	defer answer.Body.Close()

	text, _ := io.ReadAll(answer.Body)
	return strings.Contains(string(text), "lockrun_runs_total")
}

// peakMegabytes returns 0 for a process that has ended.
func peakMegabytes(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, text, _ := strings.Cut(string(status), "VmHWM:")

	var kilobytes int
	_, _ = fmt.Sscan(text, &kilobytes)

	return kilobytes / 1024
}

// storeWithKeys starts a store in which each key has run once, and returns its URL.
func (b *bench) storeWithKeys(t tb, name string, keys int) string {
	url := storeURL(t, name)
	output(t, b.lockrun, "init", "--backend", url)

	original := memory.New(nil)
	contest(t, original, 0)
	documents := allDocuments(t, original)

	writers := make([]backends.Store, 32) // so that a server commits many writes together
	if name == "SQLite" {
		writers = writers[:1]
	}
	for i := range writers {
		writers[i] = openStore(t, url)
		defer writers[i].Close()
	}

	n := len(writers)
	must(t, backends.Each(n, func(i int) error { return copyKeys(writers[i], documents, i*keys/n, (i+1)*keys/n) }))

	return url
}

// contest runs the key once, while other hosts are refused.
func contest(t tb, store backends.Store, refused int) {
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

// copyKeys writes the key's documents again for each number from first up to end.
func copyKeys(store backends.Store, documents []backends.Item, first, end int) error {
	for i := first; i < end; i++ {
		rename := func(text string) string { return strings.ReplaceAll(text, key, fmt.Sprint(key, i)) }

		for _, d := range documents {
			_, _, err := store.Swap(context.Background(), rename(d.Name), "", []byte(rename(string(d.Data))))
			if err != nil {
				return err
			}
		}
	}

	return nil
}
