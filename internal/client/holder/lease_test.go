package holder

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// scripted is a lease whose renewals are controlled by the test, because a real store cannot be
// made to respond at an exact time.
type scripted struct {
	core.Lease
	renew func(ctx context.Context, n int) error // n counts from 1
	n     int
	ttl   time.Duration
}

func (s *scripted) Grant() backends.Grant { return backends.Grant{TTL: s.ttl} }

func (s *scripted) Renew(ctx context.Context, ttl time.Duration) error {
	s.n++
	return s.renew(ctx, s.n)
}

// keptLease is a lease in virtual time, with a log of its callbacks.
type keptLease struct {
	*Lease
	lease   *scripted
	suspend atomic.Int64 // added to Clock, because a suspend advances boot time but not Go's timers

	mu     sync.Mutex
	states []State
	kills  []time.Duration
	lost   int
}

// reported returns the state changes, the kill deadline after each renewal, and the number of
// losses that the listener has received.
func (k *keptLease) reported() (states []State, kills []time.Duration, lost int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.states), slices.Clone(k.kills[1:]), k.lost
}

type settings struct{ TTL, Heartbeat, Grace, BackendTimeout time.Duration }

// keep creates a lease and starts renewing it. It must be called in a synctest bubble.
func keep(t *testing.T, cfg settings, renew func(ctx context.Context, n int) error) *keptLease {
	t.Helper()

	k := &keptLease{lease: &scripted{ttl: cfg.TTL, renew: renew}}
	start := time.Now()
	now := func() time.Duration { return time.Since(start) + time.Duration(k.suspend.Load()) }
	options := Options{Heartbeat: cfg.Heartbeat, Grace: cfg.Grace, Timeout: cfg.BackendTimeout, Clock: now}
	k.Lease = newLease(nil, backends.Request{}, k.lease, 0, options)

	t.Cleanup(k.Keep(Listener{State: k.logState, Deadlines: k.logDeadlines}))
	synctest.Wait()
	return k
}

func (k *keptLease) logState(s State, _ error) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.states = append(k.states, s)
	if s == Lost {
		k.lost++
	}
}

func (k *keptLease) logDeadlines(d Deadlines) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.kills = append(k.kills, d.Kill)
}

func (k *keptLease) wantStates(t *testing.T, want ...State) {
	t.Helper()
	if got, _, _ := k.reported(); !slices.Equal(got, want) {
		t.Fatalf("states %v, want %v", got, want)
	}
}

// wantReported checks how many deadline extensions and losses the listener has received.
func (k *keptLease) wantReported(t *testing.T, deadlines, lost int) {
	t.Helper()
	if _, kills, n := k.reported(); len(kills) != deadlines || n != lost {
		t.Errorf("reported deadlines %v and lost %d times, want %d and %d", kills, n, deadlines, lost)
	}
}

// longLease returns settings for a 45-minute TTL with the default heartbeat and grace period.
func longLease() settings {
	return settings{TTL: 45 * time.Minute, Heartbeat: 15 * time.Minute, Grace: 10 * time.Second}
}

// advance moves virtual time forward by d, and waits until the lease's goroutines are idle.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestRenewals(t *testing.T) {
	for name, c := range map[string]struct {
		answers               []error // the last one repeats
		suspend, runs         time.Duration
		states                []State
		sent, deadlines, lost int
	}{
		"every third of the TTL, for days":         {[]error{nil}, 0, 72*time.Hour + time.Minute, nil, 72 * 4, 72 * 4, 0},
		"no response leaves the lease unconfirmed": {[]error{ErrNoAnswer, ErrNoAnswer, nil}, 0, 16 * time.Minute, []State{Unconfirmed, Held}, 3, 1, 0},
		"a loss takes effect immediately":          {[]error{backends.ErrLost}, 0, 15*time.Minute + 1, []State{Lost}, 1, 0, 1},
		"a loss is final":                          {[]error{backends.ErrLost, nil}, 0, time.Hour, []State{Lost}, 1, 0, 1},
		"no renewal after a long suspend":          {[]error{nil}, 50 * time.Minute, 15 * time.Minute, []State{Lost}, 0, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := keep(t, longLease(), func(_ context.Context, n int) error { return c.answers[min(n, len(c.answers))-1] })
			k.suspend.Store(int64(c.suspend))
			advance(c.runs)
			if states, kills, lost := k.reported(); !slices.Equal(states, c.states) || k.lease.n != c.sent || len(kills) != c.deadlines || lost != c.lost {
				t.Errorf("%s: states %v, %d renewals, %d deadlines, lost %d times", name, states, k.lease.n, len(kills), lost)
			}
		})
	}
}

func TestDeadlineCountsFromWhenTheRenewalWasSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keep(t, longLease(), func(ctx context.Context, n int) error {
			time.Sleep(3 * time.Second) // a slow response: the store may have started the TTL at any time since the send
			return nil
		})
		advance(15*time.Minute + 4*time.Second)
		d := k.Deadlines()
		term, kill, until := d.Stop, d.Kill, d.Expiry
		if want := 60 * time.Minute; until != want {
			t.Errorf("lease expires at %v, want %v", until, want)
		}
		if kill >= until || term != kill-10*time.Second {
			t.Errorf("term %v, kill %v, until %v", term, kill, until)
		}
		if _, kills, _ := k.reported(); len(kills) != 1 || kills[0] != kill {
			t.Errorf("reported kill %v, want one at %v", kills, kill)
		}
	})
}

func TestUnconfirmedLeaseIsLostOnlyAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keep(t, longLease(), func(context.Context, int) error { return ErrNoAnswer })
		advance(45*time.Minute - time.Millisecond)
		k.wantStates(t, Unconfirmed)
		advance(16 * time.Minute)
		k.wantStates(t, Unconfirmed, Lost)
		k.wantReported(t, 0, 1)
		if n := k.lease.n; n < 10 {
			t.Errorf("only %d renewals were tried in half an hour", n)
		}
	})
}

func TestRenewalThatHangsLeavesTimeForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := settings{TTL: 10 * time.Second, Heartbeat: 3 * time.Second, Grace: time.Second, BackendTimeout: time.Minute}
		k := keep(t, cfg, func(ctx context.Context, n int) error {
			if n == 1 {
				<-ctx.Done() // the response is lost, but the connection stays open
				return ctx.Err()
			}
			return nil
		})
		advance(8 * time.Second)
		k.wantStates(t, Unconfirmed, Held)
	})
}

func TestRenewalThatNeverReturnsIsLostAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stuck := make(chan struct{})
		k := keep(t, longLease(), func(context.Context, int) error { <-stuck; return nil })
		time.Sleep(46 * time.Minute)
		if k.State() != Lost {
			t.Errorf("state %v, want lost", k.State())
		}
		k.wantReported(t, 0, 1)
		close(stuck) // the late success must not revive the lease
		synctest.Wait()
		k.wantStates(t, Lost)
		k.wantReported(t, 0, 1)
	})
}

// Go's timers stop during a system suspend. A renewal that became due during the suspend must still
// be sent soon after the host resumes.
func TestShortSuspendKeepsTheLease(t *testing.T) {
	for _, c := range []struct {
		cfg   settings
		awake time.Duration // before the suspend
		lasts time.Duration
	}{
		{longLease(), 0, 20 * time.Minute},
		{longLease(), time.Minute, 38 * time.Minute},
		{longLease(), 16 * time.Minute, 40 * time.Minute},
		{settings{TTL: time.Minute, Heartbeat: 20 * time.Second, Grace: 10 * time.Second}, time.Second, 40 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			k := keep(t, c.cfg, func(context.Context, int) error { return nil })
			advance(c.awake)
			beats := k.lease.n
			k.suspend.Store(int64(c.lasts))
			advance(c.cfg.Heartbeat / 4)
			term := k.Deadlines().Stop
			if now := k.options.Now(); k.lease.n != beats+1 || term < now+c.cfg.Heartbeat {
				t.Errorf("suspended for %v after %v: %d renewals since, TERM is due in %v", c.lasts, c.awake, k.lease.n-beats, term-now)
			}
			k.wantStates(t)
		})
	}
}

func TestResponseAfterStopRenewingIsIgnored(t *testing.T) {
	for _, late := range []error{nil, backends.ErrLost, ErrNoAnswer} {
		synctest.Test(t, func(t *testing.T) {
			k := keep(t, longLease(), func(context.Context, int) error {
				time.Sleep(2 * time.Second)
				return late
			})
			time.Sleep(15*time.Minute + time.Second)
			if was := k.StopRenewing(); was != Held {
				t.Errorf("StopRenewing() = %v, want Held", was)
			}
			advance(time.Hour)
			k.wantStates(t, Done)
			k.wantReported(t, 0, 0)
		})
	}
}

func TestStopRenewingDetectsAnExpiredLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := keep(t, longLease(), func(context.Context, int) error { return nil })
		k.suspend.Store(int64(time.Hour))
		if was := k.StopRenewing(); was != Lost {
			t.Errorf("StopRenewing() = %v, want Lost", was)
		}
	})
}

// The test samples the whole range of TTLs, heartbeats and grace periods that the configuration
// allows, including the longest explicit grace period.
func TestTimingsAlwaysFit(t *testing.T) {
	for ttl := 100 * time.Millisecond; ttl <= 48*time.Hour; ttl = ttl * 5 / 4 {
		for _, drift := range []time.Duration{0, ttl/100 + 2*time.Millisecond} {
			for beat := ttl / 2; beat > ttl/1000; beat = beat * 2 / 3 {
				rest := ttl - beat - drift
				for _, grace := range []time.Duration{min(10*time.Second, ttl/6), rest / 2, rest - 1, ttl - beat - 1} {
					tm := NewTiming(backends.Grant{TTL: ttl, Drift: drift}, Options{Heartbeat: beat, Grace: grace})
					d := tm.Deadlines(0)
					term, kill, until := d.Stop, d.Kill, d.Expiry
					if tm.Heartbeat <= 0 || tm.Heartbeat >= term || kill-term != min(grace, rest) || kill > until || until > ttl {
						t.Fatalf("ttl %v drift %v beat %v grace %v: every %v, term %v, kill %v, until %v",
							ttl, drift, beat, grace, tm.Heartbeat, term, kill, until)
					}
				}
			}
		}
	}
}
