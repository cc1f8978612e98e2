package catchup

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease"
)

func TestMain(m *testing.M) {
	boottime.Simulate(func() time.Duration { return time.Duration(time.Now().UnixNano()) }) // follow synctest's fake clock
	m.Run()
}

func TestSwitchingToAnOlderTickKeepsTheTimeWaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := core.Of(lease.New(memory.New(time.Now), backends.Options{}))
		request := func(ttl time.Duration) backends.Request {
			return backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: ttl, Slots: 1, Schedule: "CRON_TZ=UTC @hourly", Zone: "UTC"}
		}

		// This tick's host crashes, and its lease lasts half an hour into the next tick.
		crashed := request(90 * time.Minute)
		crashed.RunID = time.Now().UTC().Format(time.RFC3339)
		if _, err := store.Acquire(t.Context(), core.Plain(crashed)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)

		s := &Series{window: 24 * time.Hour}
		run := &storeset.Acquisition{Set: storeset.New(storeset.Opened(storeset.Backend, store)), Request: request(time.Minute),
			Options: holder.Options{Wait: time.Hour}, Name: s.Name}
		if err := s.Take(t.Context(), run); err != nil {
			t.Fatal(err)
		}

		if run.Request.RunID != crashed.RunID || run.Request.Waited < 30*time.Minute {
			t.Errorf("got tick %s after waiting %v, want %s after half an hour", run.Request.RunID, run.Request.Waited, crashed.RunID)
		}
	})
}
