package web

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
)

func TestHeadlineCountsJobsThatHaveNotRunYet(t *testing.T) {
	expected := &Job{Key: "new", State: stateRest}
	expected.Health, expected.Schedule = health.Unknown, "@daily"

	additionalKey := &Job{Key: "db", State: stateRest}
	additionalKey.Health = health.Unknown

	healthy, failing := jobWithRecords(scheduled(ago(backends.Succeeded, hour))), jobWithRecords(scheduled(ago(backends.Failed, hour)))
	healthy.Health, healthy.State = health.OK, stateFine

	for want, jobs := range map[string][]*Job{
		"No runs yet. 2 jobs have not run yet.":                       {expected, expected},
		"2 jobs are healthy. 1 job has not run yet.":                  {healthy, healthy, expected},
		"k needs attention. 1 job is healthy. 1 job has not run yet.": {failing, healthy, expected},
		"k needs attention. The other job is healthy.":                {failing, healthy, additionalKey},
	} {
		p := newPage(&View{At: morning, Jobs: jobs}, "", nil)
		if got := p.Head + ". " + p.Sub; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
