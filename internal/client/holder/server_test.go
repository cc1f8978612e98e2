package holder

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// server is an in-memory store that can simulate outages and data loss.
type server struct {
	data    atomic.Pointer[memory.Store]
	down    atomic.Bool
	latency time.Duration // added to each request
}

func newServer() *server {
	s := &server{}
	s.loseData()
	return s
}

func (s *server) loseData() { s.data.Store(memory.New(nil)) }

// goDown starts an outage that lasts for d.
func (s *server) goDown(d time.Duration) {
	s.down.Store(true)
	time.AfterFunc(d, func() { s.down.Store(false) })
}

// link is one host's connection to a server. During an outage, or while cut is set, requests hang
// until their context ends.
type link struct {
	backends.Store
	server *server
	cut    atomic.Bool
}

func (s *server) connect() (*link, core.Backend) {
	l := &link{Store: s.data.Load(), server: s}
	return l, core.Of(lease.New(l, backends.Options{}))
}

func (s *server) open() core.Backend {
	_, b := s.connect()
	return b
}

func (l *link) reach(ctx context.Context) (*memory.Store, error) {
	time.Sleep(l.server.latency)

	if l.server.down.Load() || l.cut.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return l.server.data.Load(), nil
}

func (l *link) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	data, err := l.reach(ctx)
	if err != nil {
		return nil, time.Time{}, err
	}
	return data.Load(ctx, names...)
}

func (l *link) Swap(ctx context.Context, name, version string, content []byte) (backends.Item, time.Time, error) {
	data, err := l.reach(ctx)
	if err != nil {
		return backends.Item{}, time.Time{}, err
	}
	return data.Swap(ctx, name, version, content)
}

func (l *link) List(ctx context.Context, prefix string) ([]string, error) {
	data, err := l.reach(ctx)
	if err != nil {
		return nil, err
	}
	return data.List(ctx, prefix)
}

func (l *link) Delete(ctx context.Context, names ...string) error {
	data, err := l.reach(ctx)
	if err != nil {
		return err
	}
	return data.Delete(ctx, names...)
}

// history returns the outcomes of the key's runs, oldest first.
func (s *server) history(t *testing.T) (outcomes []backends.Outcome) {
	t.Helper()

	records, err := s.open().History(t.Context(), backends.Query{Key: "k", Outcomes: backends.Runs})
	if err != nil {
		t.Fatal(err)
	}

	slices.SortFunc(records, func(a, b backends.Record) int { return int(a.Token - b.Token) })
	for _, r := range records {
		outcomes = append(outcomes, r.Outcome)
	}
	return outcomes
}
