package main

import (
	"fmt"
	"sync"
	"syscall"
	"time"
)

// Both durations exceed the TTL.
const (
	freezeFor = ttl + 3*time.Second
	watchFor  = freezeFor + 5*time.Second
)

// measureFaults shows how each fault affects a running job. The cases spend most of their time
// sleeping, so they run concurrently, each with its own server.
func measureFaults(b *bench) {
	b.header("tool", fmt.Sprint("server frozen for ", freezeFor), "tool killed (`kill -9`)")
	peers := b.peers()
	results := make([][2]string, len(peers))
	var all sync.WaitGroup
	for i, p := range peers {
		for j, fault := range []func(tb, tool) string{freezeServer, killTool} {
			all.Go(func() { results[i][j] = b.try(p.name, func(t tb) string { return fault(t, p.start(t)) }) })
		}
	}
	all.Wait()
	for i, p := range peers {
		fmt.Fprintln(b.out, cells(p.name, results[i][0], results[i][1]))
	}
}

func freezeServer(t tb, tool tool) string {
	if tool.server == nil {
		return "-"
	}
	first := hold(t, tool.wrap)
	time.Sleep(ttl / 5)
	tool.server.Freeze()
	w := &watch{job: first.job, fault: time.Now()}
	w.until(freezeFor)
	tool.server.Thaw()
	return w.challenge(t, tool.wrap, watchFor)
}

func killTool(t tb, tool tool) string {
	first := hold(t, tool.wrap)
	time.Sleep(ttl / 5)
	must(t, syscall.Kill(first.group, syscall.SIGKILL))
	w := &watch{job: first.job, fault: time.Now()}
	w.until(time.Second)
	return w.challenge(t, tool.wrap, watchFor)
}

// watch observes a job after a fault. All durations are relative to the fault.
type watch struct {
	job   int
	fault time.Time
	died  time.Duration // 0 while the job runs
}

const pollInterval = 20 * time.Millisecond

func (w *watch) poll() {
	if w.died == 0 && !alive(w.job) {
		w.died = time.Since(w.fault)
	}
}

func (w *watch) until(end time.Duration) {
	for ; time.Since(w.fault) < end; time.Sleep(pollInterval) {
		w.poll()
	}
}

// challenge starts a second run that waits for the lock, and describes what happened to the first
// job.
func (w *watch) challenge(t tb, wrap wrapper, end time.Duration) string {
	second := newHolder(t, wrap)
	second.start(1)
	for time.Since(w.fault) < end {
		started := second.startsWithin(pollInterval)
		w.poll()
		switch {
		case w.died != 0:
			return fmt.Sprintf("stops within %.1fs", (w.died.Truncate(time.Second/10) + time.Second/10).Seconds())
		case started:
			return "**two jobs run**"
		case !alive(second.group):
			second.fail("gave up waiting")
		}
	}
	return "continues, keeps lock"
}
