package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/internal/testserver"
)

// measureTrips counts the round trips of a run that has no rival.
func measureTrips(b *bench) {
	b.header("round trips", "first run of a key", "usual run", "mean of 100 runs")

	for _, store := range []string{"Redis", "PostgreSQL", "etcd"} {
		b.row(store, func(t tb) string {
			ours, theirs := countTrips(t, b.lockrun, store), countTrips(t, b.baseline(t), store)

			return cells(
				fmt.Sprintf("%d (%d)", ours[0], theirs[0]),
				fmt.Sprintf("%d (%d)", median(ours), median(theirs)),
				fmt.Sprintf("%.2f (%.2f)", mean(ours), mean(theirs)))
		})
	}
}

// countTrips returns the round trips of each of a key's first 100 runs.
func countTrips(t tb, program, store string) (counts []int) {
	proxied, requests := countingProxy(t, storeURL(t, store))
	run := wholeRun(t, lockrunOn(t, program, proxied))

	for range 100 {
		before := requests()
		run()
		counts = append(counts, requests()-before)
	}

	return counts
}

func mean(counts []int) float64 {
	sum := 0
	for _, n := range counts {
		sum += n
	}

	return float64(sum) / float64(len(counts))
}

// measureQueues counts the requests of a handover in a long queue and in a short one.
func measureQueues(b *bench) {
	long, short := 2*b.queue, b.queue/5
	b.header("store", "requests", fmt.Sprint(long, " waiters"), fmt.Sprint(short, " waiters"), "ratio")

	for _, store := range []string{"Redis", "etcd", "MariaDB"} {
		b.rows(store, func(t tb) {
			direct := storeURL(t, store)
			proxied, requests := countingProxy(t, direct)
			q := countedQueue{t: t, wrap: b.waitingOn(t, proxied), queued: queueLength(t, direct), requests: requests}
			inTurns(20, wholeRun(t, q.wrap)) // so that both queues archive records

			compare := func(name string, many, few float64) {
				b.print(store, name, fmt.Sprintf("%.1f", many), fmt.Sprintf("%.1f", few), ratio(many, few))
			}
			compare("of one handover", q.fewest(long, short/2), q.fewest(short, short/2))
			compare("per run, with renewals", q.perRun(long), q.perRun(short))
		})
	}
}

// countedQueue is a key whose requests are counted.
type countedQueue struct {
	t                tb
	wrap             wrapper
	queued, requests func() int
}

// perRun counts all requests while a queue drains, and divides them by its length.
func (q countedQueue) perRun(waiters int) float64 {
	drain := lineUp(q.t, q.wrap, waiters, q.queued)
	before := q.requests()
	drain()

	return float64(q.requests()-before) / float64(waiters)
}

// fewest ends some jobs one by one, and returns the fewest requests that one of these handovers took. The others have met
// a renewal, which depends on the time and not on the handover.
func (q countedQueue) fewest(waiters, handovers int) float64 {
	const aftermath = 50 * time.Millisecond // in which the next waiter moves up

	runs := newHolder(q.t, q.wrap)
	runs.start(1 + waiters)
	runs.awaitJob()
	runs.awaitQueue(waiters, q.queued)

	var counts []int
	for range handovers {
		time.Sleep(settle())
		before := q.requests()

		runs.finish()
		runs.awaitJob()
		time.Sleep(aftermath)
		counts = append(counts, q.requests()-before)
	}

	for range 1 + waiters - handovers {
		runs.finish()
	}
	runs.wait(1+waiters, 0)

	return float64(slices.Min(counts))
}

// queueLength returns a function that counts the runs that wait in a store.
func queueLength(t tb, url string) func() int {
	store := openStore(t, url)
	t.Cleanup(func() { store.Close() })

	return func() int {
		places, err := store.List(context.Background(), "q/")
		must(t, err)

		return len(places)
	}
}

// countingProxy returns another URL for a store, and a function that counts the requests to it so far.
func countingProxy(t tb, direct string) (proxied string, requests func() int) {
	u, err := url.Parse(direct)
	must(t, err)

	if u.Scheme != "etcd" {
		proxy := testserver.StartProxy(t, u.Host)
		return strings.Replace(direct, u.Host, proxy.Addr(), 1), proxy.Requests
	}

	// An HTTP request may arrive in several pieces, which a TCP proxy would count one by one.
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: u.Host})
	forward.Transport = &http.Transport{MaxIdleConnsPerHost: 100}
	forward.ErrorLog = log.New(io.Discard, "", 0) // each watch ends with a hang-up

	var count atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		count.Add(1)
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	return strings.Replace(direct, u.Host, proxy.Listener.Addr().String(), 1), func() int { return int(count.Load()) }
}
