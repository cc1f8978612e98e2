package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/ui"
	"github.com/lockrun/lockrun/lease"
)

// maintenance pauses and resumes jobs in two stores, on a clock that starts on 1 January 2000.
type maintenance struct {
	t      *testing.T
	ui     *ui.Printer
	hooks  *hookstore.Store // of the first store
	stores []core.Backend
}

// skippedDuring returns what scenario printed, without the lines that list keys and pauses.
func skippedDuring(t *testing.T, options ui.Options, scenario func(maintenance)) (printed string) {
	stderr := testutil.Must(os.Create(filepath.Join(t.TempDir(), "stderr")))
	defer stderr.Close()

	// Start the printer's goroutine outside the bubble, because it never exits.
	printer := ui.New(stderr, options)
	printer.Err("resumed nothing yet")

	synctest.Test(t, func(t *testing.T) {
		m := maintenance{t: t, ui: printer, hooks: &hookstore.Store{Store: memory.New(time.Now)}}
		for _, store := range []backends.Store{m.hooks, memory.New(time.Now)} {
			m.stores = append(m.stores, core.Of(lease.New(store, backends.Options{})))
		}
		scenario(m)
	})

	printer.Flush()
	for line := range strings.Lines(testutil.ReadFile(t, stderr.Name())) {
		if line = strings.TrimPrefix(line, "lockrun: "); !strings.HasPrefix(line, "resumed") && !strings.HasPrefix(line, "still paused") {
			printed += strings.ReplaceAll(line, "2000-01-", "")
		}
	}
	return printed
}

// at waits until a day of January and a time, such as "02 06:00".
func (m maintenance) at(when string) maintenance {
	time.Sleep(time.Until(testutil.Must(time.Parse("2006-01-02 15:04", "2000-01-"+when))))
	return m
}

func (m maintenance) only(store int) maintenance {
	m.stores = m.stores[store : store+1]
	return m
}

func (m maintenance) set() *storeset.Set {
	var members []*storeset.Member
	for _, b := range m.stores {
		members = append(members, storeset.Opened(storeset.Backend, b))
	}
	return storeset.New(members...)
}

func latestTick(key, expr string) core.Request {
	tick := schedule.Recorded(expr, "UTC").Before(time.Now())
	return core.Plain(backends.Request{Key: key, Schedule: expr, Zone: "UTC", RunID: schedule.RunID(tick),
		Owner: backends.NewOwner(), Holder: "web-1", TTL: time.Hour, Slots: 1})
}

// run runs the job's latest tick in every store.
func (m maintenance) run(key, expr string) {
	for _, b := range m.stores {
		l := testutil.Must(b.Acquire(m.t.Context(), latestTick(key, expr)))
		time.Sleep(time.Second)
		// A prompt report would estimate the store's time from the boot clock, which is not simulated.
		testutil.Must(core.LeaseOf(l).Report(m.t.Context(), backends.End{Outcome: backends.Succeeded}, time.Second))
	}
}

// selected parses KEY, or PREFIX followed by an asterisk.
func selected(keys string) storeset.Keys {
	if prefix, isPrefix := strings.CutSuffix(keys, "*"); isPrefix {
		return storeset.Keys{Prefix: prefix}
	}
	return storeset.Keys{Names: []string{keys}}
}

func (m maintenance) pause(keys string) {
	testutil.Must(m.set().Pause(m.t.Context(), selected(keys), backends.Pause{By: "anna"}))
}

func (m maintenance) resume(keys string) {
	cfg := &config.Config{Keys: selected(keys).Names, Prefix: selected(keys).Prefix}
	testutil.Check(m.t, resume(m.t.Context(), &invocation.Invocation{Cfg: cfg, UI: m.ui}, m.set()))
}

const paymentTimes = "0 6 * * *"

func TestResumeNamesSkippedTicks(t *testing.T) {
	const (
		oneTick  = "the pause skipped 1 tick of \"pay\", at 02T06:00:00Z\n"
		twoTicks = "the pause skipped 2 ticks of \"pay\", the last at 03T06:00:00Z\n"
		lastTick = "the pause skipped 1 tick of \"pay\", at 03T06:00:00Z\n"
	)

	for name, c := range map[string]struct {
		steps func(m maintenance, keys string) // after the first pause, at 05:59 on the 2nd
		want  string
	}{
		"a short pause":   {func(m maintenance, keys string) { m.at("02 06:01").resume(keys) }, oneTick},
		"before the tick": {func(m maintenance, keys string) { m.resume(keys) }, ""},
		"a repeated pause": {func(m maintenance, keys string) {
			m.at("02 12:00").pause(keys)
			m.at("03 12:00").resume(keys)
		}, twoTicks},
		"more repetitions than the store keeps": {func(m maintenance, keys string) {
			for minute := range 20 {
				m.at(fmt.Sprintf("03 11:%02d", minute)).pause(keys)
			}
			m.at("03 12:00").resume(keys)
		}, twoTicks},
		"an earlier pause": {func(m maintenance, keys string) {
			m.at("02 12:00").resume(keys)
			time.Sleep(100 * time.Millisecond)
			m.pause(keys)
			m.at("03 05:00").pause(keys)
			m.at("03 12:00").resume(keys)
			m.at("03 13:00").pause(keys)
			m.at("03 14:00").resume(keys)
		}, oneTick + lastTick},
		"an earlier pause, and many repetitions": {func(m maintenance, keys string) {
			m.at("02 12:00").resume(keys)
			m.at("03 06:00").run("pay", paymentTimes)
			for minute := range 20 {
				m.at(fmt.Sprintf("03 11:%02d", minute)).pause(keys)
			}
			m.resume(keys)
		}, oneTick},
		"a job that stays paused": {func(m maintenance, keys string) {
			m.at("02 12:00").pause("pa*")
			m.at("02 13:00").resume(keys)
			m.at("03 12:00").resume("pa*")
		}, twoTicks},
	} {
		for _, keys := range []string{"*", "p*", "pay"} {
			for _, stores := range []int{1, 2} {
				got := skippedDuring(t, ui.Options{Verbose: true}, func(m maintenance) {
					m.stores = m.stores[:stores]
					m.at("01 06:00").run("pay", paymentTimes)
					m.at("02 05:59").pause(keys)
					c.steps(m, keys)
				})
				if got != c.want {
					t.Errorf("%s, %s, %d stores: got %q, want %q", name, keys, stores, got, c.want)
				}
			}
		}
	}
}

func TestResumeOmitsATickForWhichARunWaits(t *testing.T) {
	for _, waitsIn := range []int{0, 1} {
		got := skippedDuring(t, ui.Options{}, func(m maintenance) {
			m.at("01 06:00").run("pay", paymentTimes)
			m.at("02 05:59").pause("*")

			// The run is slow to acquire the key after the resume, so only its queue entry shows it.
			m.at("03 06:00")
			testutil.Must(m.stores[waitsIn].Enqueue(m.t.Context(), latestTick("pay", paymentTimes).Request))
			time.Sleep(time.Second)
			m.resume("*")
		})
		if want := "the pause skipped 1 tick of \"pay\", at 02T06:00:00Z\n"; got != want {
			t.Errorf("store %d: got %q, want %q", waitsIn, got, want)
		}
	}
}

func TestResumeOmitsATickThatRanInAnotherStore(t *testing.T) {
	got := skippedDuring(t, ui.Options{}, func(m maintenance) {
		m.at("01 06:00").run("pay", paymentTimes)
		m.at("02 05:59").only(0).pause("*")
		m.at("02 06:00").only(1).run("pay", paymentTimes)
		m.resume("*")
	})
	if got != "" {
		t.Errorf("printed %q", got)
	}
}

func TestResumeListsTheTenLeastFrequentJobs(t *testing.T) {
	got := skippedDuring(t, ui.Options{}, func(m maintenance) {
		m.at("01 06:00").run("unaffected", "0 6 1 * *")
		m.run("burst", "* 5 * * *")
		m.run("pay", paymentTimes)
		m.only(1).run("weekly", "0 6 * * sun")
		for i := range 8 {
			m.run(fmt.Sprint("hourly-", i), "0 * * * *")
		}
		monthly := core.InstalledJob{Key: "yet-to-run", Schedule: "0 6 2 * *", Zone: "UTC"}
		testutil.Check(m.t, m.stores[0].Expect(m.t.Context(), []core.InstalledJob{monthly}))

		m.at("02 04:30").pause("*")
		m.at("02 06:30").resume("*")
	})

	var want string
	for _, key := range []string{"yet-to-run", "weekly", "pay"} {
		want += fmt.Sprintf("the pause skipped 1 tick of %q, at 02T06:00:00Z\n", key)
	}
	for i := range 7 {
		want += fmt.Sprintf("the pause skipped 2 ticks of \"hourly-%d\", the last at 02T06:00:00Z\n", i)
	}
	if want += "the pause skipped ticks of 2 more jobs\n"; got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestResumeListsTicksOnlyWhereItListsKeys(t *testing.T) {
	for keys, options := range map[string]ui.Options{"pay": {}, "*": {Quiet: true}} {
		got := skippedDuring(t, options, func(m maintenance) {
			m.at("01 06:00").run("pay", paymentTimes)
			m.at("02 05:59").pause(keys)
			m.at("02 06:01").resume(keys)
		})
		if got != "" {
			t.Errorf("%s, %+v: printed %q", keys, options, got)
		}
	}
}

func TestResumeSucceedsIfItCannotReadTheTicks(t *testing.T) {
	got := skippedDuring(t, ui.Options{}, func(m maintenance) {
		m.at("01 06:00").run("pay", paymentTimes)
		m.at("02 05:59").pause("*")

		m.hooks.Before = func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.List && strings.HasPrefix(r.Names[0], "q/") { // only that read lists the waiters
				return errors.New("connection reset")
			}
			return nil
		}
		m.at("02 06:01").resume("*")
	})
	if !strings.HasPrefix(got, "warning: cannot list the ticks that the pause skipped: ") || strings.Count(got, "\n") != 1 {
		t.Errorf("got %q", got)
	}
}
