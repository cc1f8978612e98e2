package backendtest

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/lease"
)

// testQueue checks that waiters are served in order, and that a newcomer cannot overtake them.
func testQueue(t *testing.T, open Opener) {
	waiters := int32(20)
	if testing.Short() {
		waiters = 3
	}

	ctx, cancel := context.WithTimeout(t.Context(), 3*waitLimit)
	var all sync.WaitGroup
	defer all.Wait()
	defer cancel()

	s := opened(t, open)
	b := lease.New(s, backends.Options{})
	first := granted(t, b, Request("queue"))

	var served atomic.Int32
	for i := range waiters {
		host := lease.New(opened(t, open), backends.Options{Timeout: waitLimit})
		all.Go(func() {
			l, err := awaitLease(ctx, host, Request("queue"))
			if turn := served.Add(1) - 1; err != nil || turn != i {
				t.Errorf("waiter %d got turn %d: %v", i, turn, err)
			}
			if err == nil {
				Release(t, l)
			}
		})

		Await(t, "a waiter to take its place", func() bool {
			names, _ := s.List(ctx, "q/queue/")
			return len(names) > int(i)
		})
	}

	Release(t, first)
	newcomer := Request("queue")
	for retry.Sleep(ctx, 20*time.Millisecond) {
		l, err := b.Acquire(ctx, newcomer)
		if err != nil {
			continue
		}

		if n := served.Load(); n < waiters {
			t.Errorf("a newcomer passed %d waiters", waiters-n)
		}
		Release(t, l)
		all.Wait()
		return
	}
	t.Error("the newcomer never got its turn")
}

func awaitLease(ctx context.Context, b backends.Backend, r backends.Request) (backends.Lease, error) {
	for {
		if err := retry.UntilAnswered(ctx, func() error { return b.Wait(ctx, r) }); err != nil {
			return nil, err
		}

		l, err := b.Acquire(ctx, r)
		if err == nil || backends.IsPermanent(err) {
			return l, err
		}
	}
}

// testStop requests a stop after the holder has started waiting for stop requests and has renewed
// its lease.
func testStop(t *testing.T, open Opener) {
	if testing.Short() {
		return
	}

	operator := core.Of(lease.New(opened(t, open), backends.Options{}))
	l := Acquire(t, opened(t, open), "stopped")

	var holder sync.WaitGroup
	holder.Go(func() {
		reason, err := core.LeaseOf(l).AwaitStop(Within(t, waitLimit))
		if reason != "by ops" {
			t.Errorf("AwaitStop = %q, %v", reason, err)
		}
	})

	if _, ok := opened(t, open).(backends.Watcher); ok {
		time.Sleep(1100 * time.Millisecond)
	}
	Renew(t, l)
	if _, err := operator.RequestStop(t.Context(), "stopped", 0, "by ops"); err != nil {
		t.Error(err)
	}

	holder.Wait()
	Release(t, l)
}

// testForget checks that Forget removes all of a key's documents, except possibly its main
// document.
func testForget(t *testing.T, open Opener) {
	s := opened(t, open)
	past := lease.New(&skewedStore{Store: s, after: -time.Minute}, backends.Options{})
	r := Request("k")
	r.RunID = "night"
	before := granted(t, past, r)
	Release(t, before)
	for _, name := range []string{"h/k/0", "o/k/0-1", "r/k/0001/ab", "s/k/0-1", "t/k/00001", "s/k2/0-1"} {
		put(t, s, name, "", "{}")
	}

	b := lease.New(s, backends.Options{Timeout: waitLimit})
	if err := core.Of(b).Forget(t.Context(), "k", nil); err != nil {
		t.Fatal(err)
	}

	var left []string
	for _, dir := range []string{"h/", "o/", "r/", "s/", "t/"} {
		names, err := s.List(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		left = append(left, names...)
	}

	// Without a conditional delete, documents with tick ranges are emptied instead of removed.
	if items, _, err := s.Load(t.Context(), "t/k/00001"); err == nil && string(items[0].Data) == "\n" {
		left = slices.DeleteFunc(left, func(name string) bool { return name == items[0].Name })
	}
	if !slices.Equal(left, []string{"s/k2/0-1"}) {
		t.Errorf("left: %v", left)
	}

	granted(t, b, r)
}
