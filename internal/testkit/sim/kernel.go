package sim

import (
	"cmp"
	"container/heap"
	"sync"
	"testing/synctest"
	"time"
)

// epoch is when the clock of a synctest bubble starts.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// now returns the true time, measured from the start of the simulation. A store's clock may differ
// from it.
func now() time.Duration { return time.Since(epoch) }

// kernel is the event loop. It runs one event at a time, and only when all goroutines are blocked.
// Because only events modify the world, the result does not depend on how Go schedules the
// goroutines in between.
type kernel struct {
	mu     sync.Mutex
	events events
	count  int
	posted chan struct{}
}

type event struct {
	at    time.Duration
	label string // orders events that goroutines post at the same instant
	n     int    // orders events with the same time and label
	do    func()
}

func newKernel() *kernel { return &kernel{posted: make(chan struct{}, 1)} }

// after schedules an event. Only an event may call it.
func (k *kernel) after(d time.Duration, do func()) { k.add(event{at: now() + max(d, 0), do: do}) }

// post schedules an event for this instant, from any goroutine. Events with the same label must be
// interchangeable.
func (k *kernel) post(label string, do func()) {
	k.add(event{at: now(), label: label, do: do})

	select {
	case k.posted <- struct{}{}:
	default:
	}
}

func (k *kernel) add(e event) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.count++
	e.n = k.count
	heap.Push(&k.events, e)
}

// run executes events until time until, or until done returns true. It reports whether done
// returned true.
func (k *kernel) run(until time.Duration, done func() bool) bool {
	for {
		synctest.Wait()
		if done() {
			return true
		}

		do, next := k.due()
		switch {
		case do != nil:
			do()
		case now() >= until:
			return false
		default:
			k.sleep(min(next, until) - now())
		}
	}
}

// due removes and returns the first event if it is due. Otherwise it returns the time of that
// event.
func (k *kernel) due() (do func(), next time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()

	switch {
	case len(k.events) == 0:
		return nil, never
	case k.events[0].at > now():
		return nil, k.events[0].at
	}
	return heap.Pop(&k.events).(event).do, 0
}

func (k *kernel) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()

	select {
	case <-timer.C:
	case <-k.posted:
	}
}

// events is a min-heap ordered by execution order.
type events []event

func (h events) Len() int      { return len(h) }
func (h events) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *events) Push(e any)   { *h = append(*h, e.(event)) }

func (h events) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].at, h[j].at), cmp.Compare(h[i].label, h[j].label), cmp.Compare(h[i].n, h[j].n)) < 0
}

func (h *events) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]

	return last
}
