package backendtest

import (
	"errors"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// testOperatorsMark marks a run as done after its host has died, as lockrun done does.
func testOperatorsMark(t *testing.T, open Opener) {
	s := &skewedStore{Store: opened(t, open)}
	b := lease.New(s, backends.Options{})

	payment := Request("k")
	payment.RunID = "may"
	granted(t, b, payment)

	mark := backends.Record{Key: "k", RunID: "may", Outcome: backends.Succeeded, Holder: "anna", Owner: backends.NewOwner()}
	if err := core.Of(b).MarkDone(t.Context(), mark); !errors.As(err, new(*backends.HeldError)) {
		t.Fatalf("while the run holds the key: %v", err)
	}

	s.after = 2 * payment.TTL
	for range 2 { // retry, as after a lost response
		if err := core.Of(b).MarkDone(t.Context(), mark); err != nil {
			t.Fatal(err)
		}
	}

	records, err := b.History(t.Context(), backends.Query{Key: "k"})
	if err != nil || len(records) != 2 || records[0].Holder != "anna" || records[1].Outcome != backends.Crashed {
		t.Errorf("the history is %+v: %v", records, err)
	}

	payment.Owner = backends.NewOwner()
	if _, err := b.Acquire(t.Context(), payment); !errors.As(err, new(*backends.DoneError)) {
		t.Errorf("the next run got %v", err)
	}
}
