package holder

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// sharedStore is an in-memory store that several simulated hosts share.
type sharedStore struct{ *memory.Store }

func newStore() *sharedStore { return &sharedStore{memory.New(nil)} }

// Open returns a new backend for the store, as used by one host.
func (s *sharedStore) Open() core.Backend { return core.Of(lease.New(s.Store, backends.Options{})) }

// faultyBackend injects faults into a real backend. An error from before fails the nth Acquire
// without sending it, and an error from after simulates a lost response to a successful Acquire.
// Wait always fails.
type faultyBackend struct {
	core.Backend
	before    func(ctx context.Context, n int) error
	after     func(n int) error
	n         int
	abandoned int
}

func (f *faultyBackend) Acquire(ctx context.Context, r core.Request) (backends.Lease, error) {
	f.n++
	if f.before != nil {
		if err := f.before(ctx, f.n); err != nil {
			return nil, err
		}
	}
	l, err := f.Backend.Acquire(ctx, r)
	if f.after != nil && err == nil {
		if err := f.after(f.n); err != nil {
			return nil, err
		}
	}
	return l, err
}

func (*faultyBackend) Wait(context.Context, core.Request) error { return errNoResponse }

func (f *faultyBackend) Abandon(ctx context.Context, r backends.Request) error {
	f.abandoned++
	return f.Backend.Abandon(ctx, r)
}

// virtualClock returns a clock that starts at zero and follows synctest's fake time.
func virtualClock() func() time.Duration {
	start := time.Now()
	return func() time.Duration { return time.Since(start) }
}

var errNoResponse = errors.New("no answer")

// acquisition holds the arguments of Acquire.
type acquisition struct {
	Options
	Backend core.Backend
	Request backends.Request
}

func (a *acquisition) Acquire(ctx context.Context) (Answer, error) {
	return Acquire(ctx, a.Backend, a.Request, a.Options)
}

func newAcquisition(b core.Backend, ttl, wait time.Duration) *acquisition {
	return &acquisition{Backend: b, Options: Options{Wait: wait, Clock: virtualClock()},
		Request: backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "h", TTL: ttl, Slots: 1}}
}

func hold(t *testing.T, b core.Backend, ttl time.Duration) backends.Lease {
	t.Helper()
	l, err := b.Acquire(t.Context(), core.Plain(newAcquisition(b, ttl, 0).Request))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func wantFree(t *testing.T, b core.Backend) {
	t.Helper()
	s, err := b.Status(t.Context(), "k")
	if err != nil || s[0].State != backends.Free {
		t.Errorf("key is %q, %v; want free", s[0].State, err)
	}
}

func TestLostReplyIsRecognisedAsOwnLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		b := &faultyBackend{Backend: store.Open(), after: func(n int) error {
			if n == 1 {
				time.Sleep(2 * time.Second)
				return errNoResponse
			}
			return nil
		}}
		a := newAcquisition(b, time.Minute, 0)
		g, err := a.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if g.Lease.AskedAt < 2*time.Second {
			t.Errorf("lease counted from %v, which is before the successful request was sent", g.Lease.AskedAt)
		}
		if g.Lease.Grant.Token == 0 || b.n != 2 {
			t.Errorf("grant %+v after %d requests", g.Lease.Grant, b.n)
		}
	})
}

// A request with an unknown outcome must not count as a skip or leave a lease behind. If the store
// has never responded, Acquire must fail promptly regardless of the wait limit.
func TestAcquireWithUnknownOutcome(t *testing.T) {
	hangs := func(ctx context.Context, _ int) error { <-ctx.Done(); return ctx.Err() }
	for want, b := range map[string]*faultyBackend{
		"no answer":         {after: func(int) error { return errNoResponse }},
		"deadline exceeded": {before: hangs},
		// The last try's timeout must not mask this error.
		"connection refused": {before: func(ctx context.Context, n int) error {
			if n < 3 {
				return errors.New("connection refused")
			}
			return hangs(ctx, n)
		}},
		"no table": {after: func(int) error { return &backends.Error{Err: errors.New("no table"), Permanent: true} }},
		"the response took 1s, longer than the lease TTL of 900ms; use a longer TTL": {after: func(int) error { time.Sleep(time.Second); return nil }},
	} {
		synctest.Test(t, func(t *testing.T) {
			b.Backend = newStore().Open()
			a := newAcquisition(b, 900*time.Millisecond, Forever)
			a.OnOutage = func(error) { t.Fatal("the run waits for a store that has never responded") }
			_, err := a.Acquire(t.Context())
			if !isUnanswered(err) || !strings.Contains(err.Error(), want) || a.Now() > 6*time.Second || b.abandoned != 1 || backends.IsPermanent(err) && b.n != 1 {
				t.Errorf("%s: %v after %v and %d requests, abandoned %d times", want, err, a.Now(), b.n, b.abandoned)
			}
			wantFree(t, b)
		})
	}
}

func TestWaiterGetsTheLeaseWhenItIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		l := hold(t, store.Open(), time.Hour)
		go func() {
			time.Sleep(90 * time.Second)
			_ = l.Release(context.Background(), backends.End{Outcome: backends.Succeeded})
		}()
		a := newAcquisition(store.Open(), time.Minute, Forever)
		var calls atomic.Int32
		a.OnWait = func(*backends.HeldError) { calls.Add(1) }
		if _, err := a.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}
		if a.Now() != 90*time.Second || calls.Load() != 2 { // at the start, and after a minute
			t.Errorf("granted after %v, OnWait called %d times", a.Now(), calls.Load())
		}
	})
}

func TestWaitingWithoutNotificationBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		hold(t, store.Open(), time.Hour)
		b := &faultyBackend{Backend: store.Open()}
		a := newAcquisition(b, time.Minute, 3*time.Minute)
		a.Request.Waited = time.Minute // already spent waiting for another store
		_, err := a.Acquire(t.Context())
		if !errors.As(err, new(*backends.HeldError)) || a.Now() != 2*time.Minute {
			t.Errorf("%v after %v, want a skip after two minutes", err, a.Now())
		}
		if b.n < 120 || b.n > 270 {
			t.Errorf("got %d requests in two minutes, want about one per second", b.n)
		}
		recs, err := b.History(t.Context(), backends.Query{})
		if err != nil || len(recs) != 1 || recs[0].Waited != 3*time.Minute {
			t.Errorf("history %+v, %v; want one skip that waited three minutes", recs, err)
		}
	})
}

// withOutage wraps b so that every Acquire after the first fails or hangs, until back has elapsed.
func withOutage(b core.Backend, back time.Duration) *faultyBackend {
	now := virtualClock()
	return &faultyBackend{Backend: b, before: func(ctx context.Context, n int) error {
		switch {
		case n == 1 || now() >= back:
			return nil
		case n%2 == 0:
			return errNoResponse
		}
		<-ctx.Done()
		return ctx.Err()
	}}
}

func TestWaitOutlastsAnOutage(t *testing.T) {
	for _, wait := range []time.Duration{10 * time.Minute, Forever} {
		synctest.Test(t, func(t *testing.T) {
			store := newStore()
			l := hold(t, store.Open(), time.Hour)
			b := withOutage(store.Open(), 2*time.Minute)
			time.AfterFunc(time.Minute, func() { _ = l.Release(context.Background(), backends.End{Outcome: backends.Succeeded}) })
			a := newAcquisition(b, time.Minute, wait)
			calls := 0
			a.OnOutage = func(error) { calls++ }
			if _, err := a.Acquire(t.Context()); err != nil {
				t.Fatalf("wait %v: %v after %v", wait, err, a.Now())
			}
			if a.Now() < 2*time.Minute || a.Now() > 2*time.Minute+10*time.Second || calls != 1 || b.abandoned != 0 {
				t.Errorf("granted after %v, OnOutage called %d times, abandoned %d times", a.Now(), calls, b.abandoned)
			}
		})
	}
}

func TestAnOutageDoesNotMakeAWaitLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		hold(t, store.Open(), time.Hour)
		b := withOutage(store.Open(), time.Hour)
		a := newAcquisition(b, time.Minute, time.Minute)
		_, err := a.Acquire(t.Context())
		if !isUnanswered(err) || !errors.Is(err, errNoResponse) || a.Now() < time.Minute || a.Now() > 66*time.Second || b.abandoned != 1 {
			t.Errorf("%v after %v, abandoned %d times", err, a.Now(), b.abandoned)
		}
	})
}

func TestWhatEndsAWaitDuringAnOutage(t *testing.T) {
	permanent := &backends.Error{Op: "acquire", Backend: "b", Err: errors.New("no table"), Permanent: true}
	for name, c := range map[string]struct {
		why      error
		signalAt time.Duration // when a signal cancels the wait
		within   time.Duration
	}{
		"permanent": {why: permanent, signalAt: time.Hour, within: 121 * time.Second},
		"signal":    {why: errNoResponse, signalAt: 20 * time.Second, within: 20 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			store := newStore()
			hold(t, store.Open(), time.Hour)
			b := &faultyBackend{Backend: store.Open(), before: func(_ context.Context, n int) error {
				if n == 1 {
					return nil
				}
				return c.why
			}}
			ctx, cancel := context.WithCancel(t.Context())
			defer time.AfterFunc(c.signalAt, cancel).Stop()
			a := newAcquisition(b, time.Minute, Forever)
			_, err := a.Acquire(ctx)
			if !errors.Is(err, c.why) || a.Now() > c.within || b.abandoned != 1 {
				t.Errorf("%s: %v after %v, abandoned %d times", name, err, a.Now(), b.abandoned)
			}
		})
	}
}

func TestCancelEndsTheWaitImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		hold(t, store.Open(), time.Hour)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(10*time.Second, cancel)
		a := newAcquisition(store.Open(), time.Minute, Forever)
		if _, err := a.Acquire(ctx); !errors.As(err, new(*backends.HeldError)) || a.Now() != 10*time.Second {
			t.Errorf("%v after %v", err, a.Now())
		}

		if rec := lastRecord(t, store); rec.Outcome != backends.Skipped || rec.Waited != 10*time.Second {
			t.Errorf("the wait was recorded as %+v", rec)
		}
	})
}

// If connecting to the store is slow, a shutdown signal can arrive before the first request.
func TestCancelBeforeTheFirstRequestSendsNothing(t *testing.T) {
	b := &faultyBackend{Backend: newStore().Open()}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	g, err := newAcquisition(b, time.Minute, 0).Acquire(ctx)
	if g.Lease != nil || err == nil || b.n != 0 || b.abandoned != 0 {
		t.Errorf("lease %v, %v after %d requests, abandoned %d times", g.Lease, err, b.n, b.abandoned)
	}
}

func lastRecord(t *testing.T, store *sharedStore) backends.Record {
	t.Helper()

	records, err := store.Open().History(t.Context(), backends.Query{Limit: 1})
	if err != nil || len(records) == 0 {
		t.Fatalf("the history is %v, %v", records, err)
	}
	return records[0]
}

func TestStandbyWaitsOnlyForItsOwnRunID(t *testing.T) {
	for running, wait := range map[string]time.Duration{"tonight": time.Minute, "last night": 0} {
		synctest.Test(t, func(t *testing.T) {
			store := newStore()
			mustAcquire(t, store.Open(), time.Hour, running)

			standby := newAcquisition(store.Open(), time.Minute, 0)
			standby.Standby = time.Minute
			standby.Request.RunID = "tonight"
			_, err := standby.Acquire(t.Context())

			if !errors.As(err, new(*backends.HeldError)) || standby.Now() != wait || lastRecord(t, store).Outcome != backends.Skipped {
				t.Errorf("while %s runs: %v after %v", running, err, standby.Now())
			}
		})
	}
}

func TestReplacerWithoutAWaitGivesUpInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newStore()
		running := newAcquisition(store.Open(), 2*time.Hour, 0)
		running.Request.Stoppable = true
		if _, err := running.Acquire(t.Context()); err != nil {
			t.Fatal(err)
		}

		replacer := newAcquisition(withOutage(store.Open(), time.Hour), time.Minute, 0)
		replacer.Request.Replace = true

		if _, err := replacer.Acquire(t.Context()); !isUnanswered(err) || replacer.Now() > time.Minute {
			t.Errorf("%v after %v", err, replacer.Now())
		}
	})
}

func mustAcquire(t *testing.T, store core.Backend, ttl time.Duration, runID string) *Lease {
	t.Helper()

	a := newAcquisition(store, ttl, 0)
	a.Request.RunID = runID
	answer, err := a.Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return answer.Lease
}
