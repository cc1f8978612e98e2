package lease

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/health"
)

func TestADeadJobStaysLateWhenItsRecordsExpire(t *testing.T) {
	now := clock(0).now
	s := memory.New(func() time.Time { return now })
	b := host(s)
	for i := range 6 {
		r := request("")
		r.Holder = fmt.Sprint("holder-", i)
		ran(t, b, r, success)
		now = now.Add(day)
	}

	for range 100 {
		now = now.Add(day)
		pruned(t, b, backends.PruneOptions{})

		for e, err := range b.Survey(t.Context(), backends.Selection{Keys: []string{"k"}}) {
			must(t, err)
			if got := health.Judge(e).Health; got != health.Late {
				t.Fatalf("on %v the job is %s", now, got)
			}
		}
	}

	wantHistory(t, b, backends.Query{}, 1)
	items, _, err := s.Load(t.Context(), KeyName("k"))
	must(t, err)
	if bytes.Contains(items[0].Data, []byte("holder-4")) {
		t.Errorf("an old record is left: %s", items[0].Data)
	}
}

func TestTheLastSuccessOutlivesItsOutput(t *testing.T) {
	now := clock(0).now
	b := host(memory.New(func() time.Time { return now }))
	end := success
	end.Output = "printed"
	ran(t, b, request(""), end)

	now = now.Add(b.keep.Age + day)
	if got := wantHistory(t, b, backends.Query{}, 1)[0].Output; got != "" {
		t.Errorf("got %q", got)
	}
}

// An older release reads no ranges, and drops the schedule from each mark.
func TestOlderHostsStillFindWhatTheyMayAskFor(t *testing.T) {
	now := clock(30 * time.Minute).now
	s := memory.New(func() time.Time { return now })
	b := host(s)

	weekly := tickRequest(now)
	weekly.Schedule = fmt.Sprintf("TZ=UTC 30 0 * * %d", now.Weekday())
	asked := map[string]backends.Request{
		"the current tick of a rarer schedule": weekly,
		"a run id like a recent tick":          request(clock(7 * time.Minute).now.Format(time.RFC3339)),
		"a run id like an old tick":            request(clock(-30 * day).now.Format(time.RFC3339)),
	}
	for _, r := range asked {
		ran(t, b, r, success)
	}

	for i := range 60 {
		now = clock(time.Duration(i+1) * time.Hour).now
		hourly := tickRequest(now)
		hourly.Schedule = "TZ=UTC @hourly"
		ran(t, b, hourly, success)

		must(t, b.change(t.Context(), "k", "", false, func(d *document, _ moment) error {
			for id, mark := range d.Runs {
				mark.Schedule = ""
				d.Runs[id] = mark
			}
			return nil
		}))
	}
	pruned(t, b, backends.PruneOptions{})

	for what, r := range asked {
		items, _, err := s.Load(t.Context(), runNames("k", r.RunID, now, now)...)
		must(t, err)
		if mark, _ := archivedMark(items[0], r.RunID); mark.Done.IsZero() {
			t.Errorf("%s has no document", what)
		}
	}
	if names := listed(t, s, "r/"); len(names) > len(asked) {
		t.Errorf("%d run ids have documents", len(names))
	}
}
