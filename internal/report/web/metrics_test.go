package web

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

func TestEveryOutcomeIsExplained(t *testing.T) {
	for _, o := range backends.Outcomes {
		if explain(&backends.Record{Outcome: o}) == "" {
			t.Errorf("outcome %s has no explanation", o)
		}
	}
}

// metricsReader is a reader of a memory store whose clock the test controls.
type counter struct {
	*reader
	t   *testing.T
	b   backends.Backend
	now time.Time
}

func newCounter(t *testing.T, keep int) *counter {
	c := &counter{t: t, now: morning}
	c.b = lease.New(memory.New(func() time.Time { return c.now }), backends.Options{Keep: backends.Keep{Runs: keep}})
	c.reader = newReader(optionsFor(core.Of(c.b)))
	return c
}

// wants polls the store and checks that the metrics contain lines. It first advances the clock by
// two minutes, so that the poll also rereads refusals.
func (c *counter) wants(lines ...string) {
	c.t.Helper()
	c.now = c.now.Add(2 * time.Minute)
	if _, err := c.poll(c.t.Context()); err != nil {
		c.t.Fatal(err)
	}
	var b strings.Builder
	c.metrics.Print(&b)
	for _, want := range lines {
		wants(c.t, "/metrics", b.String(), want+"\n")
	}
}

func (c *counter) acquire(last bool) backends.Lease {
	c.now = c.now.Add(time.Millisecond)
	l, _ := c.b.Acquire(c.t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "h", TTL: time.Hour, Slots: 1, Last: last, Waited: 2 * time.Second})
	return l
}

// A counter must not decrease when the store deletes old records, and must not count a run twice.
func TestCountersOutliveTheHistory(t *testing.T) {
	c, total := newCounter(t, 5), 0
	for _, n := range []int{3, 0, 1, 5, 2, 0} {
		for range n {
			run(t, c.b, "k", backends.Succeeded)
		}
		total += n
		c.wants(fmt.Sprintf(`lockrun_runs_total{key="k",outcome="succeeded"} %d`, total), `lockrun_held{key="k"} 0`)
	}
}

// A crash counts as a takeover once another run acquires the key. A later correction of the outcome
// is counted too.
func TestMetricsFollowACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter(t, 1000)
		l := c.acquire(false)
		for range 3 {
			c.acquire(true) // refused
		}
		c.wants(`lockrun_held{key="k"} 1`, `lockrun_waiters{key="k"} 0`, `lockrun_runs_total{key="k",outcome="skipped"} 3`, `lockrun_wait_duration_seconds_sum{key="k"} 6`)
		c.now = c.now.Add(2 * time.Hour)
		c.wants(`lockrun_held{key="k"} 0`, `lockrun_takeovers_total{key="k"} 0`, `lockrun_runs_total{key="k",outcome="crashed"} 1`)
		c.acquire(false)
		c.wants(`lockrun_takeovers_total{key="k"} 1`, `lockrun_runs_total{key="k",outcome="crashed"} 1`)
		if err := c.b.Record(t.Context(), backends.Record{Key: "k", Token: l.Grant().Token, Outcome: backends.Lost}); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			c.wants(`lockrun_takeovers_total{key="k"} 1`, `lockrun_runs_total{key="k",outcome="lost"} 1`, `lockrun_runs_total{key="k",outcome="crashed"} 1`,
				`lockrun_runs_total{key="k",outcome="skipped"} 3`, `lockrun_hold_duration_seconds_count{key="k"} 1`)
		}
	})
}

// Skips by hosts that start the same crontab entry simultaneously are not contention.
func TestOnlyALaterRunIsBlocked(t *testing.T) {
	c := newCounter(t, 1000)
	for range 3 {
		c.acquire(true)
	}
	c.wants(`lockrun_runs_total{key="k",outcome="skipped"} 2`, `lockrun_blocked_total{key="k"} 0`)

	c.acquire(true)
	c.wants(`lockrun_runs_total{key="k",outcome="skipped"} 3`, `lockrun_blocked_total{key="k"} 1`)
}
