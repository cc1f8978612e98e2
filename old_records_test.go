package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// A key's document has only its last 5 to 14 records. These tests check the facts that must outlive them.

const (
	manyRecords = 50
	atTwo       = "CRON_TZ=UTC 0 2 * * *"
	tenthAtTwo  = "2026-10-10T02:00:00Z"
)

// acquire takes the key k for a run id. An id that is a time is a tick of atTwo.
func (c *calendar) acquire(runID string, attempts int) backends.Lease {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-1", Slots: 1, TTL: time.Minute, RunID: runID, Attempts: attempts}
	if strings.HasSuffix(runID, "Z") {
		r.Schedule, r.Zone = atTwo, "UTC"
	}
	return must(c.store.Open().Acquire(c.t.Context(), core.Plain(r)))
}

func (c *calendar) finish(runID string, attempts int, outcome backends.Outcome) {
	c.t.Helper()
	if err := c.acquire(runID, attempts).Release(c.t.Context(), backends.End{Outcome: outcome, Tries: 1, ExitCode: new(1)}); err != nil {
		c.t.Fatal(err)
	}
}

// otherIDs returns run ids of the same kind as like. Ticks are older than tenthAtTwo.
func otherIDs(like string) (ids []string) {
	for i := range manyRecords {
		if strings.HasSuffix(like, "Z") {
			ids = append(ids, time.Date(2026, 8, 1+i, 2, 0, 0, 0, time.UTC).Format(time.RFC3339))
		} else {
			ids = append(ids, fmt.Sprint("other-", i))
		}
	}
	return ids
}

func (c *calendar) manyRuns(like string, outcome backends.Outcome) {
	for _, id := range otherIDs(like) {
		c.finish(id, 1, outcome)
	}
}

func (c *calendar) manyMarks(like string) {
	c.t.Helper()
	for _, id := range otherIDs(like) {
		c.lockrun("done k --run-id "+id).says(c.t, 0, "")
	}
}

// withManyRecords runs test for a run id and for a tick. addRecords adds successful runs in one subtest, and marks in another.
func withManyRecords(t *testing.T, test func(t *testing.T, c *calendar, id string, addRecords func())) {
	for _, id := range []string{"may", tenthAtTwo} {
		t.Run("runs after "+id, func(t *testing.T) {
			c := newCalendar(t).at("10 02:00:00")
			test(t, c, id, func() { c.manyRuns(id, backends.Succeeded) })
		})
		t.Run("marks after "+id, func(t *testing.T) {
			c := newCalendar(t).at("10 02:00:00")
			test(t, c, id, func() { c.manyMarks(id) })
		})
	}
}

func TestOldMarkIsUndoneWithoutANewAttempt(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.finish(id, 1, backends.Failed)
		c.at("10 09:00:00").lockrun("done k --run-id "+id).want(t, 0)

		addRecords()
		c.lockrun("check").want(t, 0)

		c.lockrun("forget k --run-id "+id).want(t, 0)
		c.lockrun("--key k --attempts 1 --run-id "+id+" -- true").want(t, codeSkipped, "no attempt left")
		if id == tenthAtTwo { // it is still the newest tick
			c.lockrun("check").says(t, 1, "has failed")
		}
	})
}

func TestOldSuccessIsForgottenWithItsAttempts(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.finish(id, 1, backends.Failed)
		c.lockrun("done k --run-id "+id).want(t, 0)
		c.lockrun("--key k --rerun --run-id "+id+" -- true").want(t, 0)
		addRecords()

		c.lockrun("forget k --run-id "+id).want(t, 0)
		c.lockrun("--key k --attempts 1 --run-id "+id+" -- true").want(t, 0)
	})
}

func TestOldFailureStopsStandbysAndIsMarkedSilently(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.finish(id, 0, backends.Failed)
		addRecords()

		c.lockrun("--key k --standby 1h --run-id "+id+" -- true").want(t, codeSkipped)
		c.lockrun("done k --run-id "+id).want(t, 0)
	})
}

func TestOldFailureOfTheNewestTickDecidesHealth(t *testing.T) {
	c := newCalendar(t).at("10 02:00:00")
	c.finish(tenthAtTwo, 0, backends.Failed)
	c.manyMarks(tenthAtTwo)
	c.lockrun("check").says(t, 1, "has failed")

	c.lockrun("done k --run-id "+tenthAtTwo).want(t, 0)
	c.at("11 09:00:00").lockrun("check").says(t, 1, "is late")
}

func TestOldFailureIsFollowedByTheRecoveredHook(t *testing.T) {
	c, events := newCalendar(t), tempFile(t, "")
	c.finish("may", 0, backends.Failed)
	c.manyMarks("may")

	invoke(t, c.open, nil, "--key", "k", "--hook", "recovered=echo recovered >"+events, "--", "true").want(t, 0)
	if len(must(os.ReadFile(events))) == 0 {
		t.Error("the alert was not closed")
	}
}

func TestOldRunKeepsCatchUpFromTreatingTheKeyAsNew(t *testing.T) {
	for name, addRecords := range map[string]func(*calendar){
		"marks":       func(c *calendar) { c.manyMarks("may") },
		"not started": func(c *calendar) { c.manyRuns("may", backends.NotStarted) },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCalendar(t).at("10 08:00:00")
			c.finish("may", 0, backends.Failed)
			addRecords(c)

			c.start(atTwo, "--catch-up 3d").ran(t, "")
		})
	}
}

func TestOldMarkIsNoSuccessOnceUndone(t *testing.T) {
	c := newCalendar(t)
	c.finish("may", 0, backends.Failed)
	c.lockrun("done k --run-id may").want(t, 0)

	c.manyRuns("may", backends.Failed)
	c.lockrun("check k --succeeded-within 1h").want(t, 0)
	c.lockrun("check").says(t, 1, "50 runs in a row")

	c.lockrun("forget k --run-id may").want(t, 0)
	c.lockrun("check k --succeeded-within 1h").says(t, 1, "has not succeeded")
}

func TestOldFailuresCountForPauseAfter(t *testing.T) {
	c := newCalendar(t)
	c.manyRuns("may", backends.Failed)
	c.lockrun("--key k --pause-after 51 -- /bin/false").want(t, 1, "51 runs in a row")
}
