package web

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
)

func TestPageShowsADuplicateAndOffersNoThirdRun(t *testing.T) {
	for _, second := range []backends.Outcome{backends.Succeeded, backends.Failed} {
		store, options := newFlaky()

		start := time.Now().Add(-time.Hour)
		for _, r := range []backends.Record{
			{Token: 1, Holder: "web-1", Outcome: backends.Lost, Reason: reason.Duplicate, StartedAt: start, EndedAt: start.Add(2 * time.Minute)},
			{Token: 2, Holder: "web-2", Outcome: second, StartedAt: start.Add(time.Minute), EndedAt: start.Add(3 * time.Minute)},
		} {
			r.Key, r.RunID = "pay", "dec"
			if err := store.Record(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}

		h := New(t.Context(), options)
		body := func(path string) string { return get(t, h, path).Body.String() }
		job := body("/job?key=pay")

		wants(t, "the overview", body("/"), "pay needs attention", "Had a duplicate", "On web-1")
		wants(t, "the job", job, "Had a duplicate", "check whether any work was done twice", "lockrun history pay")
		wants(t, "/metrics", body("/metrics"), `lockrun_job_healthy{key="pay"} 0`)
		if unfinished := second == backends.Failed; strings.Contains(job, "no other run has completed its work") != unfinished {
			t.Errorf("after the second copy %s, the page does not say whether the work is complete", second)
		}
		if complete := second == backends.Succeeded; strings.Contains(job, "lockrun done pay --run-id dec") != complete {
			t.Errorf("after the second copy %s, the page must offer an acknowledgement only if the work is complete", second)
		}
		if strings.Contains(job, "COMMAND") {
			t.Errorf("after the second copy %s, the page offers a third run", second)
		}
	}
}
