package state

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

func TestFirstRepeat(t *testing.T) {
	minute := time.Date(2026, 12, 17, 2, 0, 0, 0, time.UTC)
	run := func(host string, second int, outcome backends.Outcome) backends.Record {
		at := minute.Add(time.Duration(second) * time.Second)
		return backends.Record{Holder: host, Host: host, Outcome: outcome, StartedAt: at, EndedAt: at.Add(time.Second)}
	}
	good := func(host string, second int) backends.Record { return run(host, second, backends.Succeeded) }

	runState := good("anna", 1)
	runState.Reason = reason.Marked("")

	type runs = []backends.Record
	for name, c := range map[string]struct {
		before  runs
		request backends.Request
		want    string
	}{
		"a late host":                 {before: runs{good("a", 1)}, want: "a"},
		"after healthy minutes":       {before: runs{good("b", -119), good("c", -59), good("a", 1)}, want: "a"},
		"the same host":               {before: runs{good("b", 1)}},
		"the minute before":           {before: runs{good("a", -1)}},
		"a failure":                   {before: runs{good("c", -59), run("a", 1, backends.Failed)}},
		"a manual done-mark":          {before: runs{runState}},
		"the third host":              {before: runs{good("a", 1), good("c", 2)}},
		"reported a minute ago":       {before: runs{good("a", -59), run("b", -57, backends.Failed), good("a", 1)}},
		"with a run id":               {before: runs{good("a", 1)}, request: backends.Request{RunID: "1"}},
		"with slots":                  {before: runs{good("a", 1)}, request: backends.Request{Slots: 2}},
		"with a minimum hold":         {before: runs{good("a", 1)}, request: backends.Request{HoldAtLeast: time.Second}},
		"with --rerun":                {before: runs{good("a", 1)}, request: backends.Request{Rerun: true}},
		"as another job's second key": {before: runs{good("a", 1)}, request: backends.Request{Job: "other"}},
	} {
		now := minute.Add(3 * time.Second)
		at, d := Moment{Early: now, Now: now, Late: now}, &Document{}
		for _, r := range c.before {
			d.Log.add(r, backends.DefaultKeep, at)
		}

		c.request.Holder, c.request.Host = "b", "b"
		got := ""
		if earlier := d.FirstRepeat(c.request, at); earlier != nil {
			got = earlier.Holder
		}
		if got != c.want {
			t.Errorf("%s: repeats the run of %q, want %q", name, got, c.want)
		}
	}
}
