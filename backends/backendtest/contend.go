package backendtest

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/lease"
)

// Fight configures the contention test [Contend]. Zero fields select the defaults, which give a
// short test.
type Fight struct {
	For   time.Duration // test duration; default 2 s or three TTLs, whichever is longer
	Hosts int           // number of competing hosts; default 12

	// TTL defaults to 400 ms or 60 round trips, whichever is longer, and to at least 5 s if the
	// store's clock has only whole seconds.
	TTL time.Duration

	MayStarve bool // pass even if no host ever acquires the key
}

// flaky simulates an unreliable network. Some writes are lost, some lose their response, and some
// are applied after the caller has given up.
type flaky struct {
	backends.Store
	late *sync.WaitGroup // delayed writes that are still in flight
}

var errNetwork = errors.New("the network is gone")

func (f flaky) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	swap := func() { is, now, err = f.Store.Swap(context.WithoutCancel(ctx), name, version, data) }
	switch rand.N(20) {
	case 0:
	case 1:
		swap()
	case 2:
		f.late.Go(func() {
			time.Sleep(rand.N(100 * time.Millisecond))
			_, _, _ = f.Store.Swap(context.WithoutCancel(ctx), name, version, data)
		})
	default:
		swap()
		return is, now, err
	}
	return backends.Item{}, time.Time{}, errNetwork
}

func (f flaky) Blur() time.Duration { return blur(f.Store) }

func blur(s backends.Store) time.Duration {
	if b, ok := s.(backends.Blurred); ok {
		return b.Blur()
	}
	return 0
}

// model tracks what the holders believe. A run holds its lease from when it receives the response
// until one TTL after it sent the request.
type model struct {
	*testing.T
	Fight
	mu      sync.Mutex
	token   int64
	until   time.Time
	counter int // incremented non-atomically by each holder, to detect lost updates
	writes  int
	grants  int
	crashes int
	done    map[string]bool
}

// Contend makes many simulated hosts compete for one key over an unreliable network, and crashes
// some of them. It checks that no update is lost, that fencing tokens increase, and that no run id
// is granted after it has succeeded.
func Contend(t *testing.T, open Opener, f Fight) {
	if f.TTL == 0 {
		f.TTL = max(400*time.Millisecond, 60*roundTripTime(t, open))
		if blur(opened(t, open)) >= time.Second {
			f.TTL = max(f.TTL, 5*time.Second)
		}
	}
	f.For, f.Hosts = cmp.Or(f.For, max(2*time.Second, 3*f.TTL)), cmp.Or(f.Hosts, 12)
	m := &model{T: t, Fight: f, done: map[string]bool{}}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var all sync.WaitGroup
	for range f.Hosts {
		all.Go(func() {
			var late sync.WaitGroup
			b := lease.New(flaky{open(), &late}, backends.Options{})
			defer b.Close()
			defer late.Wait()
			for ctx.Err() == nil {
				time.Sleep(rand.N(60 * time.Millisecond))
				m.contend(ctx, b)
			}
		})
	}
	time.Sleep(f.For)
	<-Until(t, func() bool { // on a busy machine, every grant so far may have arrived too late
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.grants > 0 || f.MayStarve
	}).Done()
	cancel()
	all.Wait()
	m.check(open)
}

// roundTripTime measures the average duration of a write.
func roundTripTime(t *testing.T, open Opener) time.Duration {
	s := open()
	defer s.Close()
	it := put(t, s, "k/exchange", "", "")
	began := time.Now()
	for range 5 {
		it = put(t, s, it.Name, it.Version, "")
	}
	return time.Since(began) / 5
}

// check verifies that no update was lost and that no token appears twice in the history.
func (m *model) check(open Opener) {
	b := lease.New(open(), backends.Options{})
	defer b.Close()
	var records []backends.Record
	ctx, cancel := context.WithTimeout(m.Context(), waitLimit)
	defer cancel()
	err := retry.UntilAnswered(ctx, func() (err error) {
		records, err = b.History(ctx, backends.Query{Key: "k"})
		return err
	})
	if err != nil {
		m.Fatal(err)
	}
	seen := map[int64]bool{}
	for _, r := range records {
		if seen[r.Token] && r.Token != 0 {
			m.Errorf("the history has token %d twice", r.Token)
		}
		seen[r.Token] = true
	}
	m.Logf("%d grants, %d crashes, %d records", m.grants, m.crashes, len(records))
	if m.counter != m.writes || m.grants == 0 && !m.MayStarve {
		m.Errorf("%d of %d writes were lost", m.writes-m.counter, m.writes)
	}
}

// contend simulates one run.
func (m *model) contend(ctx context.Context, b backends.Backend) {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "host", TTL: m.TTL, Slots: 1}
	if rand.N(3) == 0 {
		r.RunID = string(rune('a'+rand.N(26))) + time.Now().Format("05")
	}
	l, sent, err := acquire(ctx, b, r)
	if err != nil {
		for !backends.IsRefusal(err) && b.Abandon(context.WithoutCancel(ctx), r) != nil {
		}
		return
	}
	token := l.Grant().Token
	read, ok := m.granted(token, r.RunID, sent.Add(r.TTL))
	if !ok {
		return
	}
	time.Sleep(rand.N(10 * time.Millisecond))
	if rand.N(3) == 0 {
		if sent := time.Now(); l.Renew(ctx, r.TTL) == nil {
			m.renewed(token, sent.Add(r.TTL))
		}
	}
	if m.wrote(token, read+1) {
		m.released(ctx, l, r.RunID)
	}
}

// acquire requests a lease, and retries a few times while the result is unknown.
func acquire(ctx context.Context, b backends.Backend, r backends.Request) (l backends.Lease, sent time.Time, err error) {
	for range 4 {
		sent = time.Now()
		if l, err = b.Acquire(ctx, r); err == nil || backends.IsRefusal(err) {
			break
		}
	}
	return l, sent, err
}

// granted checks and records a grant, and returns the counter. ok is false if the lease expired
// before the response arrived.
func (m *model) granted(token int64, run string, until time.Time) (counter int, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !time.Now().Before(until) {
		return 0, false
	}
	m.grants++
	switch {
	case time.Now().Before(m.until):
		m.Errorf("token %d was granted while %d was held", token, m.token)
	case token <= m.token:
		m.Errorf("token %d came after %d", token, m.token)
	case m.done[run]:
		m.Errorf("run %s was granted after it had succeeded", run)
	}
	m.token, m.until = token, until
	return m.counter, true
}

func (m *model) renewed(token int64, until time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.token == token {
		m.until = until
	}
}

// wrote stores the counter. It returns false instead if the holder crashes or has lost its lease.
func (m *model) wrote(token int64, counter int) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if rand.N(10) == 0 {
		m.crashes++
		return false
	}
	if m.token != token || !time.Now().Before(m.until) {
		return false
	}
	m.counter, m.until = counter, time.Time{}
	m.writes++
	return true
}

// released releases the lease, randomly as a success or a failure.
func (m *model) released(ctx context.Context, l backends.Lease, run string) {
	end := backends.End{Outcome: backends.Succeeded}
	if rand.N(2) == 0 {
		end.Outcome = backends.Failed
	}
	for range 20 {
		switch err := l.Release(context.WithoutCancel(ctx), end); {
		case err == nil && end.Outcome == backends.Succeeded:
			m.mu.Lock()
			defer m.mu.Unlock()
			m.done[run] = run != ""
			return
		case err == nil || backends.IsRefusal(err):
			return
		}
	}
}
