package backendtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease"
)

// Each of these cases once failed on some stores and passed on others. Those that need a whole process are in
// testscripts/servers_test.go.

// future is a store as it will be after some time, so that no test has to wait for a lease to run out.
type future struct {
	backends.Store
	after time.Duration
}

func (s *future) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := s.Store.Load(ctx, names...)
	return items, now.Add(s.after), err
}

func (s *future) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	item, now, err := s.Store.Swap(ctx, name, version, data)
	return item, now.Add(s.after), err
}

func (s *future) Blur() time.Duration { return blur(s.Store) }

func granted(t *testing.T, b backends.Backend, r backends.Request) backends.Lease {
	t.Helper()
	l, err := b.Acquire(t.Context(), r)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// testLateRepetition repeats a request after its lease ran out and another run took up its run id. A slot is still free.
func testLateRepetition(t *testing.T, open Opener) {
	s := &future{Store: opened(t, open)}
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

// testLongRun has a run that takes longer than done-marks are kept.
func testLongRun(t *testing.T, open Opener) {
	s := &future{Store: opened(t, open)}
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

// testLostDocument checks that the next token is higher, and that the earlier holder finds out at its next renewal.
func testLostDocument(t *testing.T, open Opener) {
	earlier := granted(t, lease.New(opened(t, open), backends.Options{}), Request("k"))
	s := opened(t, open)
	if err := s.Delete(t.Context(), lease.KeyName("k")); err != nil {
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

// interrupted is a store whose caller is interrupted while its first write is on the way. The write arrives at once, or
// when the test calls arrive.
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

// testInterrupted is TERM on a slow network. It must leave no lease behind.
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
