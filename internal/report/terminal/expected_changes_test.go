package terminal

import (
	"fmt"
	"regexp"
	"strings"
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

func TestAnyHostRestoresTheScheduleOfTheLastRun(t *testing.T) {
	const monthly, yearly, weekly = "0 3 1 * *", "0 3 1 1 *", "0 3 * * fri"

	onBothReleases(t, "a miss is reported", func(f *fleet) {
		f.ran(monthly, "1 03:00")
		f.at("2 08:00").apply(yearly)
		f.wantWrite(f.at("3 08:00").apply(monthly), true)
		f.wantWrite(f.apply(yearly), false)

		f.now = f.time("20 08:00").AddDate(0, 1, 0)
		f.want(health.Late, "1 03:00×1")
	})

	onBothReleases(t, "the abandoned schedule raises no alarm", func(f *fleet) {
		f.ran(monthly, "1 03:00")
		f.at("2 08:00").change(weekly)
		f.at("3 08:00").apply(monthly)
		f.at("30 08:00").want(health.OK)
	})
}

// ranAt runs a tick of any month successfully and on time.
func (f *fleet) ranAt(expr string, tick time.Time) {
	f.Helper()
	f.now = tick
	r := f.request(expr, "1 00:00")
	r.RunID = utc(tick)

	l, err := f.store.Acquire(f.Context(), r)
	testutil.Check(f.T, err)
	testutil.Check(f.T, l.Release(f.Context(), backends.End{Outcome: backends.Succeeded}))
}

func TestAMoveBetweenDatesIsJudgedByItsMonth(t *testing.T) {
	const old, early = "0 3 5,20 * *", "0 3 1,15 * *"

	for month := time.January; month <= time.December; month++ {
		t.Run(fmt.Sprint(month, " loses a run"), func(t *testing.T) {
			f := newFleet(t)
			f.ranAt(old, time.Date(2027, month-1, 20, 3, 0, 0, 0, time.UTC))
			f.now = time.Date(2027, month, 3, 12, 0, 0, 0, time.UTC)
			f.change(early)

			f.now = f.now.AddDate(0, 0, 2)
			f.want(health.Late, "5 03:00×1")
		})
	}

	scenario := func(name string, play func(*fleet)) {
		onBothReleases(t, name, func(f *fleet) {
			f.ranAt(old, f.time("20 03:00").AddDate(0, -1, 0))
			play(f)
		})
	}

	scenario("a second change does not hide the loss", func(f *fleet) {
		f.at("3 12:00").change(early)
		f.at("3 13:00").change("0 3 2,16 * *")
		f.at("5 12:00").want(health.Late, "5 03:00×1")
	})

	scenario("a second change does not report the loss again", func(f *fleet) {
		f.at("3 12:00").change(early)
		f.at("8 13:00").change("0 3 2,16 * *")
		f.ran("0 3 2,16 * *", "16 03:00")
		f.want(health.OK, "5 03:00×1")
	})

	onBothReleases(t, "a correction loses no run that was never due", func(f *fleet) {
		f.at("5 03:00").run("", "", backends.Succeeded)
		f.at("10 12:00").apply(old)
		f.at("10 13:00").change("0 3 5,25 * *")
		f.at("24 12:00").want(health.OK)
	})

	scenario("the second run is lost", func(f *fleet) {
		f.ran(old, "5 03:00")
		f.at("16 12:00").change("0 3 1,12 * *")
		f.at("20 12:00").want(health.Late, "20 03:00×1")
	})

	scenario("the month keeps its runs", func(f *fleet) {
		f.at("3 12:00").change("0 3 8,22 * *")
		f.at("7 12:00").want(health.OK)
	})

	scenario("the month keeps its runs, although a week loses one", func(f *fleet) {
		f.ran(old, "5 03:00")
		f.at("17 12:00").change("0 3 16,28 * *")
		f.at("27 12:00").want(health.OK)
	})

	scenario("the month keeps its runs after a pause", func(f *fleet) {
		testutil.Check(f.T, f.at("4 12:00").store.Pause(f.Context(), "k", backends.Pause{For: 24 * time.Hour}))
		f.at("6 12:00").change("0 3 1,25 * *")
		f.at("24 12:00").want(health.OK)
	})

	scenario("the month keeps its runs after a second change", func(f *fleet) {
		f.ran(old, "5 03:00")
		f.at("6 12:00").change("0 3 10,25 * *")
		f.at("7 12:00").change(early)
		f.at("14 12:00").want(health.OK)
	})

	scenario("a new frequency", func(f *fleet) {
		f.ran(old, "5 03:00")
		f.at("6 12:00").change("0 3 1 * *")
		f.at("31 12:00").want(health.OK)
	})

	onBothReleases(t, "a weekly job", func(f *fleet) {
		f.ran("0 3 * * mon", "1 03:00")
		f.at("7 12:00").change("0 3 * * tue")
		f.at("9 02:00").want(health.OK)
	})
}

func TestAKeyWithoutRuns(t *testing.T) {
	t.Run("loses no run by a move", func(t *testing.T) {
		f := newFleet(t)
		f.at("3 12:00").apply("0 3 15 * *")
		f.at("3 12:05").change("0 3 1 * *")
		f.at("31 12:00").want(health.Unknown)
	})

	t.Run("is offered done before retry", func(t *testing.T) {
		f := newFleet(t)
		f.apply(at9)

		const options = " k --run-id 2027-03-03T09:00:00Z"
		_, report := f.at("3 12:00").check(config.Config{})
		if !regexp.MustCompile("lockrun done" + options + ".* lockrun retry" + options).MatchString(report) {
			t.Errorf("check printed %q", report)
		}

		_, err := f.source().MarkDone(t.Context(), storeset.DoneRequest{Key: "k", RunID: utc(f.time("3 09:00")), By: "anna"})
		testutil.Check(t, err)
		f.want(health.OK, "1 09:00×2")

		f.ran(at9, "4 09:00")
		if _, report := f.at("5 12:00").check(config.Config{}); strings.Contains(report, "lockrun done") {
			t.Errorf("after a run, check printed %q", report)
		}
	})
}

func (f *fleet) newStore() core.Backend {
	return core.Of(lease.New(memory.New(func() time.Time { return f.now }), backends.Options{}))
}

func TestTicksComeFromTheStoreWithTheExpectation(t *testing.T) {
	t.Run("a paused tick", func(t *testing.T) {
		f := newFleet(t)
		first, second := f.store, f.newStore()
		for _, f.store = range []core.Backend{second, first} {
			f.ran(at9, "1 09:00")
			testutil.Check(t, f.store.Pause(t.Context(), "k", backends.Pause{For: 8 * time.Hour}))
		}
		f.at("1 12:00").change(at1501)

		f.store, f.others = second, []core.Backend{first}
		f.at("2 14:00").want(health.OK)
	})

	t.Run("a tick that only the report's first store has seen", func(t *testing.T) {
		f := newFleet(t)
		f.apply(at9)

		f.store, f.others = f.newStore(), []core.Backend{f.store}
		f.ran(at9, "1 09:00")
		f.at("2 11:00").want(health.Late, "2 09:00×1")
	})
}

func TestUnlockWarnsThatAWaiterMayRepeatTheRun(t *testing.T) {
	advice := Adviser{}.forDeadHolder(backends.State{Key: "k", RunID: "r", Queue: []backends.Queued{{}}})
	if !strings.Contains(advice.Caution, "may repeat r, unless a limit") {
		t.Errorf("the caution is %q", advice.Caution)
	}
}
