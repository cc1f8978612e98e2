package web

import (
	"context"
	"errors"
	"html"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// snapshotStore counts snapshot reads, and can make them hang.
type snapshotStore struct {
	core.Backend
	reads atomic.Int32
	hangs atomic.Bool
}

func newSnapshotStore() *snapshotStore {
	return &snapshotStore{Backend: core.Of(lease.New(memory.New(nil), backends.Options{}))}
}

func (s *snapshotStore) Snapshot(ctx context.Context, key string, token int64) (*snapshot.Snapshot, error) {
	s.reads.Add(1)
	if s.hangs.Load() {
		<-ctx.Done()
		return nil, errors.New("the read timed out")
	}
	return s.Backend.Snapshot(ctx, key, token)
}

// start acquires the key "k" for an hour, and returns the lease and a function that stores its
// snapshot.
func (s *snapshotStore) start(t *testing.T) (backends.Lease, func(output string)) {
	return s.startWithSlots(t, 1)
}

func (s *snapshotStore) startWithSlots(t *testing.T, slots int) (backends.Lease, func(output string)) {
	request := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-2", TTL: time.Hour, Slots: slots}
	l, err := s.Acquire(t.Context(), core.Request{Request: request})
	if err != nil {
		t.Fatal(err)
	}

	return l, func(output string) {
		taken := snapshot.Snapshot{Key: "k", Token: l.Grant().Token, CapturedAt: time.Now(), Output: output}
		if _, err := s.SaveSnapshot(t.Context(), taken, ""); err != nil {
			t.Error(err)
		}
	}
}

func TestPagesShowSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newSnapshotStore()
		_, save := store.start(t)
		save("card 1\n")

		h := New(t.Context(), optionsFor(store))
		body := func(path string) string { return get(t, h, path).Body.String() }

		for _, path := range []string{"/", "/?key=k", "/metrics", "/api/status", "/api/history"} {
			if strings.Contains(body(path), "card 1") || store.reads.Load() != 0 {
				t.Errorf("%s loads the snapshot", path)
			}
		}
		for range 3 {
			wants(t, "the running job", text(body("/job?key=k")), "Output so far card 1 Captured", "00:00:00 UTC", "on web-2")
		}
		if n := store.reads.Load(); n != 1 {
			t.Errorf("three viewers caused %d reads, want 1", n)
		}

		save("ü"[1:] + "<b>card 2</b>\x1b[0m\r\n")
		time.Sleep(time.Minute)
		wants(t, "the refreshed job", body("/job?key=k"), "\uFFFD&lt;b&gt;card 2&lt;/b&gt;\n")

		time.Sleep(2 * time.Hour)
		job := body("/job?key=k")
		wants(t, "the crashed job", job, "Output of the run that crashed", "card 2")
		wants(t, "the crashed run", body("/"+newestRun(t, job)), "card 2", "Captured 2 h")
		if strings.Contains(job, "No output was kept") || !utf8.ValidString(job) {
			t.Errorf("the page claims that no output was kept, or is not valid UTF-8:\n%s", job)
		}

		next, save := store.start(t)
		save("all cards\n")
		if err := next.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		wants(t, "the successful job", text(body("/job?key=k")), "Output of the run that succeeded all cards")
	})
}

func TestPageSurvivesAFailedSnapshotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newSnapshotStore()
		_, save := store.start(t)
		save("card 1\n")

		options := optionsFor(store)
		options.Timeout = time.Second
		h := New(t.Context(), options)

		store.hangs.Store(true)
		wants(t, "the job", get(t, h, "/job?key=k").Body.String(), "Running for", "The read timed out")

		store.hangs.Store(false)
		time.Sleep(time.Minute)
		wants(t, "the job", get(t, h, "/job?key=k").Body.String(), "card 1")
	})
}

func TestPagesSayWhyThereIsNoOutput(t *testing.T) {
	withPayments(t, func(p payments) {
		t := p.t
		oldestRun := func(groups ...string) string {
			options := optionsFor(p.snapshotStore)
			options.Groups = groups
			h := New(t.Context(), options)

			links := regexp.MustCompile(`<td><a href="(run[^"]*)`).FindAllStringSubmatch(get(t, h, "/job?key=k").Body.String(), -1)
			return text(get(t, h, "/"+html.UnescapeString(links[len(links)-1][1])).Body.String())
		}

		first := p.start("")
		wants(t, "the running job", p.page(""), "The run on web-1 has stored no output yet")

		p.end(first, time.Second, backends.End{Outcome: backends.Failed})
		wants(t, "the silent failure", oldestRun(), "No output was kept: check for a log file on web-1")

		for range maxOutputs {
			p.end(p.start(""), time.Second, backends.End{Outcome: backends.Failed, Output: "no connection"})
		}
		wants(t, "the old failure", oldestRun(), "Any output has expired")
		wants(t, "the old failure of a group", oldestRun("k"), "lockrun logs may have more")

		p.end(p.start(""), time.Second, backends.End{Outcome: backends.Succeeded})
		h := New(t.Context(), optionsFor(p.snapshotStore))
		wants(t, "the success", get(t, h, "/"+newestRun(t, p.html(""))).Body.String(), "only if it is recent and used --live-output")

		p.start("card 1")
		if page := p.page(""); strings.Contains(page, "no output") {
			t.Errorf("the page of a job with output says that there is none:\n%s", page)
		}
	})
}

func TestJobPageShowsTheLatestOutputHoweverTheRunEnded(t *testing.T) {
	withPayments(t, func(p payments) {
		for _, outcome := range []backends.Outcome{backends.Stopped, backends.Failed} {
			l, _ := p.snapshotStore.start(p.t)
			p.end(l, time.Second, backends.End{Outcome: outcome, Output: "card 1\n"})
			wantsInOrder(p.t, p.page(""), "Output of the run that "+outcome.Traits().Phrase, "card 1 The run started")
		}

		testutil.Check(p.t, p.Pause(p.t.Context(), "k", backends.Pause{By: "maria"}))
		wantsInOrder(p.t, p.page(""), "Output of the run that failed", "card 1 The run started")
	})
}
