package storeset_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
)

func TestSurveyMergesAKeyAcrossStores(t *testing.T) {
	first, second := inMemory(), inMemory()
	for key, stores := range map[string][]core.Backend{"first": {first}, "second": {second}, "both": {first, second}} {
		for _, b := range stores {
			if _, err := b.Acquire(t.Context(), core.Plain(backends.Request{Key: key, Owner: "of " + key, TTL: time.Minute, Slots: 1})); err != nil {
				t.Fatal(err)
			}
		}
	}

	report := storeset.Report{Set: storeset.New(storeset.Opened(storeset.Backend, first), storeset.Opened(storeset.Backend, second))}
	entries, err := survey.Collect(report.Survey(t.Context(), core.Selection{Keys: []string{"both", "first", "second"}}))
	if err != nil || len(entries) != 3 {
		t.Fatal(entries, err)
	}

	for _, e := range entries {
		if !e.Known || len(e.Running()) != 1 {
			t.Errorf("%s: known: %t, held by %v", e.Key, e.Known, e.Running())
		}
	}
}

// clockless is a store whose Now always fails.
type clockless struct{ core.Backend }

func (clockless) Now(context.Context) (time.Time, error) {
	return time.Time{}, backends.Permanent("it is down", "")
}

func TestNowFallsBackToAnAvailableStore(t *testing.T) {
	set := storeset.New(storeset.Opened(storeset.Backend, clockless{inMemory()}), storeset.Opened(storeset.Record, clockless{inMemory()}))
	if now, err := (storeset.Report{Set: set, AllowPartial: true}).Now(t.Context()); err == nil {
		t.Errorf("no store is available, but Now returned %v", now)
	}

	set = storeset.New(set.Main(), storeset.Opened(storeset.Record, inMemory()))
	if _, err := (storeset.Report{Set: set, AllowPartial: true}).Now(t.Context()); err != nil {
		t.Errorf("Now did not use the record store: %v", err)
	}
}

// The fallback store keeps the second main store's keys under aliases, which must not appear in
// errors.
func TestARefusalOfTheFallbackNamesTheJobsKey(t *testing.T) {
	shared := inMemory()

	for _, place := range []string{"one", "two"} {
		b := fallbackView(t, shared, place)
		if err := succeed(t, b, "job", "id"); err != nil {
			t.Fatal(err)
		}
		if done, ok := errors.AsType[*backends.DoneError](succeed(t, b, "job", "id")); !ok || done.Key != "job" {
			t.Errorf("%s: %v", place, done)
		}

		if _, err := b.Acquire(t.Context(), core.Plain(backends.Request{Key: "job", Owner: place, TTL: time.Minute, Slots: 1})); err != nil {
			t.Fatal(err)
		}
		if held, ok := errors.AsType[*backends.HeldError](succeed(t, b, "job", "")); !ok || held.Key != "job" {
			t.Errorf("%s: %v", place, held)
		}
	}
}
