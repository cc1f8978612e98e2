package cleanup_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestADeadJobStaysLateWhenItsRecordsExpire(t *testing.T) {
	now := Clock(0).Now
	s := memory.New(func() time.Time { return now })
	b := host(s)
	for i := range 6 {
		r := Request("")
		r.Holder = fmt.Sprint("holder-", i)
		Ran(t, b, r, Success)
		now = now.Add(Day)
	}

	for range 100 {
		now = now.Add(Day)
		Pruned(t, b, core.PruneOptions{})

		for e, err := range b.Survey(t.Context(), core.Selection{Keys: []string{"k"}}) {
			testutil.Check(t, err)
			if got := health.Evaluate(e).Health; got != health.Late {
				t.Fatalf("on %v the job is %s, want late", now, got)
			}
		}
	}

	WantHistory(t, b, backends.Query{}, 1)
	items, _, err := s.Load(t.Context(), storage.KeyName("k"))
	testutil.Check(t, err)
	if bytes.Contains(items[0].Data, []byte("holder-4")) {
		t.Errorf("an old record is left: %s", items[0].Data)
	}
}

func TestTheLastSuccessOutlivesItsOutput(t *testing.T) {
	now := Clock(0).Now
	b := host(memory.New(func() time.Time { return now }))
	end := Success
	end.Output = "printed"
	Ran(t, b, Request(""), end)

	now = now.Add(backends.DefaultKeep.Age + Day)
	if got := WantHistory(t, b, backends.Query{}, 1)[0].Output; got != "" {
		t.Errorf("got output %q, want none", got)
	}
}

// An older version cannot read tick ranges, and drops the schedule from every run state.
func TestRunStatesNeededByOlderVersionsAreNotFolded(t *testing.T) {
	now := Clock(30 * time.Minute).Now
	s := memory.New(func() time.Time { return now })
	b := host(s)

	weekly := tickRequest(now)
	weekly.Schedule = fmt.Sprintf("TZ=UTC 30 0 * * %d", now.Weekday())
	asked := map[string]backends.Request{
		"the current tick of a rarer schedule": weekly,
		"a run id like a recent tick":          Request(Clock(7 * time.Minute).Now.Format(time.RFC3339)),
		"a run id like an old tick":            Request(Clock(-30 * Day).Now.Format(time.RFC3339)),
	}
	for _, r := range asked {
		Ran(t, b, r, Success)
	}

	for i := range 60 {
		now = Clock(time.Duration(i+1) * time.Hour).Now
		hourly := tickRequest(now)
		hourly.Schedule = "TZ=UTC @hourly"
		Ran(t, b, hourly, Success)

		testutil.Check(t, storage.New(s, backends.Options{}).Change(t.Context(), "k", "", func(d *state.Document, _ state.Moment) error {
			for id, mark := range d.Runs {
				mark.Schedule = ""
				d.Runs[id] = mark
			}
			return nil
		}))
	}
	Pruned(t, b, core.PruneOptions{})

	for what, r := range asked {
		items, _, err := s.Load(t.Context(), storage.RunStateNames("k", r.RunID, now, now)...)
		testutil.Check(t, err)
		if mark, _ := storage.ArchivedRunState(items[0], r.RunID); mark.Done.IsZero() {
			t.Errorf("%s has no document", what)
		}
	}
	if names := Listed(t, s, "r/"); len(names) > len(asked) {
		t.Errorf("%d run ids have documents", len(names))
	}
}

// blurredStore is a store whose servers disagree about the time. The test treats the earliest
// possible time as the true one.
type blurredStore struct {
	backends.Store
	blur *time.Duration
}

func (s blurredStore) Blur() time.Duration { return *s.blur }

func TestUncertainClockEndsNoPauseAndDeletesNothing(t *testing.T) {
	var blur time.Duration
	b := host(blurredStore{Store: memory.New(func() time.Time { return time.Now().Add(blur) }), blur: &blur})
	for i := range 40 {
		Ran(t, b, Request(fmt.Sprint(i)), Success)
	}
	testutil.Check(t, b.Pause(t.Context(), "k", backends.Pause{For: time.Hour}))

	blur = 1000 * Day
	if _, err := b.Acquire(t.Context(), Request("")); !strings.HasPrefix(DescribeError(err), "paused") {
		t.Fatalf("the paused key: %v", err)
	}

	testutil.Check(t, b.Resume(t.Context(), "k"))
	Ran(t, b, Request(""), Success)
	for _, id := range []string{"0", "39"} {
		if _, err := b.Acquire(t.Context(), Request(id)); DescribeError(err) != "done" {
			t.Errorf("run %s: %v", id, err)
		}
	}

	blur = 0
	WantHistory(t, b, backends.Query{Outcomes: backends.Runs}, 41)
}
