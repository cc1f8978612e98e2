package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	abilities "github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/report/web"
	"github.com/lockrun/lockrun/lease"
)

// runsPerKey is the number of records that lockrun keeps per key by default.
const runsPerKey = 1000

// measureReads counts the requests and document reads of reporting commands on 20 keys with full
// histories.
func measureReads(b *bench) {
	b.header("20 keys with full histories", "requests", "documents read")

	b.row("`history -n 20`", func(t tb) string {
		s := fullKeys(t)
		records, err := lease.New(s, backends.Options{}).History(context.Background(), backends.Query{Limit: 20})
		if len(records) != 20 {
			t.Fatalf("%d records, %v", len(records), err)
		}

		return s.bill()
	})

	b.row("idle `serve`, one scrape a minute", idleServe)
}

// idleServe scrapes an idle server three times, and returns the cost of the last scrape.
func idleServe(t tb) (bill string) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	s := fullKeys(t)
	open := func() (survey.Source, error) { return abilities.Of(lease.New(s, backends.Options{})), nil }
	page := web.New(ctx, web.Options{Open: open, Timeout: commandTimeout, Zone: time.UTC})

	for range 3 {
		time.Sleep(11 * time.Second) // let the server's cached data expire
		s.minutes.Add(1)

		w := httptest.NewRecorder()
		page.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		if w.Code != http.StatusOK || s.requests.Load() == 0 {
			t.Fatalf("/metrics returned status %d after %d requests", w.Code, s.requests.Load())
		}
		bill = s.bill()
	}

	return bill
}

// fullKeys returns a store in which 20 jobs have each run 1,000 times on three hosts.
func fullKeys(t tb) *billedStore {
	s := &billedStore{}
	s.Store = memory.New(func() time.Time { return time.Now().Add(time.Duration(s.minutes.Load()) * time.Minute) })

	for range runsPerKey {
		runWithRefusals(t, s.Store, 2)
		s.minutes.Add(1)
	}

	for _, d := range allDocuments(t, s.Store) {
		for n := 1; n < 20; n++ {
			name, data := numbered(d, n)
			_, _, err := s.Swap(context.Background(), name, "", data)
			must(t, err)
		}
	}

	return s
}

// billedStore counts usage as the most expensive stores bill it: one request per document, as on
// S3, and one document read per listed name, as on Firestore.
type billedStore struct {
	*memory.Store
	minutes             atomic.Int64 // how far the store's clock is ahead
	requests, documents atomic.Int64
}

// bill returns the cells for both counters, and resets the counters.
func (s *billedStore) bill() string {
	return cells(fmt.Sprint(s.requests.Swap(0)), fmt.Sprint(s.documents.Swap(0)))
}

func (s *billedStore) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	s.requests.Add(int64(len(names)))
	s.documents.Add(int64(len(names)))

	return s.Store.Load(ctx, names...)
}

func (s *billedStore) List(ctx context.Context, prefix string) ([]string, error) {
	return s.listed(s.Store.List(ctx, prefix))
}

func (s *billedStore) ListFrom(ctx context.Context, prefix, after string, limit int) ([]string, error) {
	return s.listed(s.Store.ListFrom(ctx, prefix, after, limit))
}

func (s *billedStore) listed(names []string, err error) ([]string, error) {
	s.requests.Add(1)
	s.documents.Add(int64(max(1, len(names))))

	return names, err
}
