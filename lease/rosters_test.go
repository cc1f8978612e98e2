package lease_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// cronFleet simulates hosts that run a job every minute, in virtual time.
type cronFleet struct {
	*testing.T
	store *memory.Store
	b     fleetBackend
	pods  int
}

func withFleet(t *testing.T, keep int, run func(*cronFleet)) {
	synctest.Test(t, func(t *testing.T) {
		f := &cronFleet{T: t, store: memory.New(nil)}
		f.b = lease.New(f.store, backends.Options{Keep: backends.Keep{Runs: keep}}).(fleetBackend)
		run(f)
	})
}

func (f *cronFleet) request(holder string, tick time.Time) {
	r := Request(tick.UTC().Format(time.RFC3339))
	r.Holder, r.Schedule, r.Zone, r.Last = holder, "* * * * *", "UTC", true

	l, err := f.b.Acquire(f.Context(), r)
	if err == nil {
		testutil.Check(f.T, l.Release(f.Context(), Success))
	}
	time.Sleep(time.Millisecond)
}

// ticks makes each of the space-separated holders request the lease at each of the next n ticks.
// The holder "pod" gets a new name every time.
func (f *cronFleet) ticks(n int, holders string) {
	for range n {
		tick := time.Now().Truncate(time.Minute).Add(time.Minute)
		time.Sleep(time.Until(tick))

		for holder := range strings.FieldsSeq(holders) {
			if holder == "pod" {
				f.pods++
				holder = fmt.Sprint("pod-", f.pods)
			}
			f.request(holder, tick)
		}
	}
}

func describeHosts(e *core.Entry) string {
	var all []string
	for _, h := range roster.Hosts(e) {
		all = append(all, fmt.Sprint(h.Holder, " ", h.State))
	}
	return strings.Join(all, ", ")
}

func (f *cronFleet) want(hosts string) *core.Entry {
	f.Helper()

	entries, err := survey.Collect(f.b.Survey(f.Context(), core.Selection{Roster: roster.Always, History: roster.Unsummed}))
	testutil.Check(f.T, err)
	if got := describeHosts(entries[0]); got != hosts {
		f.Fatalf("the hosts are %q, want %q", got, hosts)
	}
	return entries[0]
}

func TestHostIsActiveAfterThreeTicksAndSilentAfterMissingThree(t *testing.T) {
	withFleet(t, 0, func(f *cronFleet) {
		f.ticks(2, "a b c pod")
		f.want("")
		f.ticks(1, "b a pod")
		f.ticks(1, "c a b")
		f.want("a active, b active")

		f.ticks(2, "a")
		f.ticks(9, "") // ticks that no host requests do not count as missed
		f.want("a active, b active")
		f.ticks(1, "a")
		f.want("a active, b silent")

		for n := range 4 {
			f.request("laptop", time.Now().Truncate(time.Minute).Add(time.Duration(n-8)*time.Minute))
		}
		f.want("a active, b silent")

		f.ticks(1, "a b")
		f.want("a active, b active")
	})
}

func TestASilentHostOutlastsItsRecords(t *testing.T) {
	for keep, ticks := range map[int]int{1: 20, 20: 60, 0: 230} {
		withFleet(t, keep, func(f *cronFleet) {
			f.ticks(4, "b a")
			asked := time.Now().Truncate(time.Minute)
			f.ticks(ticks, "a pod pod pod pod pod")
			Pruned(f.T, f.b, core.PruneOptions{})

			if e := f.want("a active, b silent"); !roster.Hosts(e)[1].LastAsked.Equal(asked) {
				f.Errorf("keep %d: b's last request was at %v, want %v", keep, roster.Hosts(e)[1].LastAsked, asked)
			}
			if stored := Stored(f.T, f.store, storage.RosterName("k")); len(stored) > 2000 {
				f.Errorf("keep %d: the roster has grown to %s", keep, stored)
			}
		})
	}
}

func TestPruneWithShortRetentionKeepsSilentHost(t *testing.T) {
	withFleet(t, 0, func(f *cronFleet) {
		f.ticks(3, "a b")
		f.ticks(4, "a c")
		Pruned(f.T, f.b, core.PruneOptions{Keep: func(string) backends.Keep { return backends.Keep{Runs: 1} }})
		f.want("a active, b silent, c active")

		testutil.Check(f.T, f.b.Forget(f.Context(), "k", nil))
		if left := Listed(f.T, f.store, string(storage.Rosters)); len(left) > 0 {
			f.Errorf("forget leaves %v", left)
		}
	})
}

func TestRetiredHostRejoinsAsNewHost(t *testing.T) {
	withFleet(t, 0, func(f *cronFleet) {
		f.ticks(3, "b a")
		f.ticks(3, "a")
		testutil.Check(f.T, f.b.Retire(f.Context(), "k", "b"))
		f.want("a active")

		if err := f.b.Retire(f.Context(), "k", "b"); err != backends.ErrNotHeld {
			f.Errorf("second Retire: got %v, want ErrNotHeld", err)
		}

		f.ticks(2, "a b")
		f.want("a active")
		f.ticks(1, "a b")
		f.want("a active, b active")
	})
}

func TestTicksDuringADrainAreNotMissed(t *testing.T) {
	withFleet(t, 0, func(f *cronFleet) {
		f.ticks(3, "a b c")
		f.ticks(4, "a b")
		for _, holder := range []string{"b", "c"} {
			testutil.Check(f.T, f.b.SetPauseRule(f.Context(), backends.HostScope(holder), backends.Pause{For: 10 * time.Minute}))
		}

		before := Stored(f.T, f.store, storage.KeyName("k"))
		f.ticks(1, "b")
		if Stored(f.T, f.store, storage.KeyName("k")) != before {
			f.Error("a drained host has written the key")
		}
		WantHistory(f.T, f.b, backends.Query{Since: time.Now().Add(-time.Second)}, 0)

		f.ticks(8, "b a")
		f.want("a active, b drained, c drained")
		f.ticks(3, "a")
		f.want("a active, b active, c silent")
		f.ticks(1, "a")
		f.want("a active, b silent, c silent")
	})
}

func TestFeedTracksHostsAndForgottenRecords(t *testing.T) {
	withFleet(t, 0, func(f *cronFleet) {
		feed := survey.Feed{First: survey.Everything, Hosts: true}
		poll := func(want string) (records []backends.Record) {
			f.Helper()
			testutil.Check(f.T, feed.Poll(f.Context(), core.Of(f.b), func(e *core.Entry, _ []survey.News) {
				if records = e.Records; describeHosts(e) != want {
					f.Errorf("the hosts are %q, want %q", describeHosts(e), want)
				}
			}))
			return records
		}

		f.ticks(2, "a b c")
		poll("")
		f.ticks(1, "a b c")
		poll("a active, b active, c active")
		f.ticks(3, "a c")
		poll("a active, b silent, c active")
		testutil.Check(f.T, f.b.Retire(f.Context(), "k", "b"))
		old := poll("a active, c active")

		testutil.Check(f.T, f.b.Forget(f.Context(), "k", nil))
		f.ticks(6, "a b")
		fresh := poll("a active, b active")

		for i, r := range append(fresh, old...) {
			if gone := feed.Gone(&r); gone != (i >= len(fresh)) {
				f.Errorf("gone is %t for %s of %s", gone, r.Outcome, r.RunID)
			}
		}
	})
}

// fleetBackend combines the interfaces that cronFleet uses.
type fleetBackend interface {
	Backend
	core.RulePauser
	Retire(ctx context.Context, key, holder string) error
}
