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
	"strings"
	"sync/atomic"

	"github.com/lockrun/lockrun/internal/testserver"
)

// trips counts the round trips of a run that has no rival.
func (b *bench) trips() {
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

// queues counts all requests while a queue drains, and divides them by its length.
func (b *bench) queues() {
	long, short := 2*b.queue, b.queue/5
	b.header("requests per handover", fmt.Sprint(long, " waiters"), fmt.Sprint(short, " waiters"), "ratio")

	for _, store := range []string{"Redis", "etcd", "MariaDB"} {
		b.row(store, func(t tb) string {
			direct := storeURL(t, store)
			proxied, requests := countingProxy(t, direct)
			wrap := b.waitingOn(t, proxied)
			inTurns(20, wholeRun(t, wrap)) // so that both queues archive records

			perHandover := func(waiters int) float64 {
				drain := lineUp(t, wrap, waiters, queueLength(t, direct))
				before := requests()
				drain()

				return float64(requests()-before) / float64(waiters)
			}

			many, few := perHandover(long), perHandover(short)
			return cells(fmt.Sprintf("%.1f", many), fmt.Sprintf("%.1f", few), ratio(many, few))
		})
	}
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
