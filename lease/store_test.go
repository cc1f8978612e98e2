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
)

// counted counts the exchanges with a store.
type counted struct {
	*memory.Store
	n atomic.Int32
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

// Each exchange is a round trip, so an added one has to be on purpose.
func TestExchanges(t *testing.T) {
	s := &counted{Store: memory.New(nil)}
	a, b := New(s, backends.Options{}), New(s, backends.Options{})
	count := func(what string, want int32, f func() error) {
		t.Helper()
		s.n.Store(0)
		if err := f(); err != nil && !backends.Positive(err) {
			t.Fatal(err)
		}
		if n := s.n.Load(); n != want {
			t.Errorf("%s took %d exchanges, want %d", what, n, want)
		}
	}
	var l backends.Lease
	acquire := func(id string) func() error {
		return func() (err error) { l, err = a.Acquire(t.Context(), request(id)); return err }
	}
	release := func() error { return l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}) }
	count("acquire", 2, acquire(""))
	count("renew", 1, func() error { return l.Renew(t.Context(), time.Minute) })
	count("skip", 1, func() error { _, err := b.Acquire(t.Context(), request("")); return err })
	count("release", 1, release)
	count("acquire with a run id", 2, acquire("tick"))
	count("release with a run id", 1, release)
}

// Whoever sets the server's clock forward must not make a lease end that was renewed a moment ago.
func TestARenewalSurvivesAJumpOfTheClock(t *testing.T) {
	var jump time.Duration
	s := memory.New(func() time.Time { return time.Now().Add(jump) })
	l, err := New(s, backends.Options{}).Acquire(t.Context(), request(""))
	if err != nil {
		t.Fatal(err)
	}
	jump = 50 * time.Second
	if err := l.Renew(t.Context(), time.Minute); err != nil {
		t.Fatal(err)
	}
	jump += 50 * time.Second
	var held *backends.HeldError
	if _, err := New(s, backends.Options{}).Acquire(t.Context(), request("")); !errors.As(err, &held) {
		t.Errorf("another has the key: %v", err)
	}
}

// A release must wake one waiting run, and the one that has waited longest.
func TestWaitingRunsStandInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		l, err := New(s, backends.Options{}).Acquire(t.Context(), request(""))
		if err != nil {
			t.Fatal(err)
		}
		const waiting = 50
		woken := make(chan int, waiting)
		leases := make(chan backends.Lease, waiting)
		for i := range waiting {
			b, r := New(s, backends.Options{}), request("")
			go func() {
				for {
					if err := b.Wait(t.Context(), r); err != nil {
						return
					}
					woken <- i
					if l, err := b.Acquire(t.Context(), r); err == nil {
						leases <- l
						return
					}
				}
			}()
			time.Sleep(10 * time.Millisecond)
		}
		states, err := New(s, backends.Options{}).Status(t.Context(), "k")
		if err != nil || *states[0].Waiters != waiting {
			t.Errorf("%v waiters, %v", states[0].Waiters, err)
		}
		for i := range waiting {
			time.Sleep(time.Second)
			if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
				t.Fatal(err)
			}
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

// A waiting run that was killed leaves its place behind. That holds nobody up for long, and is not counted for long.
func TestADeadPlaceInLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		l, err := New(s, backends.Options{}).Acquire(t.Context(), request(""))
		if err != nil {
			t.Fatal(err)
		}
		dead := New(s, backends.Options{}).(*backend)
		if _, err := dead.stand(t.Context(), request(""), moment{now: time.Now(), late: time.Now()}); err != nil {
			t.Fatal(err)
		}
		got := make(chan error)
		go func() { got <- New(s, backends.Options{}).Wait(t.Context(), request("")) }()
		time.Sleep(time.Second)
		if err := l.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
			t.Fatal(err)
		}
		released := time.Now()
		if err := <-got; err != nil || time.Since(released) > placeLook {
			t.Errorf("woken after %v, %v", time.Since(released), err)
		}
	})
}

// sundial is a store whose clock has only whole seconds.
type sundial struct{ backends.Store }

func (sundial) Blur() time.Duration { return time.Second }

func TestALeaseIsNotTooShortForTheClock(t *testing.T) {
	b := New(sundial{memory.New(nil)}, backends.Options{})
	r := request("")
	if _, err := b.Acquire(t.Context(), r); err != nil {
		t.Error(err)
	}
	r.TTL = 4 * time.Second
	var usage *backends.UsageError
	if _, err := b.Acquire(t.Context(), r); !errors.As(err, &usage) {
		t.Errorf("a TTL of 4s is answered by %v", err)
	}
}

// distant is a store whose answers take long.
type distant struct{ backends.Store }

func (s distant) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	defer time.Sleep(150 * time.Millisecond)
	return s.Store.Load(ctx, names...)
}

// What was done is not done again, and then told as nothing to do.
func TestASlowAnswerIsNoClockThatWasSet(t *testing.T) {
	b := New(distant{memory.New(nil)}, backends.Options{})
	if _, err := b.Acquire(t.Context(), request("")); err != nil {
		t.Fatal(err)
	}
	if broken, err := b.Break(t.Context(), "k", 0, "ann"); err != nil || len(broken) != 1 {
		t.Errorf("unlock: %+v, %v", broken, err)
	}
}

// KEY-02, KEY-03: no key is taken for another, whatever a store makes of names.
func TestOddKeys(t *testing.T) {
	keys := []string{"\x01", " job", "'", "-rf", "..", "/a", "0", "Job", "a\nb", "a b", "a%2Fb", "a/b", "jo\u0308b", "job", "job ", "j\u00f6b", "{a}{b}", strings.Repeat("k", 255)}
	slices.Sort(keys)
	b := New(memory.New(nil), backends.Options{})
	for _, key := range keys {
		r := request("run")
		r.Key = key
		l, err := b.Acquire(t.Context(), r)
		if err == nil {
			err = l.Release(t.Context(), backends.End{Outcome: backends.Succeeded})
		}
		records, _ := b.History(t.Context(), backends.Query{Key: key})
		if err != nil || len(records) != 1 || records[0].Key != key {
			t.Errorf("%q: %v, %+v", key, err, records)
		}
	}
	states, err := b.Status(t.Context())
	if err != nil || len(states) != len(keys) {
		t.Fatalf("%+v, %v", states, err)
	}
	for i, s := range states {
		if s.Key != keys[i] {
			t.Errorf("%q is listed instead of %q", s.Key, keys[i])
		}
	}
	for _, key := range []string{"", "a\x00b", "\xff", strings.Repeat("k", 256)} {
		if b.Pause(t.Context(), key, backends.Pause{}) == nil || b.Record(t.Context(), backends.Record{Key: key}) == nil {
			t.Errorf("%.9q is a key", key)
		}
	}
}

// What is not known is never reported as a refusal or a loss.
func TestUnknownAnswers(t *testing.T) {
	s := memory.New(nil)
	b, closed := New(s, backends.Options{}), New(s, backends.Options{})
	l, err := b.Acquire(t.Context(), request(""))
	if err = errors.Join(err, closed.Close()); err != nil {
		t.Fatal(err)
	}
	foreign, now, err := s.Swap(t.Context(), KeyName("foreign"), "", []byte("not ours"))
	if err != nil || now.IsZero() {
		t.Fatal(err)
	}
	r := request("")
	r.Key = "foreign"
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for what, f := range map[string]func() error{
		"somebody's document": func() error { _, err := b.Acquire(t.Context(), r); return err },
		"a closed backend":    func() error { _, err := closed.Acquire(t.Context(), request("")); return err },
		"Acquire":             func() error { _, err := b.Acquire(ended, request("")); return err },
		"Renew":               func() error { return l.Renew(ended, time.Minute) },
		"Release":             func() error { return l.Release(ended, backends.End{Outcome: backends.Failed}) },
		"Abandon":             func() error { return b.Abandon(ended, backends.Request{Key: "k", Owner: l.(*held).slot.Owner}) },
		"Attach":              func() error { _, err := b.Attach(ended, "k", l.Grant().Token); return err },
		"Status":              func() error { _, err := b.Status(ended); return err },
		"History":             func() error { _, err := b.History(ended, backends.Query{}); return err },
		"Break":               func() error { _, err := b.Break(ended, "k", 0, "ann"); return err },
		"Pause":               func() error { return b.Pause(ended, "k", backends.Pause{}) },
		"Resume":              func() error { return b.Resume(ended, "k") },
		"Now":                 func() error { _, err := b.Now(ended); return err },
	} {
		if err := f(); err == nil || backends.Positive(err) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if items, _, _ := s.Load(t.Context(), foreign.Name); string(items[0].Data) != "not ours" {
		t.Errorf("somebody's document is now %s", items[0].Data)
	}
}

// No host's clock decides.
func TestHostsWithWrongClocks(t *testing.T) {
	for _, off := range []time.Duration{-9 * time.Hour, 9 * time.Hour} {
		s := memory.New(func() time.Time { return time.Now().Add(off) })
		if _, err := New(s, backends.Options{}).Acquire(t.Context(), request("")); err != nil {
			t.Fatal(err)
		}
		var held *backends.HeldError
		if _, err := New(s, backends.Options{}).Acquire(t.Context(), request("")); !errors.As(err, &held) || held.Left <= 0 || held.Left > time.Hour {
			t.Errorf("a clock that is %v off: %+v", off, err)
		}
	}
}

// remote is a store with a round trip of 20 ms.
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
			r := request("")
			r.Slots = 50
			l, err := New(s, backends.Options{}).Acquire(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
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

// mute is a store on a connection that a firewall has dropped.
type mute struct{ backends.Store }

func (mute) Load(ctx context.Context, _ ...string) ([]backends.Item, time.Time, error) {
	<-ctx.Done()
	return nil, time.Time{}, ctx.Err()
}

func TestAWaiterGivesUpOnASilentConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		began := time.Now()
		err := New(mute{memory.New(nil)}, backends.Options{Timeout: time.Second}).Wait(ctx, request(""))
		if err == nil || time.Since(began) != time.Second {
			t.Errorf("Wait = %v after %v", err, time.Since(began))
		}
	})
}

// TERM must not break the connection that is needed to give the lease back, nor cause requests if nothing was taken.
func TestInterruptedRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &counted{Store: memory.New(nil)}
		b, r := New(remote{s}, backends.Options{}), request("")
		if err := b.Abandon(t.Context(), r); err != nil || s.n.Load() != 0 {
			t.Errorf("giving back nothing took %d exchanges: %v", s.n.Load(), err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(5*time.Millisecond, cancel)
		if _, err := b.Acquire(ctx, r); err != nil {
			t.Errorf("the write was cut off: %v", err)
		}
		s.n.Store(0)
		if err := b.Abandon(t.Context(), r); err != nil || s.n.Load() != 1 {
			t.Errorf("giving back took %d exchanges: %v", s.n.Load(), err)
		}
	})
}
