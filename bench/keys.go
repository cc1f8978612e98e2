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

// largeStores are the stores that are measured with very many keys.
var largeStores = []string{"SQLite", "Redis", "PostgreSQL"}

// measureManyKeys compares a run on a large store with one on a new store, and times the commands
// that read every key.
func measureManyKeys(b *bench) {
	b.header(fmt.Sprint(b.keys, " keys"), "a run, against a new store", "`status`", "`serve --group`", "peak memory")

	for _, store := range largeStores {
		b.row(store, func(t tb) string {
			large := b.filledStore(t, store, b.keys)
			on := func(url string) sampler { return wholeRun(t, lockrunOn(t, b.lockrun, url)) }
			m := interleave(b.runs/6, on(large), on(storeURL(t, store)))

			row, peak := []string{ratio(m[0], m[1])}, 0
			for _, line := range []string{"status", "serve --group " + key} {
				took, most := readAll(t, slices.Concat([]string{b.lockrun}, strings.Fields(line), []string{"-b", large}))
				row, peak = append(row, show(took)), max(peak, most)
			}

			return cells(append(row, fmt.Sprint(peak, "MB"))...)
		})
	}
}

// readAll runs a command that reads the whole store, and returns its duration and peak memory.
// serve is stopped once it returns metrics; other commands run to completion.
//
// The peak is polled from /proc, because the value from wait4 includes this program's own memory.
func readAll(t tb, argv []string) (took time.Duration, megabytes int) {
	serving := argv[1] == "serve"
	if serving {
		argv = append(argv, "--listen", "127.0.0.1:0", "-v")
	}

	c, began := newCommand(t, argv), time.Now()
	c.start(1)

	for alive(c.group) && time.Since(began) < commandTimeout {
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

// scrape reports whether serve's endpoint returns job metrics yet.
func scrape(serve *command) bool {
	stderr, _ := os.ReadFile(serve.stderr.Name())
	resp, err := http.Get(string(pageAddress.Find(stderr)) + "metrics")
	if err != nil {
		return false
	}
	defer resp.Body.Close()

	text, _ := io.ReadAll(resp.Body)
	return strings.Contains(string(text), "lockrun_runs_total")
}

// peakMegabytes returns the peak RSS of a process, or 0 if the process has exited.
func peakMegabytes(pid int) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, text, _ := strings.Cut(string(status), "VmHWM:")

	var kilobytes int
	_, _ = fmt.Sscan(text, &kilobytes)

	return kilobytes / 1024
}
