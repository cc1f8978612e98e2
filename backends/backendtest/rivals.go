package backendtest

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/lease"
)

// testRival deletes a held key's document, and lets another run acquire the key. The first holder
// must find that run by reading, and must record it as a duplicate.
func testRival(t *testing.T, open Opener) {
	clock := &skewedStore{Store: opened(t, open)}
	b := lease.New(clock, backends.Options{})
	holder := core.LeaseOf(granted(t, b, Request("k")))
	wantRival := func(when string, want bool) {
		t.Helper()
		if got := holder.HasRival(besteffort.Mark(Within(t, waitLimit))); got != want {
			t.Errorf("%s, HasRival = %t", when, got)
		}
	}
	wantRival("under the lease", false)

	other := opened(t, open)
	if err := other.Delete(t.Context(), "k/k"); err != nil {
		t.Fatal(err)
	}
	wantRival("without the document", false)

	granted(t, lease.New(other, backends.Options{}), Request("k"))
	wantRival("after another grant", true)

	clock.after = 10 * time.Second // more than the resolution of any store's clock
	receipt, err := holder.Report(t.Context(), backends.End{Outcome: backends.Succeeded}, 0)
	if err != nil || !receipt.Duplicate {
		t.Errorf("Report = %+v, %v; want a duplicate", receipt, err)
	}

	records, err := b.History(t.Context(), backends.Query{Key: "k"})
	if err != nil || len(records) != 1 || !strings.HasPrefix(records[0].Reason, "duplicate: ") {
		t.Errorf("History = %+v, %v; want one record of a duplicate", records, err)
	}
}
