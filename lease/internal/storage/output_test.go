package storage_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestOutputHasADocumentOfItsOwn(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	output := strings.Repeat("\x00\xffü\n\"", 10000)
	for range storage.MaxOutputs + 5 {
		Ran(t, b, Request(""), backends.End{Outcome: backends.Failed, Output: output})
		time.Sleep(2 * time.Millisecond) // output document names have millisecond resolution
	}
	WantSmallDocument(t, s)
	for i, r := range WantHistory(t, b, backends.Query{Key: "k"}, storage.MaxOutputs+5) {
		if want := i < storage.MaxOutputs; (r.Output == output) != want || !want && r.Output != "" {
			t.Errorf("run %d has %d bytes of output", i, len(r.Output))
		}
	}
}

// The run's output is recorded only after the run has lost its lease.
func TestALostRunKeepsItsOutput(t *testing.T) {
	b := host(memory.New(nil))
	l := Acquired(t, b, Request(""))
	if _, err := b.Break(t.Context(), "k", 0, "me"); err != nil {
		t.Fatal(err)
	}
	if err := l.Release(t.Context(), backends.End{Outcome: backends.Lost, Output: "o"}); !errors.Is(err, backends.ErrLost) {
		t.Fatal(err)
	}
	g := l.Grant()
	r := backends.Record{Key: "k", Token: g.Token, StartedAt: g.AcquiredAt, Outcome: backends.Lost, Output: "last words"}
	testutil.Check(t, b.Record(t.Context(), r))
	if all, err := b.History(t.Context(), backends.Query{}); err != nil || len(all) != 1 || all[0].Output != "last words" || all[0].Outcome != backends.Unlocked {
		t.Errorf("%+v, %v", all, err)
	}
}
