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
type metricsReader struct {
	*reader
	t   *testing.T
	b   backends.Backend
	now time.Time
}

func newMetricsReader(t *testing.T, keep int) *metricsReader {
	m := &metricsReader{t: t, now: morning}
	m.b = lease.New(memory.New(func() time.Time { return m.now }), backends.Options{Keep: backends.Keep{Runs: keep}})
	m.reader = newReader(optionsFor(core.Of(m.b)))
	return m
}

// wants polls the store and checks that the metrics contain lines. It first advances the clock by
// two minutes, so that the poll also rereads refusals.
func (m *metricsReader) wants(lines ...string) {
	m.t.Helper()
	m.now = m.now.Add(2 * time.Minute)
	if _, err := m.poll(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
	var b strings.Builder
	m.metrics.Print(&b)
	for _, want := range lines {
		wants(m.t, "/metrics", b.String(), want+"\n")
	}
}

func (m *metricsReader) acquire(last bool) backends.Lease {
	m.now = m.now.Add(time.Millisecond)
	l, _ := m.b.Acquire(m.t.Context(), backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "h", TTL: time.Hour, Slots: 1, Last: last, Waited: 2 * time.Second})
	return l
}

// A counter must not decrease when the store deletes old records, and must not count a run twice.
func TestCountersOutliveTheHistory(t *testing.T) {
	c, total := newMetricsReader(t, 5), 0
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
		c := newMetricsReader(t, 1000)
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
func TestSimultaneousSkipsDoNotCountAsBlocked(t *testing.T) {
	c := newMetricsReader(t, 1000)
	for range 3 {
		c.acquire(true)
	}
	c.wants(`lockrun_runs_total{key="k",outcome="skipped"} 2`, `lockrun_blocked_total{key="k"} 0`)

	c.acquire(true)
	c.wants(`lockrun_runs_total{key="k",outcome="skipped"} 3`, `lockrun_blocked_total{key="k"} 1`)
}
