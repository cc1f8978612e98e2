package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// mixedFleet returns a host on the previous release and one on the current build, which share a new
// SQLite store.
func mixedFleet(t *testing.T) (old, today host) {
	t.Helper()
	return hosts(t, releases.Latest(), sqliteURL(t))
}

// bothWays runs test twice on a mixed fleet. The previous release is the first host in one run, and
// the second in the other.
func bothWays(t *testing.T, test func(t *testing.T, first, second host)) {
	t.Parallel()
	t.Run("release first", func(t *testing.T) {
		old, today := mixedFleet(t)
		test(t, old, today)
	})
	t.Run("release second", func(t *testing.T) {
		old, today := mixedFleet(t)
		test(t, today, old)
	})
}

func TestAMixedQueue(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		holder := first.start("-k k").running()

		var waiters []job
		for i, h := range []host{second, first, second, first} {
			waiters = append(waiters, h.start(fmt.Sprint("-k k --wait 2m --holder waiter-", i)))
			for _, watcher := range []host{first, second} {
				watcher.await(fmt.Sprintf(`"waiters":%d`, i+1), "status --json k")
			}
		}

		for _, w := range waiters {
			w.stdin.Close() // so that a job that starts out of order does not block the others
		}
		holder.end().wants(0)
		for _, w := range waiters {
			w.end().wants(0).prints("started")
		}

		runs := first.exits(0, "history --json -n 4 k").objects()
		if len(runs) != len(waiters) {
			t.Fatalf("got the history %v, want one run per waiter", runs)
		}
		for i, run := range runs {
			if want := fmt.Sprint("waiter-", len(runs)-1-i); run["holder"] != want {
				t.Errorf("waiters ran out of order: got %v, want %s", run["holder"], want)
			}
		}
	})
}

func TestStopAndReplaceInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		const service = "-k k --heartbeat 100ms"
		replaced := first.start(service).running()
		replacer := second.start(service + " --replace").running()
		replaced.stopped().wants(80)

		first.exits(0, "stop k")
		replacer.stopped().wants(80)

		old, today := first, second
		if old.name == "today" {
			old, today = second, first
		}
		today.checkHistory(old.history()) // the current build's records have more fields
	})
}

func TestReplaceWithSeveralKeysAndStoresInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		line := "-k k --with shop --replace -b " + first.store() + " -b " + sqliteURL(t)
		replaced := first.start(line + " --run-id 1").running()
		replacer := second.start(line + " --run-id 2 --attempts 1").running()
		replaced.stopped().wants(80)

		first.exits(75, line+" --run-id 2 --attempts 1 -- true")
		replacer.end().wants(0)
	})
}

func TestAStandbyInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		dying := first.start("-k k --run-id 1").running()
		standby := second.start("-k k --run-id 1 --standby 2m")
		first.await(`"waiters":1`, "status --json k")

		dying.kill()
		standby.end().wants(0).contains("started")
		first.exits(76, "-k k --run-id 1 --standby 2m -- true")
	})
}

func TestTzdataIsComparedWithTheRunsOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	tzdata := func(rules string) string {
		dir := t.TempDir()
		testutil.WriteFile(t, dir+"/Town", testutil.ReadFile(t, "/usr/share/zoneinfo/"+rules), 0o644)
		return "ZONEINFO=" + dir
	}
	same, different := tzdata("Etc/GMT+7"), tzdata("Etc/GMT+8")

	for rules, warns := range map[string]bool{same: false, different: true} {
		old, today := mixedFleet(t)
		job := []string{"CRON_TZ=Town 30 4 * * *", "--", "true"}

		old.with(rules).exits(0, "-k k --schedule", job...)
		got := today.with(same).exits(0, "-k k --rerun --schedule", job...)
		if (got.stderr != "") != warns || strings.Contains(got.stderr, "tzdata") != warns {
			t.Errorf("after a run of %s, want a warning: %v; got %v", old.name, warns, got)
		}
	}
}

func TestRangesOfTicks(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		const ticks, failed = 30, 3
		start := time.Now().UTC().Add(-2 * time.Hour).Truncate(time.Minute)
		tick := func(n int) string {
			return "--run-id " + start.Add(time.Duration(n)*time.Minute).Format(time.RFC3339)
		}

		// Run ids count as ticks once the key has a schedule.
		first.exits(0, "-k k --schedule", "CRON_TZ=UTC * * * * *", "--", "true")
		first.exits(1, "-k k "+tick(failed)+" -- false")
		var ranges string
		for i, h := range []host{first, second} { // the second host extends the first one's ranges
			for n := i * ticks; n < (i+1)*ticks; n++ {
				if n != failed {
					h.exits(0, "-k k "+tick(n)+" -- true")
				}
			}

			before := ranges
			if ranges = h.documents("t/k/"); ranges == before {
				t.Fatalf("host %d has stored no ticks as ranges: %q", i, ranges)
			}
		}
		if single := first.documents("r/k/"); strings.Count(single, "\x00") > 1 { // the failed tick may need one
			t.Errorf("ticks have documents of their own: %q", single)
		}

		for n := range 2 * ticks {
			if n != failed {
				first.exits(76, "-k k "+tick(n)+" -- true")
			}
		}
		second.exits(0, "-k k "+tick(failed)+" -- printenv LOCKRUN_ATTEMPT").prints("2")
		first.exits(0, "forget k "+tick(1))
		second.exits(0, "-k k "+tick(1)+" -- true")
	})
}

func TestThePreviousReleaseHonoursAnAdditionalKey(t *testing.T) {
	t.Parallel()

	old, today := mixedFleet(t)

	deploy := today.start("-k deploy --with cdn").running()
	old.exits(75, "-k cdn -- true")
	deploy.kill()

	// The crash belongs to the key deploy, so the old host must not record a crash for cdn
	// when it takes that key over.
	purge := old.start("-k cdn --wait 2m").running()
	today.exits(75, "-k deploy --with cdn -- true")
	purge.end().wants(0)

	if runs := today.exits(0, "history --json --outcome succeeded,crashed cdn").objects(); len(runs) != 1 {
		t.Errorf("the additional key has the runs %v, want exactly one", runs)
	}
}

func TestThePreviousReleaseHonoursALockDelay(t *testing.T) {
	t.Parallel()
	old, today := mixedFleet(t)

	today.exits(0, "-k k --lock-delay 1h -- true")
	old.exits(0, "-k k -- true")

	today.exits(137, "-k k --lock-delay 1h -c", "kill -9 $$")
	old.exits(75, "-k k -- true")
	old.exits(0, "unlock k --force")
	today.exits(0, "-k k -- true")
}
