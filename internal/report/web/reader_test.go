package web

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/lease"
)

// flaky is a store that counts polls, and hangs while dead is set.
type flaky struct {
	backends.Backend
	core.Surveyor
	snapshot.Reader
	polls atomic.Int32
	dead  atomic.Bool
}

func (f *flaky) Absence() error { return nil }

func (f *flaky) Now(ctx context.Context) (time.Time, error) {
	f.polls.Add(1)
	if f.dead.Load() {
		<-ctx.Done()
		return time.Time{}, errors.New("no answer")
	}
	return f.Backend.Now(ctx)
}

func newFlaky() (*flaky, Options) {
	f := &flaky{Backend: lease.New(memory.New(nil), backends.Options{})}
	f.Surveyor = core.Of(f.Backend)
	f.Reader = f.Backend.(snapshot.Reader)
	o := optionsFor(f)
	o.Timeout = 5 * time.Second
	return f, o
}

func run(t *testing.T, b backends.Backend, key string, o backends.Outcome) {
	t.Helper()
	l, err := b.Acquire(t.Context(), backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "h", TTL: time.Minute, Slots: 1})
	if err == nil {
		err = l.Release(t.Context(), backends.End{Outcome: o})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// viewer is a client of /events that counts the updates it receives.
type viewer struct {
	*httptest.ResponseRecorder
	updates atomic.Int32
}

func (v *viewer) Write(b []byte) (int, error) {
	v.updates.Add(int32(strings.Count(string(b), "data:")))
	return len(b), nil
}

func TestUpdatesReachEveryViewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		store, o := newFlaky()
		h := New(t.Context(), o) // outlives the viewers
		all := make([]*viewer, 100)
		for i := range all {
			all[i] = &viewer{ResponseRecorder: httptest.NewRecorder()}
			go h.ServeHTTP(all[i], httptest.NewRequest("GET", "/events", nil).WithContext(ctx))
		}
		time.Sleep(time.Minute)
		if n := store.polls.Load(); n < 10 || n > 13 {
			t.Errorf("100 viewers caused %d polls in a minute, want 10 to 13", n)
		}
		run(t, store.Backend, "news", backends.Failed)
		time.Sleep(10 * time.Second)
		for _, v := range all {
			if v.updates.Load() < 10 {
				t.Errorf("a viewer got %d updates, want at least 10", v.updates.Load())
			}
		}
		wants(t, "the page", text(get(t, h, "/").Body.String()), "news needs attention")
		cancel()
		synctest.Wait()
		store.polls.Store(0)
		time.Sleep(time.Hour)
		if n := store.polls.Load(); n > 1 {
			t.Errorf("got %d polls without viewers, want at most 1", n)
		}
	})
}

func TestAMinimumHoldIsNotARunningJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newFlaky()
		r := newReader(o)
		l, _ := store.Acquire(t.Context(), backends.Request{Key: "k", Owner: "o", TTL: time.Minute, HoldAtLeast: time.Hour, Slots: 1})
		for _, want := range []state{stateRunning, stateFine, statePaused} {
			if _ = store.Resume(t.Context(), "k"); want != stateFine {
				_ = store.Pause(t.Context(), "k", backends.Pause{Reason: backends.MinimumHold})
			}
			if v, err := r.poll(t.Context()); err != nil || v.Jobs[0].State != want {
				t.Errorf("%+v, %v; want %s", v.Jobs[0], err, want)
			}
			_ = l.Release(t.Context(), backends.End{Outcome: backends.Succeeded})
		}
	})
}

func TestADeadStoreIsReportedWithinTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		store, o := newFlaky()
		run(t, store.Backend, "k", backends.Succeeded)
		h := New(ctx, o)
		v := &viewer{ResponseRecorder: httptest.NewRecorder()}
		go h.ServeHTTP(v, httptest.NewRequest("GET", "/events", nil).WithContext(ctx))
		time.Sleep(time.Minute + time.Second)
		for range 3 {
			store.dead.Store(true)
			before := v.updates.Load()
			time.Sleep(10 * time.Second)
			if v.updates.Load() == before {
				t.Error("the viewer got no update after the store failed")
			}
			wants(t, "the page of a dead store", text(get(t, h, "/").Body.String()), "The store is unavailable. The data below is from 00:", "Job health is unknown", "Succeeded")
			for _, path := range []string{"/healthz", "/metrics", "/api/status", "/api/history"} {
				if w := get(t, h, path); w.Code != 503 || !strings.Contains(w.Body.String(), "no answer") {
					t.Errorf("%s: got %d %s, want 503 with the store's error", path, w.Code, w.Body)
				}
			}
			store.dead.Store(false)
			time.Sleep(10 * time.Second)
			wants(t, "the page after recovery", text(get(t, h, "/").Body.String()), "k is healthy")
		}
	})
}

// A store that has been unreachable from the start must not appear empty.
func TestAStoreThatWasNeverReachable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		store, o := newFlaky()
		store.dead.Store(true)
		page := text(get(t, New(ctx, o), "/").Body.String())
		wants(t, "the page", page, "The store is unavailable. Every attempt to read the store has failed")
		if strings.Contains(page, "No runs") {
			t.Errorf("the page shows an unreachable store as empty: %s", page)
		}
	})
}

func TestTheAPIFailsUntilTheFirstPollEnds(t *testing.T) {
	w := get(t, &server{reader: newReader(Options{})}, "/healthz")
	if w.Code != 503 || w.Body.String() != "the store is still being read; try again\n" {
		t.Errorf("got %d %s, want 503 until the first poll ends", w.Code, w.Body)
	}
}

// The cache is bounded, but keeps some records of every key.
func TestCacheEvictsOldRecords(t *testing.T) {
	c := cache{}
	for i := range 50 {
		var some []backends.Record
		for n := range 1000 {
			some = append(some, backends.Record{Key: string(rune('a' + i)), Token: int64(n + 1), EndedAt: morning.Add(time.Duration(n-1000*i) * time.Second)})
		}
		c.add(some[0].Key, some)
	}
	c.tidy(func(*backends.Record) bool { return false })

	sum := 0
	for at, records := range c {
		if sum += len(records); len(records) < minPerKey || records[0].Token != 1000 {
			t.Errorf("%q has %d records, the newest is %d", at.job, len(records), records[0].Token)
		}
	}
	if sum < maxRuns || sum > maxRuns+maxRuns/8+50*minPerKey {
		t.Errorf("the cache kept %d records, want about maxRuns", sum)
	}
}

func TestADeletedKeyLeavesThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		b := lease.New(s, backends.Options{})
		run(t, b, "retired", backends.Failed)

		h := New(t.Context(), optionsFor(core.Of(b)))
		wants(t, "the page", get(t, h, "/").Body.String(), "retired needs attention")

		_ = s.Delete(t.Context(), "k/retired")
		time.Sleep(time.Minute)

		for _, path := range []string{"/", "/metrics", "/api/status", "/api/history"} {
			if strings.Contains(get(t, h, path).Body.String(), "retired") {
				t.Errorf("%s still lists the deleted key", path)
			}
		}
	})
}

func TestForgottenRunsLeaveThePage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newFlaky()
		o.Groups = []string{"order-"}
		run(t, store, "order-1", backends.Succeeded)
		run(t, store, "busy", backends.TimedOut)
		for _, key := range []string{"order-2", "again"} {
			run(t, store, key, backends.Failed)
		}

		h := New(t.Context(), o)
		history := func() string { return get(t, h, "/api/history").Body.String() }
		wants(t, "the history", history(), `"failed"`)
		time.Sleep(time.Minute)

		for _, key := range []string{"order-2", "again"} {
			if err := core.Of(store.Backend).Forget(t.Context(), key, nil); err != nil {
				t.Fatal(err)
			}
		}
		run(t, store, "again", backends.Succeeded)
		for range 24 { // enough runs to shrink the key's document to its minimum of records
			run(t, store, "busy", backends.Failed)
		}

		text := history()
		wants(t, "the history", text, "order-1", "again", `"timeout"`)
		if strings.Count(text, `"failed"`) != 24 {
			t.Errorf("want 24 failed runs in the history, got:\n%s", text)
		}
	})
}
