package lease

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

func TestOutputHasADocumentOfItsOwn(t *testing.T) {
	s := memory.New(nil)
	b := host(s)
	output := strings.Repeat("\x00\xffü\n\"", 10000)
	for range keptOutputs + 5 {
		ran(t, b, request(""), backends.End{Outcome: backends.Failed, Output: output})
		time.Sleep(2 * time.Millisecond) // their names have milliseconds
	}
	wantSmallDocument(t, s)
	for i, r := range wantHistory(t, b, backends.Query{Key: "k"}, keptOutputs+5) {
		if want := i < keptOutputs; (r.Output == output) != want || !want && r.Output != "" {
			t.Errorf("run %d has %d bytes of output", i, len(r.Output))
		}
	}
}

// TestALostRunKeepsItsOutput has it recorded after the lease has passed on.
func TestALostRunKeepsItsOutput(t *testing.T) {
	b := host(memory.New(nil))
	l := acquired(t, b, request(""))
	if _, err := b.Break(t.Context(), "k", 0, "me"); err != nil {
		t.Fatal(err)
	}
	if err := l.Release(t.Context(), backends.End{Outcome: backends.Lost, Output: "o"}); !errors.Is(err, backends.ErrLost) {
		t.Fatal(err)
	}
	g := l.Grant()
	r := backends.Record{Key: "k", Token: g.Token, StartedAt: g.AcquiredAt, Outcome: backends.Lost, Output: "last words"}
	must(t, b.Record(t.Context(), r))
	if all, err := b.History(t.Context(), backends.Query{}); err != nil || len(all) != 1 || all[0].Output != "last words" || all[0].Outcome != backends.Unlocked {
		t.Errorf("%+v, %v", all, err)
	}
}
