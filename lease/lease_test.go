package lease

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// host returns a new backend on s, which simulates a separate host.
func host(s backends.Store) public { return New(s, backends.Options{}).(public) }

// counted is a store that counts requests and syncs.
type counted struct {
	*memory.Store
	n, syncs atomic.Int32
}

func (c *counted) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	c.n.Add(1)
	return c.Store.Load(ctx, names...)
}

func (c *counted) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	c.n.Add(1)
	return c.Store.Swap(ctx, name, version, data)
}

func (c *counted) List(ctx context.Context, prefix string) ([]string, error) {
	c.n.Add(1)
	return c.Store.List(ctx, prefix)
}

func (c *counted) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	c.n.Add(1)
	return c.Store.ListFrom(ctx, prefix, after, limit)
}

func (c *counted) Sync(context.Context) error { c.syncs.Add(1); return nil }

// Each request is a round trip, so adding one must be a deliberate choice. Only a done-mark
// requires a sync to disk.
func TestRequestsPerOperation(t *testing.T) {
	s := &counted{Store: memory.New(nil)}
	took := func(what string, requests, syncs int32) {
		t.Helper()
		if n, synced := s.n.Swap(0), s.syncs.Swap(0); n != requests || synced != syncs {
			t.Errorf("%s took %d requests and %d syncs, want %d and %d", what, n, synced, requests, syncs)
		}
	}
	l := Acquired(t, host(s), Request(""))
	took("acquire", 2, 0)
	testutil.Check(t, l.Renew(t.Context(), time.Minute))
	took("renew", 1, 0)
	wantHeld(t, s)
	took("skip", 1, 0)
	testutil.Check(t, l.Release(t.Context(), Success))
	took("release", 1, 0)
	Ran(t, host(s), Request("tick"), backends.End{Outcome: backends.Failed})
	took("a failure with a run id", 3, 0)
	Ran(t, host(s), Request("tick"), Success)
	took("a success with a run id", 3, 1)
	testutil.Check(t, host(s).MarkDone(t.Context(), backends.Record{Key: "k", RunID: "manual", Owner: backends.NewOwner()}))
	took("a manual done-mark", 2, 1)
}

// wantHeld checks that another host is refused, and that the refusal reports at most one TTL
// remaining.
func wantHeld(t *testing.T, s backends.Store) {
	t.Helper()
	_, err := host(s).Acquire(t.Context(), Request(""))
	if held, ok := errors.AsType[*backends.HeldError](err); !ok || held.Left <= 0 || held.Left > time.Minute {
		t.Errorf("another host got %+v", err)
	}
}

// Expiry must not depend on any host's clock, and a forward jump of the store's clock must not
// expire a lease that was renewed after the jump.
func TestLeaseSurvivesClockSkewAndJumps(t *testing.T) {
	for _, off := range []time.Duration{-9 * time.Hour, 0, 9 * time.Hour} {
		s := memory.New(func() time.Time { return time.Now().Add(off) })
		l := Acquired(t, host(s), Request(""))
		wantHeld(t, s)
		off += 35 * time.Second
		testutil.Check(t, l.Renew(t.Context(), time.Minute))
		off += 35 * time.Second
		wantHeld(t, s)
	}
}

// A release must wake exactly one waiter: the one that has waited longest.
func TestWaitersAreWokenInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		l := Acquired(t, host(s), Request(""))
		const waiting = 50
		woken := make(chan int, waiting)
		leases := make(chan backends.Lease, waiting)
		for i := range waiting {
			b, r := host(s), Request("")
			go func() {
				for b.Wait(t.Context(), r) == nil {
					woken <- i
					if l, err := b.Acquire(t.Context(), r); err == nil {
						leases <- l
						return
					}
				}
			}()
			time.Sleep(10 * time.Millisecond)
		}
		states, err := host(s).Status(t.Context(), "k")
		if err != nil || *states[0].Waiters != waiting {
			t.Errorf("%v waiters, %v", states[0].Waiters, err)
		}
		for i := range waiting {
			time.Sleep(time.Second)
			testutil.Check(t, l.Release(t.Context(), Success))
			l = <-leases
			if synctest.Wait(); len(woken) != 1 {
				t.Errorf("%d runs were woken for release %d", len(woken), i)
			}
			if who := <-woken; who != i {
				t.Errorf("run %d was woken instead of %d", who, i)
			}
		}
	})
}

func TestTTLTooShortForClockUncertaintyIsRejected(t *testing.T) {
	b := host(remote{memory.New(nil)})
	r := Request("")
	Acquired(t, b, r)
	r.TTL = 4 * time.Second
	var usage *backends.UsageError
	if _, err := b.Acquire(t.Context(), r); !errors.As(err, &usage) {
		t.Errorf("a TTL of 4s: got %v, want a UsageError", err)
	}
}

// distant wraps s in a store whose reads have slow responses.
func distant(s backends.Store) backends.Store {
	return &hookstore.Store{Store: s, OnLoad: func(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
		defer time.Sleep(150 * time.Millisecond)
		return s.Load(ctx, names...)
	}}
}

// Mistaking a slow response for a clock jump would repeat the unlock, which would then find no
// lease to break.
func TestSlowResponseIsNotMistakenForClockJump(t *testing.T) {
	b := host(distant(memory.New(nil)))
	Acquired(t, b, Request(""))
	if broken, err := b.Break(t.Context(), "k", 0, "ann"); err != nil || len(broken) != 1 {
		t.Errorf("unlock: %+v, %v", broken, err)
	}
}

// Distinct keys must never collide, however a store normalises document names.
func TestOddKeys(t *testing.T) {
	keys := []string{"\x01", " job", "'", "-rf", "..", "/a", "0", "Job", "a\nb", "a b", "a%2Fb", "a/b", "jo\u0308b", "job", "job ", "j\u00f6b", "{a}{b}", strings.Repeat("k", 255)}
	slices.Sort(keys)
	b := host(memory.New(nil))
	for _, key := range keys {
		r := Request("run")
		r.Key = key
		Ran(t, b, r, Success)
		WantHistory(t, b, backends.Query{Key: key}, 1)
	}
	states, err := b.Status(t.Context())
	if !slices.EqualFunc(states, keys, func(s backends.State, key string) bool { return s.Key == key }) {
		t.Errorf("%+v, %v", states, err)
	}
	for _, key := range []string{"", "a\x00b", "\xff", strings.Repeat("k", 256)} {
		if b.Pause(t.Context(), key, backends.Pause{}) == nil || b.Record(t.Context(), backends.Record{Key: key}) == nil {
			t.Errorf("%.9q was accepted as a key", key)
		}
	}
}

// An unknown result must never be reported as a refusal or a lost lease.
func TestUnknownResultsAreNotReportedAsRefusals(t *testing.T) {
	s := memory.New(nil)
	b, closed := host(s), host(s)
	l := Acquired(t, b, Request(""))
	testutil.Check(t, closed.Close())
	foreign, _, err := s.Swap(t.Context(), storage.KeyName("foreign"), "", []byte("not ours"))
	testutil.Check(t, err)
	r := Request("")
	r.Key = "foreign"
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for what, f := range map[string]func() error{
		"a foreign document": func() error { _, err := b.Acquire(t.Context(), r); return err },
		"a closed backend":   func() error { _, err := closed.Acquire(t.Context(), Request("")); return err },
		"Acquire":            func() error { _, err := b.Acquire(ended, Request("")); return err },
		"Renew":              func() error { return l.Renew(ended, time.Minute) },
		"Release":            func() error { return l.Release(ended, backends.End{Outcome: backends.Failed}) },
		"Abandon":            func() error { return b.Abandon(ended, backends.Request{Key: "k", Owner: l.(*held).slot.Owner}) },
		"Attach":             func() error { _, err := b.Attach(ended, "k", l.Grant().Token); return err },
		"Status":             func() error { _, err := b.Status(ended); return err },
		"History":            func() error { _, err := b.History(ended, backends.Query{}); return err },
		"Break":              func() error { _, err := b.Break(ended, "k", 0, "ann"); return err },
		"Pause":              func() error { return b.Pause(ended, "k", backends.Pause{}) },
		"Resume":             func() error { return b.Resume(ended, "k") },
		"Now":                func() error { _, err := b.Now(ended); return err },
	} {
		if err := f(); err == nil || backends.IsRefusal(err) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if items, _, _ := s.Load(t.Context(), foreign.Name); string(items[0].Data) != "not ours" {
		t.Errorf("the foreign document was changed to %s", items[0].Data)
	}
}

// remote is a store whose writes take 20 ms, and whose clock has an uncertainty of one second.
type remote struct{ backends.Store }

func (s remote) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	time.Sleep(10 * time.Millisecond)
	defer time.Sleep(10 * time.Millisecond)
	return s.Store.Swap(ctx, name, version, data)
}

func (remote) Blur() time.Duration { return time.Second }

// All slots are in one document, so their renewals compete.
func TestFiftyHoldersRenewTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := remote{memory.New(nil)}
		var all sync.WaitGroup
		start := make(chan struct{})
		for range 50 {
			r := Request("")
			r.Slots = 50
			l := Acquired(t, host(s), r)
			all.Go(func() {
				<-start
				ctx, cancel := context.WithTimeout(t.Context(), backends.DefaultTimeout)
				defer cancel()
				if err := l.Renew(ctx, time.Minute); err != nil {
					t.Error(err)
				}
			})
		}
		close(start)
		all.Wait()
	})
}

// mute wraps s in a store whose reads hang, as on a connection that a firewall has dropped.
func mute(s backends.Store) backends.Store {
	return &hookstore.Store{Store: s, OnLoad: func(ctx context.Context, _ ...string) ([]backends.Item, time.Time, error) {
		<-ctx.Done()
		return nil, time.Time{}, ctx.Err()
	}}
}

func TestWaitTimesOutOnUnresponsiveConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		err := New(mute(memory.New(nil)), backends.Options{Timeout: time.Second}).Wait(ctx, Request(""))
		if err == nil || time.Since(began) != time.Second {
			t.Errorf("Wait = %v after %v", err, time.Since(began))
		}
	})
}

// Cancellation by SIGTERM must not abort a write, which would break the connection that Abandon
// needs. If no lease was requested, Abandon must send no request.
func TestInterruptedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &counted{Store: memory.New(nil)}
		b, r := host(remote{s}), Request("")
		if err := b.Abandon(t.Context(), r); err != nil || s.n.Load() != 0 {
			t.Errorf("Abandon without a lease took %d requests: %v", s.n.Load(), err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Millisecond, cancel)
		if _, err := b.Acquire(ctx, r); err != nil {
			t.Errorf("cancellation aborted the write: %v", err)
		}
		s.n.Store(0)
		if err := b.Abandon(t.Context(), r); err != nil || s.n.Load() != 1 {
			t.Errorf("Abandon took %d requests: %v", s.n.Load(), err)
		}
	})
}
