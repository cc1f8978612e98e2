package health

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
)

func TestDuplicates(t *testing.T) {
	const ok, failed, lost = backends.Succeeded, backends.Failed, backends.Lost

	last := func(e *core.Entry) *backends.Record { return &e.Recent[len(e.Recent)-1] }
	duplicated := func(e *core.Entry) { last(e).Reason = reason.Duplicate }
	acknowledged := func(e *core.Entry) { last(e).Reason = reason.Acknowledged(reason.Duplicate, "ops", "") }
	undone := func(e *core.Entry) { last(e).Reason = reason.Undone(last(e).Reason) }
	sameID := func(e *core.Entry) { last(e).RunID = "x" }
	marked := func(e *core.Entry) { last(e).Token, last(e).Reason = 0, reason.Marked("") }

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

		"acknowledged, and both copies succeeded":    {[]fact{ran(ok, hour-30*second), ran(ok, hour), acknowledged}, OK, false},
		"acknowledged, and the second one succeeded": {[]fact{ran(ok, hour-30*second), ran(lost, hour), acknowledged}, OK, false},
		"acknowledged, and the second one failed":    {[]fact{ran(failed, hour-30*second), sameID, ran(ok, hour), sameID, acknowledged}, OK, false},
		"acknowledged, but both copies failed":       {[]fact{ran(failed, hour-30*second), ran(lost, hour), acknowledged}, Failed, true},
		"acknowledged, but another run id succeeded": {[]fact{ran(ok, hour-30*second), ran(lost, hour), sameID, acknowledged}, Failed, true},
		"acknowledged, but the success was earlier":  {[]fact{ran(lost, hour), acknowledged, ran(ok, 2*hour)}, Failed, true},
		"acknowledged, and marked as done":           {[]fact{ran(ok, hour), sameID, marked, ran(lost, 2*hour), sameID, acknowledged}, OK, false},
		"acknowledged, but the mark was undone":      {[]fact{ran(ok, hour), sameID, marked, undone, ran(lost, 2*hour), sameID, acknowledged}, Failed, true},
		"acknowledged, but a later run failed":       {[]fact{ran(failed, hour), ran(ok, 2*hour), acknowledged}, Failed, false},
		"acknowledged, but a rerun failed":           {[]fact{ran(failed, hour), sameID, ran(ok, 2*hour), sameID, acknowledged}, Failed, false},
		"only one of two is acknowledged":            {[]fact{ran(ok, hour-30*second), acknowledged, ran(ok, hour), duplicated}, Failed, true},
	} {
		e := &core.Entry{At: noon, States: []backends.State{{State: backends.Free}}}
		for _, add := range c.facts {
			add(e)
		}

		if v := Evaluate(e); v.Health != c.health || v.FailedByDuplicate() != c.byDuplicate {
			t.Errorf("%s: %s because of %+v", name, v.Health, v.Last)
		}
	}
}
