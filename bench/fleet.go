package main

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// yearly is a schedule whose tick does not change during a measurement.
const yearly = "CRON_TZ=UTC 0 0 1 1 *"

// standbyOptions are the options that lockrun crontab generates.
var standbyOptions = []string{"--schedule", yearly, "--wait", "30s", "--standby", "1h"}

// measureFleet prints the load that many hosts put on a store.
func measureFleet(b *bench) {
	b.header("case", "measured", "goal")

	b.standbysOnSQL("PostgreSQL")
	b.standbysOnSQL("MariaDB")
	b.row(fmt.Sprintf("one of %d standbys on Redis, each minute", b.standbys), b.waitingBytes)

	arrivals := fmt.Sprintf("on Redis, among %d hosts against 20", b.hosts)
	b.row("bytes to an arriving standby "+arrivals, func(t tb) string { return b.arrivalRatio(t, true) })
	b.row("bytes to an arriving `--wait` "+arrivals, func(t tb) string { return b.arrivalRatio(t, false) })

	b.row(fmt.Sprintf("silent hosts reported, of %d", b.roster-1), b.silentHosts)
	for _, store := range []string{"Redis", "PostgreSQL"} {
		name := fmt.Sprintf("a poll of `serve` on %s, %d jobs of which %d changed, against reading all", store, b.jobs, b.jobs/100)
		b.row(name, func(t tb) string { return b.pollBytes(t, store) })
	}
}

// behindProxy starts a proxy that counts the traffic to the store at direct, and returns a URL that
// connects through the proxy.
func behindProxy(t tb, direct string) (string, *latencyProxy) {
	proxy := startLatencyProxy(t, hostOf(t, direct), 0)
	return strings.Replace(direct, hostOf(t, direct), proxy.addr, 1), proxy
}

// fleet is a running job and its standbys, which connect through proxy.
type fleet struct {
	first, others *holding
	proxy         *latencyProxy
}

// startFleet starts a job and all its standbys, and then waits for the settle time so that they
// reach a steady state.
func (b *bench) startFleet(t tb, direct string, settle time.Duration) fleet {
	url, proxy := behindProxy(t, direct)
	f := fleet{first: hold(t, lockrunOn(t, b.lockrun, direct, standbyOptions...)), proxy: proxy}

	f.others = newHolder(t, lockrunOn(t, b.lockrun, url, standbyOptions...))
	f.others.start(b.standbys)
	time.Sleep(settle)

	for _, pid := range f.others.pids {
		if !alive(pid) {
			f.others.fail("exited instead of waiting as a standby")
		}
	}
	return f
}

// standbysOnSQL prints a fleet's peak connection count and its failover time. The server has
// testserver's connection limit: 200 on PostgreSQL and 300 on MariaDB.
func (b *bench) standbysOnSQL(store string) {
	var failover time.Duration

	b.row(fmt.Sprintf("peak connections of %d standbys to %s", b.standbys, store), func(t tb) string {
		url := storeURL(t, store)
		f := b.startFleet(t, url, 12*time.Second)

		var most int64
		for range 500 {
			most = max(most, f.proxy.open.Load())
			time.Sleep(10 * time.Millisecond)
		}
		output(t, b.lockrun, "--backend", url, "--key", "another", "--", "true")

		failover = failOver(t, f.first, f.others)
		return cells(fmt.Sprint(most), goal("at most 10, and another job starts", most <= 10))
	})

	if failover > 0 {
		b.print("failover after `kill -9` among them", show(failover), goal("under 1 s", failover < time.Second))
	}
}

// waitingBytes measures the mean traffic per standby and minute, in both directions. The mean
// includes the two standbys that watch the key instead of polling it.
func (b *bench) waitingBytes(t tb) string {
	const during = 30 * time.Second

	url := storeURL(t, "Redis")
	store := openStore(t, url)
	defer store.Close()
	runTicks(t, store, key)

	f := b.startFleet(t, url, 15*time.Second)
	before := f.proxy.bytes()
	time.Sleep(during)

	each := (f.proxy.bytes() - before) * int64(time.Minute/during) / int64(b.standbys)
	return cells(kilobytes(each), goal("under 50 KB", each < 50_000))
}

// runTicks records successful runs of seven hourly ticks two years ago, so that the key's document
// has a realistic size.
func runTicks(t tb, store backends.Store, key string) {
	ctx, host := context.Background(), lease.New(store, backends.Options{})

	for n := range 7 {
		l, err := host.Acquire(ctx, tickRequest(key, n))
		must(t, err)
		must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded, ExitCode: new(0), Duration: time.Second}))
	}
}

func tickRequest(key string, n int) backends.Request {
	r := request(key)
	r.RunID = time.Date(time.Now().Year()-2, 1, 1, n, 0, 0, 0, time.UTC).Format(time.RFC3339)
	r.Schedule, r.Zone = "0 * * * *", "UTC"
	return r
}

func kilobytes(n int64) string { return fmt.Sprintf("%.1f KB", float64(n)/1000) }

func (b *bench) arrivalRatio(t tb, standby bool) string {
	few, many := b.arrivalBytes(t, 20, standby), b.arrivalBytes(t, b.hosts, standby)

	figures := fmt.Sprintf("%s, %s: %s", kilobytes(many), kilobytes(few), ratio(float64(many), float64(few)))
	return cells(figures, goal("at most 2", many <= 2*few))
}

// arrivalBytes returns how many bytes Redis sends to a new process while it joins a queue of the
// given number of hosts. The hosts in the queue are simulated by goroutines.
func (b *bench) arrivalBytes(t tb, hosts int, standby bool) int64 {
	direct := storeURL(t, "Redis")
	options, o := []string{"--ttl", "1h", "--wait", "1h"}, holder.Options{Wait: time.Hour}
	runID := ""
	if standby {
		runID, o.Standby = "tonight", time.Hour
		options = append(options, "--run-id", runID, "--standby", "1h")
	}
	hold(t, lockrunOn(t, b.lockrun, direct, options...))

	ctx, cancel := context.WithCancel(context.Background())
	var crowd sync.WaitGroup
	defer crowd.Wait()
	defer cancel()

	for range hosts {
		host := core.Of(lease.New(openStore(t, direct), backends.Options{}))
		r := request(key)
		r.RunID = runID

		crowd.Go(func() {
			defer host.Close()
			_, _ = holder.Acquire(ctx, host, r, o) // blocks until ctx is cancelled
		})
		time.Sleep(5 * time.Millisecond)
	}

	var samples []int64
	for range 3 {
		url, proxy := behindProxy(t, direct)
		arrival := newCommand(t, lockrunOn(t, b.lockrun, url, options...).around("true"))
		before := proxy.serverBytes.Load()

		arrival.start(1)
		defer arrival.kill()
		samples = append(samples, proxy.awaitSilence(before)-before)
	}
	return median(samples)
}

// silentHosts checks how many hosts lockrun reports as silent after all hosts have requested three
// ticks, and only one host has requested the next three.
func (b *bench) silentHosts(t tb) string {
	url := storeURL(t, "Redis")
	ctx, host := context.Background(), lease.New(openStore(t, url), backends.Options{})
	defer host.Close()

	for tick, hosts := range []int{b.roster, b.roster, b.roster, 1, 1, 1} {
		for n := range hosts {
			r := tickRequest(key, tick)
			r.Holder, r.Last = fmt.Sprint("host-", n), true

			if l, err := host.Acquire(ctx, r); err == nil {
				must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded}))
			}
		}
	}

	printed, _ := exec.Command(b.lockrun, "hosts", "--backend", url, "--json").Output() // exits nonzero if hosts are silent
	silent := strings.Count(string(printed), `"state":"silent"`)
	return cells(fmt.Sprint(silent), goal("all", silent == b.roster-1))
}
