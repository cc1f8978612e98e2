package main

import (
	"context"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// pollBytes compares the traffic of an incremental poll with that of the first poll, which reads
// each job's document but no older history. It counts both directions.
//
// It measures serve's most expensive kind of poll, which also checks for new refusals and reads the
// host rosters.
func (b *bench) pollBytes(t tb, store string) string {
	original := memory.New(func() time.Time { return time.Now().Add(-time.Hour) })
	runTicks(t, original, key)

	direct := b.copiedStore(t, store, allDocuments(t, original), b.jobs)
	url, proxy := behindProxy(t, direct)

	ctx, reader := context.Background(), core.Of(lease.New(openStore(t, url), backends.Options{ReadOnly: true}))
	defer reader.Close()

	feed := survey.Feed{Selection: core.Selection{Queues: true, Outputs: true}, First: survey.Lately, Hosts: true}
	poll := func() (bytes int64, news int) {
		before := proxy.bytes()
		must(t, feed.Poll(ctx, reader, func(_ *core.Entry, fresh []survey.News) { news += len(fresh) }))
		return proxy.bytes() - before, news
	}
	all, _ := poll()

	host := lease.New(openStore(t, direct), backends.Options{})
	defer host.Close()
	for n := range b.jobs / 100 {
		l, err := host.Acquire(ctx, tickRequest(fmt.Sprint(key, 100*n+1), 7))
		must(t, err)
		must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded}))
	}

	again, news := poll()
	if news != b.jobs/100 {
		t.Fatalf("the poll found %d new runs, want %d", news, b.jobs/100)
	}

	figures := fmt.Sprintf("%.1f MB, %.1f MB: %s", float64(again)/1e6, float64(all)/1e6, ratio(float64(again), float64(all)))
	return cells(figures, goal("at most 0.1", 10*again <= all))
}
