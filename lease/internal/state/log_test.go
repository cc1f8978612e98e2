package state

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestFailureCountOutlivesRetainedRecords(t *testing.T) {
	now := time.Now()
	at := Moment{Now: now, Early: now, Late: now}
	earlier := EncodeRecord(backends.Record{Outcome: backends.Failed, EndedAt: now}) // from a version without failure counts
	g := Log{Recent: []string{earlier, earlier}}

	for i, step := range []struct {
		outcome backends.Outcome
		want    int
	}{{backends.Crashed, 3}, {backends.TimedOut, 4}, {backends.Stopped, 5}, {backends.Succeeded, 0}, {backends.Failed, 1}} {
		g.add(backends.Record{Token: int64(i + 1), Outcome: step.outcome, EndedAt: now}, backends.Keep{Runs: 1, Age: time.Hour}, at)

		line := g.Recent[len(g.Recent)-1]
		if got := ParseRecord(line).Failures; got != step.want || g.Failures() != step.want {
			t.Errorf("after %s: %d and %d failures, want %d", step.outcome, got, g.Failures(), step.want)
		}
		if step.want == 0 && strings.Contains(line, "failures") {
			t.Errorf("a success stores its count: %s", line)
		}
	}
}

func TestCrashIsRecordedBeforeLaterRunsInOtherSlots(t *testing.T) {
	for _, startsBefore := range []bool{true, false} {
		d, _ := Decode("k", nil)
		start := func(slot int, at Moment) Slot {
			r := request("")
			r.Slots, r.FirstSlot = 2, slot
			return *take(t, d, r, at)
		}
		later := clock(time.Second)
		later.Died = func(string) bool { return true }

		start(1, clock(0))
		d.Slots[0].Proof = "a file"
		l := start(0, map[bool]Moment{true: clock(0), false: later}[startsBefore])
		testutil.Check(t, d.Release(l.Owner, l.Token, backends.End{Outcome: backends.Succeeded}, backends.DefaultKeep, later, nil))

		if runs := d.Log.Records(); len(runs) != 2 || runs[0].Outcome != backends.Succeeded || runs[1].Outcome != backends.Crashed {
			t.Errorf("got %+v, want a success that is newer than a crash", runs)
		}
		if next := start(1, later); !next.Takeover || len(d.Log.Recent) != 2 {
			t.Errorf("after %q the next run in its slot is %+v", d.Log.Recent, next)
		}
	}
}
