package backendtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/storekit/parallel"
	"github.com/lockrun/lockrun/lease"
)

// testExpect lets two hosts install a crontab concurrently, while one of its jobs is running.
func testExpect(t *testing.T, open Opener) {
	s := opened(t, open)
	b := lease.New(s, backends.Options{Timeout: waitLimit})
	hosts := []core.Backend{core.Of(b), core.Of(lease.New(opened(t, open), backends.Options{Timeout: waitLimit}))}
	running := granted(t, b, Request("k0"))

	var jobs []core.InstalledJob
	for i := range 5 {
		jobs = append(jobs, core.InstalledJob{Key: fmt.Sprint("k", i), Schedule: "@yearly", Zone: "UTC", About: `it's $1; \`})
	}
	if err := parallel.Each(len(hosts), func(i int) error { return hosts[i].Expect(t.Context(), jobs) }); err != nil {
		t.Fatal(err)
	}

	before := load(t, s, "k/k1")
	if err := hosts[0].Expect(t.Context(), jobs); err != nil || !same(load(t, s, "k/k1"), before) {
		t.Errorf("a repetition has changed the store, or failed: %v", err)
	}
	if err := running.Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
		t.Errorf("the running job has lost its lease: %v", err)
	}

	for e, err := range hosts[0].Survey(t.Context(), core.Selection{}) {
		if err != nil {
			t.Fatal(err)
		}
		jobs = slices.DeleteFunc(jobs, func(job core.InstalledJob) bool {
			return job.Key == e.Key && len(e.Expected) == 1 && e.Expected[0].About == job.About
		})
	}
	if len(jobs) > 0 {
		t.Errorf("the store does not expect %+v exactly once", jobs)
	}
}

// testMove moves a daily job, and requests the ticks of both schedules for one day.
func testMove(t *testing.T, open Opener) {
	b := core.Of(lease.New(opened(t, open), backends.Options{Timeout: waitLimit}))
	from, to := core.ZonedSchedule{Schedule: "0 6 * * *", Zone: "UTC"}, core.ZonedSchedule{Schedule: "0 3 * * *", Zone: "UTC"}

	job := core.InstalledJob{Key: "k", Schedule: to.Schedule, Zone: to.Zone, Attempts: 1, Previous: []core.ZonedSchedule{from}, MayMove: true}
	if moves, err := b.PreviewMoves(t.Context(), []core.InstalledJob{job}, time.Now()); err != nil || moves["k"].From != from {
		t.Fatalf("PreviewMoves = %v, %v", moves, err)
	}
	if err := b.Expect(t.Context(), []core.InstalledJob{job}); err != nil {
		t.Fatal(err)
	}

	day := time.Now().Truncate(24 * time.Hour)
	request := func(s core.ZonedSchedule) backends.Request {
		r := Request("k")
		r.Schedule, r.Zone, r.Attempts = s.Schedule, s.Zone, 1
		r.RunID = schedule.RunID(s.Cron().After(day))
		return r
	}
	first, second := request(to), request(from)
	if err := granted(t, core.Public(b), first).Release(t.Context(), backends.End{Outcome: backends.Succeeded}); err != nil {
		t.Fatal(err)
	}

	_, err := b.Acquire(t.Context(), core.Plain(second))
	refusal, isTwin := errors.AsType[*core.TwinError](err)
	if !isTwin {
		t.Fatalf("the old schedule's tick got %v", err)
	}
	if err := b.CloseTwin(t.Context(), second, refusal); err != nil {
		t.Fatal(err)
	}

	second.Attempts = 0 // so that only the mark can refuse it
	if _, err := b.Acquire(t.Context(), core.Plain(second)); !errors.As(err, new(*backends.DoneError)) {
		t.Errorf("the marked tick got %v", err)
	}
}

func testSwapAll(t *testing.T, open Opener) {
	s := opened(t, open)
	batcher, ok := s.(interface {
		SwapAll(context.Context, []backends.Item) error
	})
	if !ok {
		return // the documents are written one by one instead
	}

	current, outdated := put(t, s, "k/current", "", "old"), put(t, s, "k/outdated", "", "older")
	put(t, s, outdated.Name, outdated.Version, "old")
	put(t, s, "k/taken", "", "old")

	items := []backends.Item{current, {Name: "k/absent"}, outdated, {Name: "k/taken"}, {Name: "k/deleted", Version: current.Version}}
	for i := range items {
		items[i].Data = []byte("new")
	}
	if err := batcher.SwapAll(t.Context(), items); err != nil {
		t.Fatal(err)
	}

	for i, want := range []string{"new", "new", "old", "old", ""} {
		if got := load(t, s, items[i].Name); string(got.Data) != want || got.Version == current.Version {
			t.Errorf("got %+v, want the data %q and a new version", got, want)
		}
	}
}
