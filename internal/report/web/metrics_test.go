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
			t.Errorf("%s is not known", o)
		}
	}
}

// counter is a reader whose clock can be moved.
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

// wants looks again, after two minutes so that refusals are read too.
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

// A counter must not fall when the store forgets, nor count anything twice.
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

// A crash counts as a takeover when another has the key, and a correction of its record shows.
func TestMetricsFollowACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCounter(t, 1000)
		l := c.acquire(false)
		for range 3 {
			c.acquire(true) // is refused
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

// Hosts that start the same cron line skip it, which is no contention.
func TestOnlyALaterRunIsBlocked(t *testing.T) {
	c := newCounter(t, 1000)
	for range 3 {
		c.acquire(true)
	}
	c.wants(`lockrun_runs_total{key="k",outcome="skipped"} 2`, `lockrun_blocked_total{key="k"} 0`)

	c.acquire(true)
	c.wants(`lockrun_runs_total{key="k",outcome="skipped"} 3`, `lockrun_blocked_total{key="k"} 1`)
}
