package health

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

func TestDuplicates(t *testing.T) {
	const ok, failed, lost = backends.Succeeded, backends.Failed, backends.Lost

	last := func(e *backends.Entry) *backends.Record { return &e.Recent[len(e.Recent)-1] }
	duplicated := func(e *backends.Entry) { last(e).Reason = reason.Duplicate }
	sameID := func(e *backends.Entry) { last(e).RunID = "x" }
	marked := func(e *backends.Entry) { last(e).Token, last(e).Reason = 0, reason.Marked("") }

	// Each run lasts a minute, so a run that is 30 seconds younger overlaps the older run.
	for name, c := range map[string]struct {
		facts       []fact
		health      Health
		byDuplicate bool
	}{
		"both copies succeeded":           {[]fact{ran(ok, hour-30*second), ran(ok, hour), duplicated}, Failed, true},
		"the second copy failed":          {[]fact{ran(failed, hour-30*second), ran(ok, hour), duplicated}, Failed, true},
		"a service was taken over":        {[]fact{ran(lost, hour), duplicated, running(hour - 30*second)}, Failed, true},
		"the run id succeeded afterwards": {[]fact{ran(ok, hour), sameID, ran(ok, 2*hour), sameID, duplicated}, Failed, true},
		"another run was marked as done":  {[]fact{ran(ok, hour), marked, ran(ok, 2*hour), duplicated}, Failed, true},
		"a later run was stopped":         {[]fact{ran(backends.Stopped, hour), ran(ok, 2*hour), duplicated}, Failed, true},
		"a later run failed":              {[]fact{ran(failed, hour), ran(ok, 2*hour), duplicated}, Failed, false},
		"a later run succeeded":           {[]fact{ran(ok, hour), ran(ok, 2*hour), duplicated}, OK, false},
		"a day has passed":                {[]fact{ran(ok, day+hour-30*second), ran(lost, day+hour), duplicated}, OK, false},
		"an operator paused the job":      {[]fact{ran(ok, hour), duplicated, paused(nil)}, Paused, false},
	} {
		e := &backends.Entry{At: noon, States: []backends.State{{State: backends.Free}}}
		for _, add := range c.facts {
			add(e)
		}

		if v := Evaluate(e); v.Health != c.health || v.FailedByDuplicate() != c.byDuplicate {
			t.Errorf("%s: %s because of %+v", name, v.Health, v.Last)
		}
	}
}
