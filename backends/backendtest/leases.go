package backendtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease"
)

// Regression tests for bugs that affected only some stores. Those that need a lockrun process are
// in testscripts/servers_test.go.

// skewedStore shifts a store's clock by after, so that tests need not wait for a lease to expire.
type skewedStore struct {
	backends.Store
	after time.Duration
}

func (s *skewedStore) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := s.Store.Load(ctx, names...)
	return items, now.Add(s.after), err
}

func (s *skewedStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	item, now, err := s.Store.Swap(ctx, name, version, data)
	return item, now.Add(s.after), err
}

func (s *skewedStore) Blur() time.Duration { return blur(s.Store) }

func granted(t *testing.T, b backends.Backend, r backends.Request) backends.Lease {
	t.Helper()
	l, err := b.Acquire(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// testLateRepetition retries a request after its lease has expired and another run has acquired the
// same run id. The retry must be refused even though a slot is free.
func testLateRepetition(t *testing.T, open Opener) {
	s := &skewedStore{Store: opened(t, open)}
	b := lease.New(s, backends.Options{})
	first := Request("k")
	first.RunID, first.Slots = "night", 2
	granted(t, b, first)
	s.after = 2 * first.TTL
	second := first
	second.Owner = backends.NewOwner()
	granted(t, b, second)
	_, err := b.Acquire(t.Context(), first)
	if held, ok := errors.AsType[*backends.HeldError](err); !ok || held.Reason != backends.SameRun {
		t.Errorf("the repetition got %v", err)
	}
}

// testLongRun checks that a run is marked as done even if it lasts longer than the retention of
// done-marks.
func testLongRun(t *testing.T, open Opener) {
	s := &skewedStore{Store: opened(t, open)}
	b := lease.New(s, backends.Options{Keep: backends.Keep{DoneAge: time.Hour}})
	r := Request("k")
	r.RunID, r.TTL = "night", 3*time.Hour
	l := granted(t, b, r)
	s.after = 2 * time.Hour
	if err := errors.Join(l.Renew(t.Context(), r.TTL), l.Release(t.Context(), backends.End{Outcome: backends.Succeeded})); err != nil {
		t.Fatal(err)
	}
	r.Owner = backends.NewOwner()
	_, err := b.Acquire(t.Context(), r)
	if _, ok := errors.AsType[*backends.DoneError](err); !ok {
		t.Errorf("the next run got %v", err)
	}
}

// testLostDocument deletes a held key's document. The next token must be higher, and the previous
// holder's renewal must fail.
func testLostDocument(t *testing.T, open Opener) {
	earlier := granted(t, lease.New(opened(t, open), backends.Options{}), Request("k"))
	s := opened(t, open)
	if err := s.Delete(t.Context(), "k/k"); err != nil {
		t.Fatal(err)
	}
	later := granted(t, lease.New(s, backends.Options{}), Request("k"))
	if a, b := earlier.Grant().Token, later.Grant().Token; b <= a {
		t.Errorf("token %d came after %d", b, a)
	}
	if err := earlier.Renew(t.Context(), time.Minute); !errors.Is(err, backends.ErrLost) {
		t.Errorf("the earlier holder's renewal got %v", err)
	}
}

// interrupted is a store that cancels its caller while the first write is in flight. The write is
// applied immediately or, if late is set, when the test calls arrive.
type interrupted struct {
	backends.Store
	interrupt func()
	late      bool
	arrive    func()
}

func (s *interrupted) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if s.arrive != nil {
		return s.Store.Swap(ctx, name, version, data)
	}
	s.arrive = func() { _, _, _ = s.Store.Swap(context.WithoutCancel(ctx), name, version, data) }
	if !s.late {
		s.arrive()
	}
	s.interrupt()
	return backends.Item{}, time.Time{}, context.Canceled
}

// testInterrupted simulates SIGTERM during Acquire on a slow network. No lease may be left behind.
func testInterrupted(t *testing.T, open Opener) {
	for key, late := range map[string]bool{"early": false, "late": true} {
		ctx, cancel := context.WithCancel(t.Context())
		s := &interrupted{Store: opened(t, open), interrupt: cancel, late: late}
		b := lease.New(s, backends.Options{})
		r := Request(key)
		if _, err := b.Acquire(ctx, r); !errors.Is(err, context.Canceled) {
			t.Fatalf("Acquire = %v", err)
		}
		if err := b.Abandon(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		s.arrive()
		granted(t, b, Request(key))
	}
}
