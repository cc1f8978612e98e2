package lease_test

import (
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// A job succeeds during an outage, and its lease expires. A standby reaches the store before the
// job's host does. The apparent crash must not pause the job, because the result may still be
// reported.
func TestPauseAfterLeavesTimeForALateReport(t *testing.T) {
	now := time.Date(2027, 1, 2, 3, 0, 0, 0, time.UTC)
	store := memory.New(func() time.Time { return now })

	acquire := func(holder, tick string, caution backends.Caution) (backends.Lease, error) {
		return lease.New(store, backends.Options{}).Acquire(t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(),
			Holder: holder, TTL: time.Minute, Slots: 1, RunID: tick, PauseAfter: 1, Caution: caution})
	}

	job, err := acquire("web-1", "tonight", backends.Caution{})
	if err != nil {
		t.Fatal(err)
	}
	now = now.Add(5 * time.Minute)

	_, err = acquire("web-2", "tonight", backends.Caution{Unreported: true})
	if refusal, held := errors.AsType[*backends.HeldError](err); !held || refusal.Paused {
		t.Errorf("the standby has to wait for a report, but got: %v", err)
	}

	success := backends.End{Outcome: backends.Succeeded, ExitCode: new(0), Tries: 1}
	if _, err := core.LeaseOf(job).Report(t.Context(), success, 270*time.Second); err != nil {
		t.Fatal(err)
	}
	if _, err := acquire("web-2", "tomorrow", backends.Caution{}); err != nil {
		t.Errorf("after the success, the next tick gets: %v", err)
	}
}
