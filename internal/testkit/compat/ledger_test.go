package compat

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/testkit/backdate"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// These tests cover the data added in 1.0.0: the ledger of ticks, the pause rules and the host
// roster.

// daily is a job that runs once a day, and whose latest tick was about six hours ago.
type daily struct{ latest time.Time }

func newDaily() daily { return daily{latest: time.Now().UTC().Add(-6 * time.Hour).Truncate(time.Hour)} }

// id returns the run id of the tick daysAgo days before the latest tick.
func (d daily) id(daysAgo int) string { return d.latest.AddDate(0, 0, -daysAgo).Format(time.RFC3339) }

func (d daily) schedule() string { return fmt.Sprintf("CRON_TZ=UTC 0 %d * * *", d.latest.Hour()) }

// args returns the --schedule option and a command that prints its tick.
func (d daily) args() []string {
	return []string{"--schedule", d.schedule(), "--", "printenv", "LOCKRUN_RUN_ID"}
}

// ranDaysAgo stores a backdated success for the key "k". It uses package lease, because the command
// cannot backdate a run. Ticks count as missed only after a key's first run.
func (h host) ranDaysAgo(job daily, days int) {
	h.t.Helper()
	b := lease.New(backdate.Store{Store: h.openSQLite(), Behind: time.Since(job.latest.AddDate(0, 0, -days))}, backends.Options{})
	defer b.Close()

	l, err := b.Acquire(h.t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "earlier",
		TTL: time.Hour, Slots: 1, RunID: job.id(days), Schedule: job.schedule(), Zone: "UTC"})
	testutil.Check(h.t, err)
	testutil.Check(h.t, l.Release(h.t.Context(), backends.End{Outcome: backends.Succeeded}))
}

func (h host) openSQLite() backends.Store {
	return testutil.Must(sqlite.Open(testutil.Must(backends.ParseURL(h.store())), backends.Options{}))
}

// documents returns the documents whose names have the prefix, each followed by a NUL byte.
func (h host) documents(prefix string) (text string) {
	store := h.openSQLite()
	defer store.Close()

	items, _, err := store.Load(h.t.Context(), testutil.Must(store.List(h.t.Context(), prefix))...)
	testutil.Check(h.t, err)
	for _, it := range items {
		text += string(it.Data) + "\x00"
	}
	return text
}

// store returns the URL of the host's store.
func (h host) store() (url string) {
	for _, variable := range h.env {
		if value, found := strings.CutPrefix(variable, "LOCKRUN_BACKEND="); found {
			url = value
		}
	}
	return url
}

func TestTheLedgerInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		job := newDaily()
		first.ranDaysAgo(job, 5)
		first.exits(0, "-k k", job.args()...).prints(job.id(0))
		second.exits(0, "history --json --outcome missed k").contains(`"ticks":4`)

		second.exits(0, "-k k --run-id "+job.id(3), job.args()...)
		for _, h := range []host{first, second} {
			h.exits(0, "history --json --outcome missed k").contains(`"ticks":1`).contains(`"ticks":2`)
		}

		first.exits(0, "-k k --catch-up 9d", job.args()...).contains(job.id(4) + "\n" + job.id(2) + "\n" + job.id(1))
		second.exits(76, "-k k --catch-up 9d", job.args()...)
		second.exits(0, "history --json --outcome missed k").prints("")
	})
}

func TestCountedAttemptsInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		first.exits(1, "-k k --run-id pay --attempts 2 -- false")
		second.exits(1, "-k k --run-id pay --attempts 2 -- false")
		first.exits(75, "-k k --run-id pay --attempts 2 -- true")
	})
}

// None of these keys has its own document, so only the shared pause rules can refuse the runs.
func TestSharedPausesInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		first.exits(0, "pause --prefix team/ --reason Umzüge")
		second.exits(0, "pause --host web-1 --reason kernel")
		second.exits(75, "-v -k team/new -- true").contains("Umzüge")
		first.exits(75, "-v -k other --holder web-1 -- true").contains("kernel")

		second.exits(0, "resume --prefix team/")
		first.exits(0, "-k team/new --holder web-2 -- true")
		first.exits(0, "resume --host web-1")
		second.exits(0, "-k other --holder web-1 -- true")

		second.exits(0, "history --json --outcome paused").contains("Umzüge").contains("kernel")
	})
}

func TestHostsInAMixedFleet(t *testing.T) {
	bothWays(t, func(t *testing.T, first, second host) {
		job := newDaily()
		runAs := func(h host, holder string, daysAgo int) {
			h.exits(0, fmt.Sprintf("-k k --holder %s --run-id %s --exit-code done=0", holder, job.id(daysAgo)), job.args()...)
		}

		for daysAgo := 5; daysAgo >= 0; daysAgo-- {
			runAs(first, "web-1", daysAgo)
			if daysAgo > 2 {
				runAs(second, "web-2", daysAgo)
			}
		}

		for _, h := range []host{first, second} {
			states := map[any]any{}
			for _, o := range h.exits(1, "hosts --json").objects() {
				states[o["holder"]] = o["state"]
			}
			if states["web-1"] != "active" || states["web-2"] != "silent" {
				t.Errorf("%s: got the host states %v, want web-1 active and web-2 silent", h.name, states)
			}
		}

		first.exits(0, "forget --host web-2")
		second.exits(0, "hosts")
	})
}
