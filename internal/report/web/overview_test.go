package web

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// expect installs a daily job that has yet to run.
func (p payments) expect(key string, hour int) {
	job := core.InstalledJob{Key: key, Schedule: fmt.Sprintf("0 %d * * *", hour), Zone: "UTC"}
	testutil.Check(p.t, p.Expect(p.t.Context(), []core.InstalledJob{job}))
}

func (p payments) overview(query string, groups ...string) string {
	options := optionsFor(p.snapshotStore)
	options.Groups = groups
	return text(get(p.t, New(p.t.Context(), options), "/"+query).Body.String())
}

func TestAllPausedIncludesJobsThatHaveYetToRun(t *testing.T) {
	withPayments(t, func(p payments) {
		pause := func(keys ...string) {
			for _, key := range keys {
				testutil.Check(p.t, p.Pause(p.t.Context(), key, backends.Pause{By: "maria"}))
			}
		}
		for _, key := range []string{"k1", "k2", "k3"} {
			p.expect(key, 5)
		}

		pause("k1", "k2")
		wants(p.t, "the overview", p.overview(""), "UTC 2 jobs are paused", "1 job has not run yet")
		wants(p.t, "the group", p.overview("", "k"), "3 keys, 2 paused", "UTC 1 job is paused")

		pause("k3")
		wants(p.t, "the overview", p.overview(""), "All 3 jobs are paused")
		wants(p.t, "the group", p.overview("", "k"), "3 keys, all paused", "k* is paused")
	})
}

func TestAGroupsNextTickIsItsMembersEarliest(t *testing.T) {
	withPayments(t, func(p payments) {
		p.expect("k1", 7)
		p.expect("k2", 5)
		p.expect("k3", 6)
		l, _ := p.snapshotStore.start(p.t) // an unscheduled member that has run
		p.end(l, time.Second, backends.End{Outcome: backends.Succeeded})

		wants(p.t, "the group", p.page("", "k"), "Next run at 05:00")
	})
}

func TestADistantNextStartHasItsYear(t *testing.T) {
	withPayments(t, func(p payments) {
		time.Sleep(7 * day) // until 8 January 2000

		for cron, want := range map[string]string{"0 3 5 1 *": "5 Jan 2001", "0 3 9 11 *": "9 Nov 2000", "0 3 7 11 *": "7 Nov"} {
			time.Sleep(time.Second)
			testutil.Check(p.t, p.Expect(p.t.Context(), []core.InstalledJob{{Key: "k", Schedule: cron, Zone: "UTC"}}))

			wants(p.t, "the overview", p.overview(""), want+" 03:00")
			wants(p.t, "the job", p.page(""), "Next run on "+want+" at 03:00")
		}
	})
}

func TestHealthyJobsFoldAfterFortyRows(t *testing.T) {
	store, options := newFlaky()
	run(t, store, "failing", backends.Failed)
	for i := range 60 {
		run(t, store, fmt.Sprint("job-", i), backends.Succeeded)
	}

	page := get(t, New(t.Context(), options), "/").Body.String()
	wants(t, "the overview", text(page), "Show the other 21 jobs", "could not start")
	if rows := strings.Count(page, `<th scope="row">`); rows != 40 {
		t.Errorf("the overview has %d rows, want 40", rows)
	}
}

func TestHostsBeforeTheFirstRun(t *testing.T) {
	withPayments(t, func(p payments) {
		p.expect("k", 5)
		wants(p.t, "the hosts", p.overview("?by=host"), "No host has run a job in this period")
	})
}
