package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"
)

// largeStores are those that are measured with a key for each order.
var largeStores = []string{"SQLite", "Redis", "PostgreSQL"}

// measureManyKeys compares the commands that read every key on two sizes of store.
func measureManyKeys(b *bench) {
	keys := b.records / 10
	b.header("store", "command", fmt.Sprint(keys, " keys"), fmt.Sprint(keys/10, " keys"), "ratio", "most memory")

	for _, store := range largeStores {
		b.rows(store, func(t tb) {
			large, small := b.filledStore(t, store, keys, 1), b.filledStore(t, store, keys/10, 1)

			for _, line := range []string{"status", "history", "history --json", "metrics", "prune", "serve --group " + key} {
				var megabytes int
				on := func(url string) sampler {
					return func() time.Duration {
						took, most := readAll(t, slices.Concat([]string{b.lockrun}, strings.Fields(line), []string{"-b", url}))
						megabytes = max(megabytes, most)
						return took
					}
				}

				times := duel(b.rounds, on(large), on(small))
				name := "`" + strings.TrimSuffix(line, " "+key) + "`"
				b.print(store, name, times, fmt.Sprint(megabytes, "MB"))
			}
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
