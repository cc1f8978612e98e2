package terminal

import (
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

const (
	often, hourly       = "*/2 * * * *", "0 * * * *"
	at9, at1241, at1501 = "0 9 * * *", "41 12 * * *", "1 15 * * *"
)

func TestAChangedScheduleRaisesNoFalseAlarm(t *testing.T) {
	onBothReleases(t, "a daily job moves to a later time", func(f *fleet) {
		f.ran(at1241, "1 12:41")
		f.at("2 08:00").change(at1501)
		f.at("2 14:41").want(health.OK).wantNext("2 15:01")

		f.ranDaily(at1501, "15:01", 2, 28) // long enough for the first runs to be archived
		f.want(health.OK)
	})

	onBothReleases(t, "a job becomes rarer", func(f *fleet) {
		f.ran(often, "1 10:00", "1 10:02", "1 10:04")
		f.at("1 10:05").change(hourly)
		f.at("1 10:59").want(health.OK).wantNext("1 11:00")

		f.ran(hourly, "1 11:00")
		f.at("1 11:30").want(health.OK)
		f.at("1 12:30").want(health.Late, "1 12:00×1")
	})

	onBothReleases(t, "cron reads the new crontab just after an old tick", func(f *fleet) {
		f.ran(often, "1 10:02")
		f.now = f.time("1 10:04").Add(time.Second / 2)
		f.change(hourly)
		f.at("1 10:59").want(health.OK)
	})

	onBothReleases(t, "a move is rolled back after it has run", func(f *fleet) {
		f.ran(at1501, "1 15:01")
		f.at("2 08:00").change(at1241)
		f.ran(at1241, "2 12:41")
		f.at("3 08:00").change(at1501)
		f.at("3 14:41").want(health.OK)

		f.ranDaily(at1501, "15:01", 3, 28)
		f.want(health.OK)
		f.at("29 17:00").want(health.Late, "29 15:01×1")
	})

	onBothReleases(t, "an old tick starts after the change", func(f *fleet) {
		f.ran(hourly, "1 09:00")
		f.at("1 10:01").change(at1501)
		f.at("1 10:03").run(hourly, "1 10:00", backends.Succeeded)
		f.at("1 15:00").want(health.OK).wantNext("1 15:01")
		f.at("1 17:00").want(health.Late, "1 15:01×1")
	})

	onBothReleases(t, "an old tick starts after the new schedule's first", func(f *fleet) {
		f.ran(hourly, "1 14:00")
		f.now = f.time("1 15:00").Add(30 * time.Second)
		f.change(at1501)
		f.ran(at1501, "1 15:01")
		f.at("1 15:03").run(hourly, "1 15:00", backends.Succeeded)
		f.at("1 23:00").want(health.OK).wantNext("2 15:01")
	})

	onBothReleases(t, "the key had lost its schedule before", func(f *fleet) {
		f.ran(often, "1 10:00")
		for _, at := range []string{"1 10:02", "1 10:04", "1 10:06", "1 10:07"} {
			f.at(at).run("", "", backends.Succeeded)
		}
		f.at("1 10:08").run("", "", backends.Succeeded)
		f.at("1 10:09").change(at1501)
		f.at("1 15:00").want(health.OK, "1 10:02×3") // the ticks before the schedule counted as lost
	})

	onBothReleases(t, "the key loses its schedule afterwards", func(f *fleet) {
		f.ran(often, "1 10:00")
		f.at("1 10:01").change(at1501)
		for _, at := range []string{"1 10:02", "1 10:13", "1 10:50"} {
			f.at(at).run("", "", backends.Succeeded)
		}
		f.wantNext("1 15:01")

		f.at("1 10:51").run("", "", backends.Succeeded)
		f.at("9 00:00").want(health.OK)
	})

	t.Run("a long run is judged by its own schedule", func(t *testing.T) {
		f := newFleet(t)
		_, err := f.at("1 09:00").store.Acquire(t.Context(), f.request(at9, "1 09:00"))
		testutil.Check(t, err)

		f.at("1 09:30").change(often)
		f.at("1 11:00").want(health.OK)
	})
}

func TestAChangedScheduleHidesNoMiss(t *testing.T) {
	onBothReleases(t, "the new schedule never starts, and one retry cures it", func(f *fleet) {
		f.ran(at1241, "1 12:41")
		f.at("2 08:00").change(at1501)
		f.at("4 18:00").want(health.Late, "2 15:01×3").wantAdvice("lockrun retry k --run-id 2027-03-04T15:01:00Z")

		f.run(at1501, "4 15:01", backends.Succeeded)
		f.want(health.OK, "2 15:01×2")
		f.run(at1501, "2 15:01", backends.Succeeded)
		f.want(health.OK, "3 15:01×1")
	})

	onBothReleases(t, "a tick was missed before the change", func(f *fleet) {
		f.ran(often, "1 10:00")
		f.at("1 10:07").change(at1501)
		f.at("1 10:08").want(health.Late, "1 10:02×3")
		f.at("1 14:00").want(health.Late, "1 10:02×3").
			wantAdvice("late since before its schedule changed at 2027-03-01T10:07:10Z; its next tick is 2027-03-01T15:01:00Z")

		f.ran(at1501, "1 15:01")
		f.want(health.OK, "1 10:02×3")
	})

	onBothReleases(t, "a tick was missed just before the change", func(f *fleet) {
		f.ran(at9, "1 09:00")
		f.at("2 09:10").change(at1501)
		f.at("2 10:01").want(health.Late, "2 09:00×1")
	})

	onBothReleases(t, "the last run failed", func(f *fleet) {
		f.at("1 12:41").run(at1241, "1 12:41", backends.Failed)
		f.at("2 08:00").change(at1501)
		f.at("2 14:41").want(health.Failed)
	})

	onBothReleases(t, "a host keeps the old line, and then stops", func(f *fleet) {
		f.ran(hourly, "1 09:00")
		f.at("1 09:30").change(at1501)
		f.ran(hourly, "1 10:00")
		f.at("1 11:30").want(health.Late, "1 11:00×1")

		f.ran(at1501, "1 15:01")
		f.want(health.OK, "1 11:00×4")
	})

	onBothReleases(t, "a second host does not restart the wait", func(f *fleet) {
		f.ran(at1241, "1 12:41")
		f.wantWrite(f.at("2 08:00").change(at1501), true)
		f.wantWrite(f.at("2 15:30").change(at1501), false)
		f.at("2 16:02").want(health.Late, "2 15:01×1")
	})

	onBothReleases(t, "a host from an old image", func(f *fleet) {
		f.ran(at1501, "1 15:01")
		f.at("2 08:00").change(at1241)
		f.wantWrite(f.at("2 09:00").apply(at1501), true) // indistinguishable from a rollback
		f.at("2 14:00").want(health.OK).wantNext("2 15:01")
		f.at("2 16:02").want(health.Late, "2 15:01×1")
	})

	onBothReleases(t, "a host from an old image, after the new schedule has run", func(f *fleet) {
		f.ran(at1501, "1 15:01")
		f.at("2 08:00").change(at1241)
		f.ran(at1241, "2 12:41")
		f.wantWrite(f.apply(at1501), false)
		f.wantWrite(f.change(at1241), false)
	})

	onBothReleases(t, "hosts in two zones apply in turn", func(f *fleet) {
		const london, berlin = "CRON_TZ=Europe/London 0 9 * * *", "CRON_TZ=Europe/Berlin 0 9 * * *"

		for hour := range 12 {
			f.at(fmt.Sprintf("1 %02d:30", hour))
			f.wantWrite(f.apply(london), hour == 0)
			f.wantWrite(f.apply(berlin), hour == 0)
		}
		f.want(health.Late, "1 08:00×1")
	})

	t.Run("a wrong clock has dated the change in the future", func(t *testing.T) {
		f := newFleet(t)
		f.ran(hourly, "1 09:00")
		f.at("20 09:30").change(at1501)

		f.now = f.time("1 09:40")
		f.at("1 10:30")
		if v := health.Evaluate(f.entry()); v.Health != health.Late || v.Schedule != hourly {
			t.Errorf("the job is %s on %q, want it late on its old schedule", v.Health, v.Schedule)
		}
	})
}

func TestAnApplyCompletesAChangeThatAnOldLineHasSuperseded(t *testing.T) {
	onBothReleases(t, "hourly", func(f *fleet) {
		f.ran(often, "1 10:00")
		f.at("1 10:01").change(hourly)
		f.ran(often, "1 10:02")

		f.wantWrite(f.at("1 10:03").apply(hourly), true)
		f.at("1 10:59").want(health.OK)
	})
}

func TestAMoveThatLosesARunMakesTheJobLate(t *testing.T) {
	const on1st, on2nd, on4th, on5th = "0 9 1 * *", "0 9 2 * *", "0 9 4 * *", "0 9 5 * *"

	payroll := func(f *fleet) {
		f.now = f.time("5 09:00").AddDate(0, -1, 0)
		r := f.request(on5th, "5 09:00")
		r.RunID = utc(f.now)

		l, err := f.store.Acquire(f.Context(), r)
		testutil.Check(f.T, err)
		testutil.Check(f.T, l.Release(f.Context(), backends.End{Outcome: backends.Succeeded}))
		f.at("3 12:00").change(on1st)
	}

	onBothReleases(t, "monthly", func(f *fleet) {
		payroll(f)
		f.at("5 10:01").want(health.Late, "5 09:00×1").wantAdvice("lockrun retry k --run-id 2027-03-01T09:00:00Z")
		f.run(on1st, "1 09:00", backends.Succeeded)
		f.want(health.OK, "5 09:00×1")
	})

	onBothReleases(t, "monthly, moved twice", func(f *fleet) {
		payroll(f)
		f.at("3 13:00").change(on2nd)
		f.at("5 10:01").want(health.Late, "5 09:00×1")
	})

	onBothReleases(t, "monthly, corrected in time", func(f *fleet) {
		payroll(f)
		f.at("3 13:00").change(on4th)
		f.ran(on4th, "4 09:00")
		f.at("9 00:00").want(health.OK)
	})

	onBothReleases(t, "monthly, rolled back in time", func(f *fleet) {
		payroll(f)
		f.at("3 13:00").change(on5th)
		f.at("5 10:01").want(health.Late, "5 09:00×1")
	})

	onBothReleases(t, "weekly", func(f *fleet) {
		f.ran("0 9 * * fri", "5 09:00")
		f.at("10 12:00").change("0 9 * * mon")
		f.at("12 10:01").want(health.Late, "12 09:00×1").wantNext("15 09:00")
	})

	onBothReleases(t, "daily", func(f *fleet) {
		f.ran(at1501, "1 15:01")
		f.at("2 12:00").change(at9)
		f.at("2 16:02").want(health.Late, "2 15:01×1")

		_, err := storeset.New(storeset.Opened(storeset.Backend, f.store)).MarkDone(f.Context(),
			storeset.DoneRequest{Key: "k", RunID: utc(f.time("2 15:01")), By: "anna"})
		testutil.Check(f.T, err)
		f.at("3 08:00").want(health.OK).wantNext("3 09:00")
	})

	onBothReleases(t, "not if the day has had its run", func(f *fleet) {
		f.ran(at9, "1 09:00")
		f.at("1 10:00").change(at1501)
		f.at("1 11:00").change(at9)
		f.at("2 08:00").want(health.OK)
	})

	onBothReleases(t, "not if the job is paused", func(f *fleet) {
		f.ran(at1501, "1 15:01")
		testutil.Check(f.T, f.at("2 12:00").store.Pause(f.Context(), "k", backends.Pause{For: 6 * time.Hour}))
		f.change(at9)
		f.at("3 08:00").want(health.OK)
	})
}

func TestANewJobIsExpected(t *testing.T) {
	onBothReleases(t, "it is late if no host starts it", func(f *fleet) {
		f.at("1 09:30").apply(hourly)
		f.at("1 10:05").want(health.Unknown).wantNext("1 11:00")
		f.at("1 10:07").want(health.Late, "1 10:00×1").wantAdvice("lockrun retry k --run-id 2027-03-01T10:00:00Z")

		f.ran(hourly, "1 12:00")
		f.want(health.OK, "1 10:00×2")
	})

	t.Run("--splay", func(t *testing.T) {
		f, job := newFleet(t), installed(at9)
		job.Splay = 3 * time.Hour
		f.tell(job)

		f.at("1 12:59").want(health.Unknown)
		f.at("1 13:01").want(health.Late, "1 09:00×1")
	})

	for name, pause := range map[string]func(*fleet, backends.Pause) error{
		"its key": func(f *fleet, p backends.Pause) error { return f.store.Pause(f.Context(), "k", p) },
		"every key": func(f *fleet, p backends.Pause) error {
			return f.store.SetPauseRule(f.Context(), backends.PrefixScope(""), p)
		},
	} {
		t.Run("a pause of "+name, func(t *testing.T) {
			f := newFleet(t)
			testutil.Check(t, pause(f, backends.Pause{For: 12 * time.Hour}))
			f.apply(at9)

			f.at("1 11:00").want(health.Paused)
			f.at("2 08:00").want(health.Unknown).wantNext("2 09:00")
			f.at("2 11:00").want(health.Late, "2 09:00×1")
		})
	}

	t.Run("--succeeded-within", func(t *testing.T) {
		f := newFleet(t)
		f.apply(at9)

		want := func(cfg config.Config, jobs int) {
			t.Helper()
			cfg.Within = time.Hour
			if found, report := f.check(cfg); found.Jobs != jobs || found.Troubled != jobs {
				t.Errorf("found %+v, want %d: %s", found, jobs, report)
			}
		}
		want(config.Config{Prefix: "k"}, 0)
		want(config.Config{Keys: []string{"k"}}, 1)
		f.at("1 11:00")
		want(config.Config{Prefix: "k"}, 1)
	})

	t.Run("its description", func(t *testing.T) {
		f, job := newFleet(t), installed(at9)
		job.About = "Sends invoices"
		f.tell(job)

		e := f.at("1 11:00").entry()
		if about := health.Evaluate(e).About; about != job.About || e.Missed()[0].About != job.About {
			t.Errorf("the job is described as %q, and its missed tick as %q", about, e.Missed()[0].About)
		}
	})

	t.Run("its first tick is marked as done", func(t *testing.T) {
		f := newFleet(t)
		f.apply(at9)

		_, err := f.at("1 11:00").source().MarkDone(t.Context(), storeset.DoneRequest{Key: "k", RunID: utc(f.time("1 09:00")), By: "anna"})
		testutil.Check(t, err)
		f.want(health.OK)
		f.at("2 11:00").want(health.Late, "2 09:00×1")
	})

	t.Run("it first runs in another store", func(t *testing.T) {
		f := newFleet(t)
		f.apply(at9)

		first, second := f.store, core.Of(lease.New(memory.New(func() time.Time { return f.now }), backends.Options{}))
		f.store, f.others = second, []core.Backend{first}
		f.want(health.Unknown).wantNext("1 09:00")
		f.ran(at9, "1 09:00")

		f.store, f.others = first, []core.Backend{second}
		f.at("1 11:00").want(health.OK)
		f.at("2 11:00").want(health.Late, "2 09:00×1")
	})
}

func TestAnExpectationIsDeletedWithItsKey(t *testing.T) {
	f := newFleet(t)
	prune := func(wantKept bool) {
		t.Helper()
		_, err := f.store.Prune(t.Context(), core.PruneOptions{Idle: 48 * time.Hour})
		testutil.Check(t, err)
		if kept := f.entry().Expected != nil; kept != wantKept {
			t.Errorf("at %s the expectation is kept: %t", utc(f.now), kept)
		}
	}

	f.run("", "", backends.Succeeded)
	f.at("5 00:00").apply(at9)
	f.at("6 00:00")
	prune(true)
	f.at("8 00:00")
	prune(false)

	f.wantWrite(f.at("9 00:00").apply(at9), true)
	testutil.Check(t, f.store.Forget(t.Context(), "k", nil))
	if found, report := f.at("20 00:00").check(config.Config{}); found.Jobs != 0 {
		t.Errorf("check lists a forgotten job: %s", report)
	}
}

func TestAnExpectationDoesNotChangeWhatIsOwed(t *testing.T) {
	f := newFleet(t)
	f.apply(hourly)
	if e := f.at("1 05:30").entry(); len(e.Ledger) > 0 || len(e.Schedules) > 0 {
		t.Errorf("before the first run, the ledger has %+v of %+v", e.Ledger, e.Schedules)
	}

	f.ran(hourly, "1 06:00")
	f.at("1 06:30").change(at1501)
	if e := f.at("1 09:30").entry(); len(e.Ledger) != 1 || e.Ledger[0].Schedule != hourly || e.Ledger[0].Ticks != 3 {
		t.Errorf("a host with the old line is owed %+v, want three ticks", e.Ledger)
	}
}

func TestExpectationsStaySmall(t *testing.T) {
	f := newFleet(t)
	for minute := range 60 {
		f.at(fmt.Sprintf("1 01:%02d", minute)).change(fmt.Sprint(minute, " 9 * * *"))
	}

	if size := len(f.document().Data); size > 2500 {
		t.Errorf("the document has %d bytes", size)
	}
}
