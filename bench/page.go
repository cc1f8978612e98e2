package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/lease"
)

// comparePage compares the cost of refreshing the overview in the current build and in the latest
// release.
func comparePage(b *bench) {
	jobs := min(2000, b.jobs)
	ungrouped := func(t tb) string { return b.pageStore(t, jobs, 16) }

	b.header("overview", "measure", "lockrun", "baseline", "ratio", "goal")
	b.pageRows(fmt.Sprintf("%d jobs, healthy ones hidden", jobs), ungrouped, pageCase{})
	b.pageRows(fmt.Sprintf("%d jobs, all listed", jobs), ungrouped, pageCase{query: "?all=1"})
	b.pageRows(fmt.Sprintf("a group of %d keys", b.jobs), func(t tb) string { return b.pageStore(t, b.jobs, 1) },
		pageCase{options: []string{"--group", key}, searches: []string{key + "33", "succeeded"}})
}

// pageCase is a way to serve and open the overview.
type pageCase struct {
	options  []string // of serve
	query    string
	searches []string // each is compared with the current build's refresh
}

// pageStore returns the URL of a store whose keys each have a description of their own, and the
// given number of successful runs.
func (b *bench) pageStore(t tb, keys, runs int) string {
	const interval = 90 * time.Minute

	now := time.Now().Add(-time.Duration(runs) * interval)
	original := memory.New(func() time.Time { return now })
	ctx, host := context.Background(), lease.New(original, backends.Options{})

	for range runs {
		now = now.Add(interval)
		r := request(key)
		r.About = "Charge the card of " + key
		l, err := host.Acquire(ctx, r)
		must(t, err)
		must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded, ExitCode: new(0), Duration: time.Second}))
	}
	return b.copiedStore(t, "SQLite", allDocuments(t, original), keys)
}

// pageRows times a refresh, from sending the request until the next frame has been rendered, and
// then measures the memory of serve.
func (b *bench) pageRows(name string, newStore func(tb) string, c pageCase) {
	b.row(name, func(t tb) string {
		store := newStore(t)
		ours := servePage(t, installed(t, b.lockrun), store, c.options...)
		theirs := servePage(t, programOf(t, releases.Latest()), store, c.options...)

		urls := []string{ours.url + c.query, theirs.url + c.query}
		for _, text := range c.searches {
			urls = append(urls, ours.url+"?q="+text)
		}

		results := filepath.Join(tempDir(t), "results")
		testserver.Browser(t, "bench/page.js", append([]string{fmt.Sprint(b.pairs), results}, urls...)...)

		times, file := make([]time.Duration, len(urls)), bufio.NewReader(open(t, results))
		for i := range times {
			_, err := fmt.Fscan(file, &times[i])
			must(t, err)
		}

		release, used := "release "+releases.Latest().Version, b.memoryWhileViewed(t, c.query, ours, theirs)
		rows := []string{
			cells("a refresh, against "+release, show(times[0]), show(times[1]), atMost(times[0], times[1], regressionLimit)),
			cells("memory, against "+release, megabytes(used[0]), megabytes(used[1]), atMost(used[0], used[1], regressionLimit)),
		}
		for i, text := range c.searches {
			rows = append(rows, cells("a search for `"+text+"`, against a refresh", show(times[2+i]), show(times[0]), atMost(times[2+i], times[0], 2)))
		}
		return strings.Join(rows, "\n"+cells(name, ""))
	})
}

// memoryWhileViewed returns the median anonymous memory of each server, in megabytes. The samples
// span many polls, because the size of the heap depends on the garbage collector's phase.
func (b *bench) memoryWhileViewed(t tb, query string, servers ...pageServer) (medians []float64) {
	samples := make([][]float64, len(servers))
	for range 4 * b.pairs {
		for i, s := range servers {
			s.get(t, query) // serve polls only on demand
			samples[i] = append(samples[i], anonymousMemory(t, []int{s.pid}))
		}
		time.Sleep(700 * time.Millisecond)
	}

	for _, s := range samples {
		medians = append(medians, median(s))
	}
	return medians
}

// pageServer is a running lockrun serve.
type pageServer struct {
	url  string
	pid  int
	stop func()
}

// get returns the overview.
func (s pageServer) get(t tb, query string) string {
	page, err := http.Get(s.url + query)
	must(t, err)
	text, err := io.ReadAll(page.Body)
	must(t, cmp.Or(err, page.Body.Close()))

	return string(text)
}

// servePage starts lockrun serve. The server ends with the measurement, unless it is stopped
// earlier.
func servePage(t tb, program, store string, options ...string) pageServer {
	serve := exec.Command(program, append([]string{"serve", "--backend", store, "--listen", "127.0.0.1:0", "--verbose"}, options...)...)
	serve.Env = []string{"HOME=/"}
	messages, err := serve.StderrPipe()
	must(t, err)
	must(t, serve.Start())
	stop := func() { _, _ = serve.Process.Kill(), serve.Wait() }
	t.Cleanup(stop)

	for lines := bufio.NewScanner(messages); lines.Scan(); {
		if _, url, found := strings.Cut(lines.Text(), "the page is at "); found {
			return pageServer{url, serve.Process.Pid, stop}
		}
	}
	t.Fatalf("%s serve exited without printing its address", program)
	return pageServer{}
}
