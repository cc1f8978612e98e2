package web

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// slowStore delays each poll, but not the probes between polls.
type slowStore struct {
	*flaky
	delay atomic.Int64
}

func (s *slowStore) Records(ctx context.Context, q backends.Query, sel core.Selection) iter.Seq2[backends.Record, error] {
	retry.Sleep(ctx, time.Duration(s.delay.Load()))
	return s.flaky.Records(ctx, q, sel)
}

// watchedStore returns a store with one healthy job, and its page, which a viewer keeps open.
func watchedStore(t *testing.T, delay, timeout time.Duration) (*slowStore, http.Handler) {
	inner, _ := newFlaky()
	run(t, inner.Backend, "k", backends.Succeeded)
	store := &slowStore{flaky: inner}
	store.delay.Store(int64(delay))

	o := optionsFor(store)
	o.Timeout = timeout
	h := New(t.Context(), o)
	go h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/events", nil).WithContext(t.Context()))

	time.Sleep(delay + time.Second)
	return store, h
}

func TestAHungStoreIsReportedDespiteALongTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, h := watchedStore(t, 0, time.Hour)
		time.Sleep(time.Minute)
		store.delay.Store(int64(5 * time.Minute))
		time.Sleep(staleAfter - pollInterval) // each request waits for the poll

		for path, code := range map[string]int{"/": 200, "/job?key=k": 200, "/job?key=new": 503, "/run?key=k&at=later": 503} {
			w := get(t, h, path)
			wants(t, path, w.Body.String(), "<title>This page is out of date", "waiting for the store. The data below is from 00:01:00 UTC")
			if w.Code != code || strings.Contains(w.Body.String(), "healthy") {
				t.Errorf("%s: got status %d, want %d and nothing healthy:\n%s", path, w.Code, code, w.Body)
			}
		}

		// One slow poll must not delay the next poll.
		store.delay.Store(0)
		time.Sleep(5 * time.Minute)
		run(t, store.Backend, "k", backends.Failed)
		time.Sleep(2 * pollInterval)
		wants(t, "the page after recovery", get(t, h, "/").Body.String(), "<title>k needs attention")
	})
}

func TestASlowStoreIsStaleOnlyIfItFails(t *testing.T) {
	for _, delay := range []time.Duration{0, 2 * time.Second, 3 * time.Second, 6 * time.Second, 20 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			store, h := watchedStore(t, delay, 5*time.Second)
			for range 150 {
				wants(t, "the page", get(t, h, "/").Body.String(), "<title>k is healthy")
				time.Sleep(time.Second)
			}

			<-h.(*server).reader.request().replaced // the longest wait for the next poll starts now
			store.dead.Store(true)
			time.Sleep(staleAfter)
			wants(t, "the page", get(t, h, "/").Body.String(), "<title>The store is unavailable")
		})
	}
}

func TestAnUnreadStoreHasNoMissingJobs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newFlaky()
		store.dead.Store(true)
		h := New(t.Context(), o)

		for path, code := range map[string]int{"/job?key=k": 503, "/run?key=k&at=now": 503, "/nosuch": 404} {
			w := get(t, h, path)
			wants(t, path, w.Body.String(), "<title>The store is unavailable", "no answer")
			if w.Code != code {
				t.Errorf("%s: got status %d, want %d", path, w.Code, code)
			}
		}
	})
}

// storeInFile has the data of flaky, but is absent whenever a real SQLite store is.
type storeInFile struct {
	*flaky
	file core.Backend
}

func (s storeInFile) Absence() error { return s.file.Absence() }

func TestAVanishedSQLiteFileIsAnOutage(t *testing.T) {
	file := filepath.Join(t.TempDir(), "lockrun.db")
	db := testutil.Must(sqlite.Open(&backends.URL{Scheme: "sqlite", Path: file}, backends.Options{ReadOnly: true}))

	synctest.Test(t, func(t *testing.T) {
		store, _ := newFlaky()
		h := New(t.Context(), optionsFor(storeInFile{store, core.Of(lease.New(db, backends.Options{}))}))
		shows := func(want string) {
			t.Helper()
			time.Sleep(time.Minute)
			wants(t, "the page", get(t, h, "/").Body.String(), want)
		}

		shows("<title>No runs yet")
		shows("database file is missing or empty: <code>memory:")
		if page := get(t, h, "/").Body.String(); strings.Contains(page, "ok.svg") || strings.Contains(text(page), "unavailable") {
			t.Errorf("the page has the OK icon or a banner:\n%s", page)
		}
		if code := get(t, h, "/healthz").Code; code != 200 {
			t.Errorf("/healthz returns %d", code)
		}

		for want, lose := range map[string]func(string) error{
			"has disappeared":    os.Remove,
			"has been truncated": func(path string) error { return os.Truncate(path, 0) },
		} {
			testutil.WriteFile(t, file, "data", 0o600)
			shows("<title>No runs yet")
			testutil.Check(t, lose(file))
			shows(want)
			shows("<title>The store is unavailable")
		}
	})
}

func TestOnlyAStoreWithJobsHasTheOKIcon(t *testing.T) {
	store, options := newFlaky()
	for _, want := range []bool{false, true} {
		page := get(t, New(t.Context(), options), "/").Body.String()
		if strings.Contains(page, "ok.svg") != want || strings.Contains(page, "database file") {
			t.Errorf("want the OK icon: %t, and no file:\n%s", want, page)
		}
		run(t, store, "k", backends.Succeeded)
	}
}
