package storeset_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// hourly runs the next n ticks of an hourly job, each in all of the stores.
func hourly(t *testing.T, n int, stores ...core.Backend) {
	for range n {
		time.Sleep(time.Hour)

		for _, b := range stores {
			l, err := b.Acquire(t.Context(), core.Plain(backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Minute, Slots: 1,
				RunID: time.Now().UTC().Format(time.RFC3339), Schedule: "@hourly", Zone: "UTC"}))
			if err == nil {
				err = l.Release(t.Context(), backends.End{Outcome: backends.Succeeded})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func wantGaps(t *testing.T, what string, records []backends.Record, want ...string) {
	t.Helper()

	var got []string
	for _, r := range records {
		got = append(got, fmt.Sprint(r.Outcome, " ", r.RunID[8:13], " ", r.Ticks))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s: %q, want %q", what, got, want)
	}
}

func TestGapsOutliveRecordsAndExcludeFallbackRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		forgetful := func() core.Backend {
			return core.Of(lease.New(memory.New(time.Now), backends.Options{Keep: backends.Keep{Runs: 2, Age: time.Hour}}))
		}
		main := forgetful()
		set := storeset.New(storeset.Opened(storeset.Backend, main), storeset.Opened(storeset.Fallback, forgetful()))
		fallback, _ := set.One(storeset.Fallback).Open()

		hourly(t, 1, main, fallback)
		hourly(t, 2)
		hourly(t, 2, fallback)
		hourly(t, 1)
		hourly(t, 40, main, fallback)
		hourly(t, 3, main) // on another host, so not in this fallback store

		q := backends.Query{Outcomes: []backends.Outcome{backends.Missed}}
		records, _ := main.History(t.Context(), q)
		wantGaps(t, "the main store alone", records, "missed 01T02 5")

		read := func(q backends.Query) []backends.Record {
			records, err := survey.Collect(storeset.Report{Set: set}.Records(t.Context(), q, core.Selection{}))
			if err != nil {
				t.Fatal(err)
			}
			return records
		}
		wantGaps(t, "both", read(q), "missed 01T06 1", "missed 01T02 2")

		q.Limit = 1
		wantGaps(t, "the newest", read(q), "missed 01T06 1")

		if slices.ContainsFunc(read(backends.Query{}), func(r backends.Record) bool { return r.Outcome == backends.Missed }) {
			t.Error("a query that did not request gaps returned some")
		}
	})
}

func TestGapIsReportedWhenItOpensAndCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := inMemory()

		var gaps survey.Gaps
		news := func() []backends.Record {
			entries, _ := survey.Collect(b.Survey(t.Context(), core.Selection{}))
			return gaps.News(entries[0])
		}

		hourly(t, 1, b)
		hourly(t, 2)
		wantGaps(t, "the gap opens", news(), "missed 01T02 1")

		hourly(t, 1)
		wantGaps(t, "the gap grows", news())

		_ = b.Pause(t.Context(), "k", backends.Pause{For: time.Minute})
		wantGaps(t, "the gap's last tick is still due", news())

		hourly(t, 1, b)
		wantGaps(t, "the gap closes", news(), "missed 01T02 3")
		wantGaps(t, "afterwards", news())
	})
}
