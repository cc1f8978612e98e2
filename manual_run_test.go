package main

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	heldByManualRun = "k is late: a run without a schedule held the key"
	markEleventh    = "done k --run-id 2026-10-11T02:00:00Z"
)

// holdManually starts a run without a schedule, and returns the function that ends it.
func (c *calendar) holdManually() (succeed func()) {
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "laptop", Slots: 1, TTL: 1000 * time.Hour}
	l := testutil.Must(c.store.Open().Acquire(c.t.Context(), core.Plain(r)))

	return func() {
		testutil.Check(c.t, l.Renew(c.t.Context(), r.TTL)) // a release does not read the store's clock
		testutil.Check(c.t, l.Release(c.t.Context(), backends.End{Outcome: backends.Succeeded, Tries: 1, ExitCode: new(0)}))
	}
}

// loseEleventh lets a manual run block the tick of October 11.
func (c *calendar) loseEleventh() {
	succeed := c.at("11 01:59:50").holdManually()
	c.at("11 02:00:01").start(eachNight, "").want(c.t, codeSkipped)
	c.lockrun("check").wantStdout(c.t, 1, "is still running")

	c.at("11 02:00:30")
	succeed()
}

func (c *calendar) wantHealth(want health.Health) {
	c.t.Helper()

	code, gauge := 1, "0"
	if want.Good() {
		code, gauge = 0, "1"
	}
	c.lockrun("check").wantStdout(c.t, code, "")
	c.lockrun("status --json").wantStdout(c.t, 0, `"health":"`+string(want)+`"`)
	c.lockrun("metrics").wantStdout(c.t, 0, `lockrun_job_healthy{key="k"} `+gauge)
}

func TestTickBlockedByAManualRunMakesTheJobLate(t *testing.T) {
	histories := map[string]func(*calendar){
		"a new job":    func(*calendar) {},
		"an older job": func(c *calendar) { c.at("10 02:00:01").start(eachNight, "").want(t, 0) },
		"many by hand": func(c *calendar) {
			c.at("10 02:00:01").start(eachNight, "").want(t, 0)
			for range manyRecords {
				c.holdManually()()
			}
		},
	}
	remedies := map[string]func(*calendar){
		"done":          func(c *calendar) { c.lockrun(markEleventh+" --quiet").want(t, 0) },
		"the same tick": func(c *calendar) { c.start(eachNight, tickOn(11)).want(t, 0) },
		"the next tick": func(c *calendar) { c.at("12 02:00:01").start(eachNight, "").want(t, 0) },
	}

	for history, prepare := range histories {
		for remedy, follow := range remedies {
			t.Log(history, "and", remedy)
			c := newCalendar(t)
			prepare(c)
			c.loseEleventh()

			c.at("11 09:00:00").wantHealth(health.Late)
			for _, want := range []string{heldByManualRun, "started on laptop", "lockrun " + markEleventh} {
				c.lockrun("check").omits(t, "retry").omits(t, "forget").wantStdout(t, 1, want)
			}

			follow(c)
			c.wantHealth(health.OK)
		}
	}
}

func TestOlderTickDoesNotSettleABlockedTick(t *testing.T) {
	c := newCalendar(t)
	c.loseEleventh()

	c.at("11 09:00:00").start(eachNight, tickOn(9)).want(t, 0)
	c.lockrun("check").wantStdout(t, 1, heldByManualRun)
}

func TestManualRunThatCostsNoTickLeavesTheJobHealthy(t *testing.T) {
	for name, during := range map[string]func(*calendar){
		"no host requests the tick": func(*calendar) {},
		"another manual run":        func(c *calendar) { c.at("11 02:00:01").lockrun("--key k -- /bin/true").want(t, codeSkipped) },
		"a tick that has run":       func(c *calendar) { c.start(eachNight, tickOn(10)) },
		"a tick that is not due":    func(c *calendar) { c.start(eachNight, tickOn(20)) },
	} {
		t.Log(name)
		c := newCalendar(t)
		c.at("10 02:00:01").start(eachNight, "").want(t, 0)

		succeed := c.at("11 01:59:50").holdManually()
		during(c)
		c.at("11 02:00:30")
		succeed()
		c.at("11 09:00:00").wantHealth(health.OK)
	}
}

func TestScheduledRunMayOverrunATickAfterAManualRun(t *testing.T) {
	c := newCalendar(t).at("09 12:00:00")
	c.holdManually()()

	r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "laptop", Slots: 1, TTL: time.Hour,
		RunID: tenthAtTwo, Schedule: atTwo, Zone: "UTC"}
	testutil.Must(c.at("11 01:59:50").store.Open().Acquire(t.Context(), core.Plain(r)))

	c.at("11 02:00:01").start(eachNight, "--quiet")
	c.wantHealth(health.OK)
}

func TestFrequentJobToleratesAShortManualRun(t *testing.T) {
	const eachMinute = "CRON_TZ=UTC * * * * *"
	c := newCalendar(t)
	c.at("10 02:00:01").start(eachMinute, "").want(t, 0)

	c.at("10 02:00:30").holdManually()
	c.at("10 02:01:01").start(eachMinute, "").want(t, codeSkipped)
	c.wantHealth(health.OK)

	c.at("10 02:03:01").start(eachMinute, "").want(t, codeSkipped)
	c.wantHealth(health.Late)
}

// lockrun serve reads each refusal only for a short time.
func TestFeedRemembersABlockedTick(t *testing.T) {
	c := newCalendar(t)
	feed := survey.Feed{First: survey.Everything}
	want := func(want health.Health) {
		t.Helper()
		testutil.Check(t, feed.Poll(t.Context(), c.store.Open(), func(e *core.Entry, _ []survey.News) {
			if got := health.Evaluate(e).Health; got != want {
				t.Errorf("at %v: got %s, want %s", e.At, got, want)
			}
		}))
	}

	c.at("10 02:00:01").start(eachNight, "").want(t, 0)
	want(health.OK)

	c.loseEleventh()
	for _, when := range []string{"11 02:01:00", "11 08:00:00", "11 09:00:00"} {
		c.at(when)
		want(health.Late)
	}

	c.lockrun(markEleventh).want(t, 0)
	want(health.OK)
}
