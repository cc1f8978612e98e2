package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/testserver"
	"github.com/lockrun/lockrun/lease"
)

// measureCrowds lets many hosts ask for one key at the same instant. They are goroutines, since starting that many processes
// would spread them over seconds.
func measureCrowds(b *bench) {
	b.header(fmt.Sprint(b.crowd, " contenders"), "all finished", "exit 69", "if already connected")
	b.row("Redis", func(t tb) string { return b.crowdOn(t, storeURL(t, "Redis"), true) })
	for _, limit := range []int{b.crowd + 100, 100} { // 100 is PostgreSQL's default
		setting := fmt.Sprint("max_connections=", limit)
		b.row("PostgreSQL, "+setting, func(t tb) string {
			p := testserver.StartPostgres(t, testserver.PostgresConfig{Args: []string{"-c", setting}})
			output(t, b.lockrun, "init", "--backend", p.URL())
			return b.crowdOn(t, p.URL(), limit > b.crowd)
		})
	}
}

// crowdOn returns the cells of one server. allFit says whether it accepts a connection for every host.
func (b *bench) crowdOn(t tb, url string, allFit bool) string {
	worst := 0
	measure := func(connected bool) string {
		return show(inTurns(b.rounds, func() time.Duration {
			took, unanswered := race(t, b.hosts(t, url, connected))
			worst = max(worst, unanswered)
			time.Sleep(took / 4) // the server is still closing connections
			return took
		})[0])
	}
	cold, warm := measure(false), "-"
	if allFit {
		warm = measure(true)
	}
	return cells(cold, fmt.Sprint(worst), warm)
}

func (b *bench) hosts(t tb, url string, connected bool) []backends.Backend {
	hosts := make([]backends.Backend, b.crowd)
	for i := range hosts {
		hosts[i] = lease.New(openStore(t, url), backends.Options{})
		if connected {
			_, err := hosts[i].Now(context.Background())
			must(t, err)
		}
	}
	return hosts
}

// race has each host ask for the same new key, with lockrun's retries and default timeout, and then disconnect.
func race(t tb, hosts []backends.Backend) (took time.Duration, unanswered int) {
	var won, unknown atomic.Int32
	var all sync.WaitGroup
	gate, key := make(chan struct{}), backends.NewOwner()
	for _, host := range hosts {
		all.Go(func() {
			defer host.Close()
			<-gate
			if _, err := holder.Acquire(context.Background(), host, request(key), holder.Options{}); err == nil {
				won.Add(1)
			} else if !backends.Positive(err) {
				unknown.Add(1)
			}
		})
	}
	began := time.Now()
	close(gate)
	all.Wait()
	if won.Load() != 1 {
		t.Fatalf("%d of %d contenders won, and %d got no answer", won.Load(), len(hosts), unknown.Load())
	}
	return time.Since(began), int(unknown.Load())
}
