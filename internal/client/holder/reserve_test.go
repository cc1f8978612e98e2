package holder

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// dialled is a link that simulates a connection pool: Load opens a connection, which stays open
// until CloseIdleConnections.
type dialled struct {
	*link
	connected atomic.Bool

	mu       sync.Mutex
	lastRead time.Time
	woke     time.Time // the first read after the latest gap long enough to hide an outage
}

func (d *dialled) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	d.connected.Store(true)

	d.mu.Lock()
	if time.Since(d.lastRead) > 1500*time.Millisecond {
		d.woke = time.Now()
	}
	d.lastRead = time.Now()
	d.mu.Unlock()

	return d.link.Load(ctx, names...)
}

func (d *dialled) CloseIdleConnections() { d.connected.Store(false) }

// standbys is a group of hosts that stand by for the run id "tonight". links is in order of
// arrival.
type standbys struct {
	sync.WaitGroup
	links   []*dialled
	answers chan error // nil from a standby that acquired the lease
}

func startStandbys(ctx context.Context, s *server, n int, apart time.Duration) *standbys {
	all := &standbys{answers: make(chan error, n)}
	for range n {
		l, _ := s.connect()
		d := &dialled{link: l}
		all.links = append(all.links, d)

		all.Go(func() {
			a := standbyFor(core.Of(lease.New(d, backends.Options{})), "tonight", 0)
			a.OnWait = func(*backends.HeldError) {} // makes the run also probe the key every minute

			_, err := a.Acquire(ctx)
			all.answers <- err
		})
		time.Sleep(apart)
	}
	return all
}

func (s *standbys) connections() (n int) {
	synctest.Wait()
	for _, l := range s.links {
		if l.connected.Load() {
			n++
		}
	}
	return n
}

// holdTonight acquires a lease for the run id "tonight". The lease is not renewed automatically.
func holdTonight(t *testing.T, s *server, ttl time.Duration) core.Lease {
	t.Helper()

	l, err := s.open().Acquire(t.Context(), core.Plain(backends.Request{Key: "k", Owner: backends.NewOwner(), RunID: "tonight", TTL: ttl, Slots: 1}))
	if err != nil {
		t.Fatal(err)
	}
	return core.LeaseOf(l)
}

func TestOnlyTwoStandbysKeepAConnection(t *testing.T) {
	for _, apart := range []time.Duration{0, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer()
			running := holdTonight(t, s, time.Hour)
			all := startStandbys(t.Context(), s, 12, apart)

			for range 15 {
				time.Sleep(6 * time.Second)
				if n := all.connections(); n != 2 {
					t.Errorf("standbys that arrived %s apart have %d connections, want 2", apart, n)
				}
			}

			ended := time.Now()
			if err := running.Release(t.Context(), success); err != nil {
				t.Fatal(err)
			}
			for range all.links {
				if err := <-all.answers; !errors.As(err, new(*backends.DoneError)) || time.Since(ended) > 30*time.Second {
					t.Errorf("%s after the success, a standby got %v", time.Since(ended), err)
				}
			}
		})
	}
}

func TestReserveStandbyTakesOverAfterTheSettlingPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 80 * time.Second // the takeover must finish before the third standby's next once-a-minute probe

		s := newServer()
		ctx, cancel := context.WithCancel(t.Context())
		holdTonight(t, s, ttl)
		expires := time.Now().Add(ttl)
		all := startStandbys(ctx, s, 3, time.Second)

		time.Sleep(time.Until(expires) - time.Second)
		all.links[0].cut.Store(true)
		all.links[1].cut.Store(true)

		if err := <-all.answers; err != nil || time.Since(expires) > 30*time.Second {
			t.Errorf("%s after the lease expired, the reserve standby got %v", time.Since(expires), err)
		}
		if awake := time.Since(all.links[2].woke); awake < waiting.ReportTime {
			t.Errorf("the reserve standby took over after only %s of contact with the store", awake)
		}

		cancel()
		all.Wait()
		time.Sleep(time.Minute) // let the hung requests time out
	})
}
