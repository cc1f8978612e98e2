package main

import (
	"bufio"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// comparePage compares how long Chromium takes to refresh the overview in the current build and in
// the latest release.
func comparePage(b *bench) {
	jobs := min(2000, b.jobs)

	b.header(fmt.Sprintf("a refresh with %d jobs", jobs), "lockrun", "release "+releases.Latest().Version, "ratio", "goal")
	b.row("healthy jobs hidden (the default)", b.pageRefresh(jobs, ""))
	b.row("all jobs listed", b.pageRefresh(jobs, "?all=1"))
}

// pageRefresh times a refresh, from sending the request until the next frame has been rendered.
func (b *bench) pageRefresh(jobs int, query string) func(tb) string {
	return func(t tb) string {
		const runs, interval = 16, 90 * time.Minute

		now := time.Now().Add(-runs * interval)
		original := memory.New(func() time.Time { return now })
		for range runs {
			now = now.Add(interval)
			runWithRefusals(t, original, 0)
		}
		store := b.copiedStore(t, "SQLite", allDocuments(t, original), jobs)

		results := filepath.Join(tempDir(t), "results")
		ourPage, _ := servePage(t, b.lockrun, store)
		theirPage, _ := servePage(t, programOf(t, releases.Latest()), store)
		testserver.Browser(t, "bench/page.js", fmt.Sprint(b.pairs), results, ourPage+query, theirPage+query)

		var ours, theirs time.Duration
		_, err := fmt.Fscan(open(t, results), &ours, &theirs)
		must(t, err)

		return cells(show(ours), show(theirs), atMost(ours, theirs, 1.05))
	}
}

// servePage starts lockrun serve, and returns the URL of its page. The server ends with the
// measurement, or earlier if stop is called.
func servePage(t tb, program, store string) (url string, stop func()) {
	serve := exec.Command(program, "serve", "--backend", store, "--listen", "127.0.0.1:0", "--verbose")
	serve.Env = []string{"HOME=/"}
	messages, err := serve.StderrPipe()
	must(t, err)
	must(t, serve.Start())
	stop = func() { _, _ = serve.Process.Kill(), serve.Wait() }
	t.Cleanup(stop)

	for lines := bufio.NewScanner(messages); lines.Scan(); {
		if _, url, found := strings.Cut(lines.Text(), "the page is at "); found {
			return url, stop
		}
	}
	t.Fatalf("%s serve exited without printing its address", program)
	return "", nil
}
