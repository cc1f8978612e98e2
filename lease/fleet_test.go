package lease

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
)

var fleet = flag.Bool("fleet", false, "also simulate 100,000 hosts")

// TestFleet simulates many hosts competing for one key. To print their request counts and costs:
//
//	go test ./lease -v -run Fleet -fleet
func TestFleet(t *testing.T) {
	sizes := []int{10, 1000}
	if *fleet {
		sizes = append(sizes, 100_000)
	}
	table := "hosts | `--splay` | requests | peak per second | S3, GCS, Azure | DynamoDB | Firestore\n---|---|---|---|---|---|---\n"
	for _, hosts := range sizes {
		for _, splay := range []time.Duration{0, 50 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				s := startFleet(t, hosts, splay)
				if n := s.decisions.Load(); n > int64(4*hosts) {
					t.Errorf("%d hosts needed %d reads and writes, want at most 4 each", hosts, n)
				}
				t.Logf("%d hosts over %v leave %d refusals in the store", hosts, splay, s.created.Load())
				table += fmt.Sprintf("%d | %v | %d | %d | %s | %s | %s\n", hosts, splay, s.requests, s.peak,
					dollars(s.bill.objects), dollars(s.bill.dynamo), dollars(s.bill.firestore))
			})
		}
	}
	if testing.Verbose() {
		fmt.Print(table)
	}
}

func startFleet(t *testing.T, hosts int, splay time.Duration) *metered {
	s := &metered{Store: memory.New(nil), perSecond: map[int64]int{}}
	// Grow the key's document to its usual size, because DynamoDB charges by size.
	for range state.PageSize * 3 / 2 {
		Ran(t, host(s.Store), Request(""), Success)
	}
	var won atomic.Int32
	var all sync.WaitGroup
	for range hosts {
		all.Go(func() {
			time.Sleep(rand.N(splay + 1))
			r := Request("")
			r.Last = true
			if _, err := host(s).Acquire(t.Context(), r); err == nil {
				won.Add(1)
			}
		})
	}
	all.Wait()
	if won.Load() != 1 {
		t.Errorf("%d of %d hosts got the lease", won.Load(), hosts)
	}
	return s
}

// price is in millionths of a dollar, at list prices in the cheapest regions. S3's prices are used
// for all object stores.
type price struct{ objects, dynamo, firestore float64 }

func dollars(millionths float64) string {
	if millionths < 10_000 {
		return "<$0.01"
	}
	return fmt.Sprintf("$%.2f", millionths/1e6)
}

// metered is a store with 20 ms of latency that bills each request as the cloud services do.
type metered struct {
	*memory.Store
	decisions atomic.Int64 // reads and writes, excluding cleanup
	created   atomic.Int64 // documents created minus those deleted

	mu             sync.Mutex
	bill           price
	requests, peak int
	perSecond      map[int64]int
}

// charge bills one request and sleeps for its latency.
func (s *metered) charge(p price) {
	s.mu.Lock()
	s.bill = price{s.bill.objects + p.objects, s.bill.dynamo + p.dynamo, s.bill.firestore + p.firestore}
	s.requests++
	second := time.Now().Unix()
	s.perSecond[second]++
	s.peak = max(s.peak, s.perSecond[second])
	s.mu.Unlock()
	time.Sleep(20 * time.Millisecond)
}

func (s *metered) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	items, now, err := s.Store.Load(ctx, names...)
	for _, it := range items {
		s.decisions.Add(1)
		s.charge(price{0.4, 0.125 * float64(1+len(it.Data)/4096), 0.3})
	}
	return items, now, err
}

func (s *metered) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	item, now, err := s.Store.Swap(ctx, name, version, data)
	p := price{5, 0.625 * float64(1+len(data)/1024), 0.9}
	if err != nil { // only DynamoDB returns the winner's document without another read
		p.objects += 0.4
		p.firestore += 0.3
	} else if version == "" {
		s.created.Add(1)
	}
	s.decisions.Add(1)
	s.charge(p)
	return item, now, err
}

// List charges one request per 1,000 names. Firestore bills one read per name, and DynamoDB about
// one per ten names.
func (s *metered) List(ctx context.Context, prefix string) ([]string, error) {
	for left := s.created.Load(); left > 0 && ctx.Err() == nil; left -= 1000 {
		names := float64(min(left, 1000))
		s.charge(price{5, 0.125 * names / 10, 0.3 * names})
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return s.Store.List(ctx, prefix)
}

func (s *metered) Delete(ctx context.Context, names ...string) error {
	s.mu.Lock()
	items, _, _ := s.Store.Load(ctx, names...)
	err := s.Store.Delete(ctx, names...)
	s.mu.Unlock()
	for _, it := range items {
		if it.Version != "" {
			s.created.Add(-1)
		}
	}
	s.charge(price{0, 0.625 * float64(len(names)), 0.1 * float64(len(names))})
	return err
}
