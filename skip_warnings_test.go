package main

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

func TestASlowHolderIsReportedOnce(t *testing.T) {
	var seconds atomic.Int64
	s, open := withClock(func() time.Time { return time.Unix(1_790_000_000+seconds.Load(), 0) })
	skipped := func(after int64, options string, warnings ...string) {
		t.Helper()
		seconds.Add(after)
		invoke(t, open, nil, strings.Fields("--key k "+options+" -- true")...).want(t, codeSkipped, warnings...)
	}

	take := func(holder string) int64 {
		return holdElsewhere(t, s, backends.Request{Key: "k", Holder: holder, Attachable: true}).Grant().Token
	}
	// Release through another connection, so that the end time depends only on the store's clock.
	end := func(token int64, o backends.Outcome) {
		if err := testutil.Must(s.Open().Attach(t.Context(), "k", token)).Release(t.Context(), backends.End{Outcome: o}); err != nil {
			t.Fatal(err)
		}
		seconds.Add(1)
	}

	for _, options := range []string{"", "--wait 50ms"} {
		for range 3 {
			token := take("web-2")
			skipped(90, "")
			end(token, backends.Succeeded)
		}

		token := take("web-1")
		skipped(120, options)
		skipped(120, options, `"k" is taking too long \(on web-1 for 4m so far\).*may leave its work incomplete.*lockrun stop k`)
		skipped(60, options)

		if got := invoke(t, open, nil, "check"); !strings.Contains(got.out, "k is slow: it usually takes 1m30s") || !strings.Contains(got.out, "its lock is held by web-1") {
			t.Errorf("%+v", got)
		}
		end(token, backends.Stopped)
	}
}

func TestTickSkippedBehindALateRunWarnsOnce(t *testing.T) {
	const hourly, lastNight = "CRON_TZ=UTC 0 * * * *", "2026-10-09T02:00:00Z"
	backfill := backends.Request{Schedule: hourly, RunID: "2026-10-10T00:00:00Z"}
	lateBy := func(d time.Duration) backends.Request { // the holder gets the key at 01:59
		return backends.Request{Schedule: hourly, RunID: backfill.RunID, Waited: time.Hour + 59*time.Minute - d}
	}

	for name, test := range map[string]struct {
		holder                      backends.Request
		expr, options, then, starts string
		warns                       bool
	}{
		"a backfill": {expr: hourly, holder: backfill, warns: true},
		"a retry":    {expr: eachNight, holder: backends.Request{Schedule: eachNight, RunID: lastNight}, warns: true},

		"just over an hour late": {expr: hourly, holder: lateBy(time.Hour + time.Millisecond), warns: true},
		"late within --splay":    {expr: hourly, holder: lateBy(time.Hour + time.Millisecond), options: "--splay 2s"},
		"late beyond --splay":    {expr: hourly, holder: lateBy(time.Hour + time.Second), options: "--splay 10ms", warns: true},

		"an overrun after a delay": {expr: hourly, holder: backends.Request{Schedule: hourly, RunID: "2026-10-10T01:00:00Z"}},
		"an overrun after a wait":  {expr: hourly, holder: backends.Request{Schedule: hourly, RunID: lastNight, Waited: 24 * time.Hour}},
		"no schedule":              {expr: eachNight, holder: backends.Request{RunID: lastNight}},
		"another schedule":         {expr: eachNight, holder: backfill},
		"a start between ticks":    {expr: hourly, holder: backfill, starts: "02:30:00"},
		"catching up":              {expr: hourly, holder: backfill, options: "--catch-up 1h"},
		"a second backfill":        {expr: hourly, holder: backfill, options: tickOn(2)},
		"a pause":                  {expr: hourly, holder: backfill, then: "pause k"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCalendar(t).at("10 01:59:00")
			test.holder.Key, test.holder.Zone, test.holder.Attachable = "k", "UTC", true
			holdElsewhere(t, c.store, test.holder)
			if test.then != "" {
				c.lockrun(test.then)
			}

			c.at("10 " + cmp.Or(test.starts, "02:00:01"))
			if test.warns {
				c.start(test.expr, test.options).want(t, codeSkipped, "skipped tick 2026-10-10T02:00:00Z .*lockrun history k")
			}
			c.start(test.expr, test.options).want(t, codeSkipped)
		})
	}
}

func TestTicksSkippedBehindALateRunWarnOncePerClockHour(t *testing.T) {
	const often = "CRON_TZ=UTC */5 * * * *"

	c := newCalendar(t).at("10 01:49:00")
	holdElsewhere(t, c.store, backends.Request{Key: "k", Schedule: often, Zone: "UTC", RunID: "2026-10-10T00:00:00Z", Attachable: true})

	c.at("10 01:50:01").start(often, "").want(t, codeSkipped, "skipped tick 2026-10-10T01:50:00Z")
	c.at("10 01:55:01").start(often, "").want(t, codeSkipped)
	c.at("10 02:00:01").start(often, "").want(t, codeSkipped, "skipped tick 2026-10-10T02:00:00Z")
}

// A daily job needs a longer wait, but the runs of a frequent job would pile up without the limit.
func TestCheckLimitsTheWaitBehindABusyKey(t *testing.T) {
	for expr, checked := range map[string]string{"CRON_TZ=UTC * * * * *": "10 02:20:30", eachNight: "10 12:00:00"} {
		c := newCalendar(t).at("10 01:59:00")
		holdElsewhere(t, c.store, backends.Request{Key: "shop", Attachable: true})
		c.at("10 02:00:01").start(expr, "--with shop").want(t, codeSkipped)
		if expr != eachNight {
			c.at("10 02:20:01").start(expr, "--with shop").want(t, codeSkipped)
		}

		c.at(checked).lockrun("check").wantStdout(t, 1, "change the job's schedule, or increase its --wait to at most two intervals of its schedule\n"+
			"    either change can repeat a run, so first read docs/cron.md#move-a-daily-job or docs/waiting.md#prevent-repeated-runs\n")
	}
}

func TestSkipAfterStoreDataLossWarns(t *testing.T) {
	store, _ := inMemory()

	for kind, warnings := range map[refusal.Kind][]string{refusal.Remembered: {"nothing ran: the store lost data while ann held.* TTL; if that exceeds two intervals.* see docs/options.md#"}, refusal.Job: nil} {
		held := &backends.HeldError{Key: "k", Holder: "ann", Cause: refusal.Cause{Kind: kind}}
		refusing := faulty{Backend: store.Open(), faults: faults{"acquire": fails(held)}}

		invoke(t, refusing.open, nil, "--key", "k", "--", "true").want(t, codeSkipped, warnings...)
	}
}

// The second standby starts only after the attempt has ended, as when a host shuts down right at
// the tick.
func TestOneStandbyWarnsOfAHalfDoneJob(t *testing.T) {
	store, open := inMemory()
	payment := strings.Fields("--key k --run-id may --attempts 1 --standby 1h -- true")

	held := holdElsewhere(t, store, backends.Request{Key: "k", RunID: "may"})
	if err := held.Release(t.Context(), backends.End{Outcome: backends.Failed, Signal: "TERM", Tries: 1}); err != nil {
		t.Fatal(err)
	}

	invoke(t, open, nil, payment...).want(t, codeSkipped, "warning: not started again: .* may be half done")
	invoke(t, open, nil, payment...).want(t, codeSkipped)

	// A run without --standby always prints the warning.
	invoke(t, open, []string{"LOCKRUN_STANDBY=0"}, "--key", "k", "--run-id", "may", "--attempts", "1", "--", "true").
		want(t, codeSkipped, "may be half done")
}

func TestConcurrentlyRefusedRunsWarnOnce(t *testing.T) {
	var seconds atomic.Int64
	store, open := withClock(func() time.Time { return time.Unix(1_790_000_000+seconds.Load(), 0) })
	line := strings.Fields("--key k -- true")

	for range 3 {
		addRuns(t, store, "k", backends.End{Outcome: backends.Succeeded})
		seconds.Add(1)
	}
	holdElsewhere(t, store, backends.Request{Key: "k"})
	seconds.Add(600)

	var second cliResult
	runSecond := sync.OnceFunc(func() {
		seconds.Add(1)
		second = invoke(t, open, nil, line...)
	})
	// The second run starts just before the first records the slow holder.
	slow := &hookstore.Store{Store: store.Store, Before: func(_ context.Context, r hookstore.Request) error {
		if r.Op == hookstore.Swap && strings.Contains(string(r.Data), backends.SlowHolder) {
			runSecond()
		}
		return nil
	}}
	first := invoke(t, func(*config.Config) (core.Backend, error) { return core.Of(lease.New(slow, backends.Options{})), nil }, nil, line...)

	if stderr := first.err + second.err; strings.Count(stderr, "too long") != 1 || second.code != codeSkipped {
		t.Errorf("want one warning and a skipped second run, got:\n%s", stderr)
	}
}
