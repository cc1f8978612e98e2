package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease"
)

// interrupt starts an attempt whose host dies.
func (c *calendar) interrupt(runID string, attempts int) backends.Lease {
	defer c.offset.Add(int64(2 * time.Minute))
	return c.acquire(runID, attempts)
}

func (c *calendar) wantUnresolved(n int) {
	c.t.Helper()
	c.lockrun("metrics").says(c.t, 0, fmt.Sprintf("lockrun_unresolved_runs{key=\"k\"} %d\n", n))
}

func (got spoken) omits(t *testing.T, text string) spoken {
	t.Helper()
	if strings.Contains(got.out+got.err, text) {
		t.Errorf("got %+v, want no %q", got, text)
	}
	return got
}

func TestUnresolvedRunIsListedUntilItIsMarked(t *testing.T) {
	withManyRecords(t, func(t *testing.T, c *calendar, id string, addRecords func()) {
		c.interrupt(id, 1)
		c.wantUnresolved(1)
		c.lockrun("check").omits(t, "unresolved").says(t, 1, "--attempts 2") // it is shown once, as the failure

		if id == tenthAtTwo {
			c.at("11 02:00:00").finish("2026-10-11T02:00:00Z", 1, backends.Succeeded)
		}
		addRecords()

		for _, want := range []string{"k has an unresolved run: " + id, "started on web-1", id + " --attempts 2", "lockrun done k --run-id " + id} {
			c.lockrun("check").says(t, 0, want)
		}
		c.lockrun("check --quiet").omits(t, id).want(t, 0)
		c.lockrun("check k --succeeded-within 1h").omits(t, id).want(t, 0)
		c.lockrun("metrics").says(t, 0, `lockrun_job_healthy{key="k"} 1`)

		again := backends.Request{Key: "k", Owner: backends.NewOwner(), Slots: 1, RunID: id, Attempts: 1}
		if err := c.store.Open().Probe(t.Context(), core.Plain(again)); !strings.Contains(fmt.Sprint(err), "half done") {
			t.Errorf("the refusal is: %v", err)
		}

		c.lockrun("done k --run-id "+id).want(t, 0)
		c.wantUnresolved(0)
		for i := range manyRecords {
			c.finish(fmt.Sprint("later-", i), 1, backends.Succeeded)
		}
		c.wantUnresolved(0)

		c.lockrun("forget k --run-id "+id).want(t, 0)
		c.wantUnresolved(1)
	})
}

func TestUnresolvedDependsOnHowTheLastAttemptEnded(t *testing.T) {
	for _, test := range []struct {
		end            backends.End
		attempts, want int
	}{
		{backends.End{Outcome: backends.Succeeded}, 1, 0},
		{backends.End{Outcome: backends.Failed}, 1, 0},
		{backends.End{Outcome: backends.NotStarted}, 1, 0},
		{backends.End{Outcome: backends.Lost}, 1, 0}, // before the job started
		{backends.End{Outcome: backends.Lost, Tries: 1}, 1, 1},
		{backends.End{Outcome: backends.TimedOut}, 1, 1},
		{backends.End{Outcome: backends.Stopped}, 1, 1},
		{backends.End{Outcome: backends.Failed, Signal: "TERM"}, 1, 1},
		{backends.End{Outcome: backends.Failed, Signal: "TERM"}, 2, 0},
		{backends.End{Outcome: backends.Failed, Signal: "TERM"}, 0, 0},
	} {
		t.Run(fmt.Sprint(test.end.Outcome, test.end.Signal, test.attempts), func(t *testing.T) {
			prompt := newCalendar(t)
			l := prompt.acquire("may", test.attempts)
			prompt.wantUnresolved(0)
			must(core.LeaseOf(l).Report(t.Context(), test.end, 0))
			prompt.wantUnresolved(test.want)

			late := newCalendar(t)
			l = late.interrupt("may", test.attempts)
			late.manyRuns("may", backends.Succeeded)
			must(core.LeaseOf(l).Report(t.Context(), test.end, time.Minute))
			late.wantUnresolved(test.want)
		})
	}
}

func TestUnresolvedRunNeedsASuccessfulRetry(t *testing.T) {
	c := newCalendar(t)
	c.interrupt("may", 1)
	c.finish("may", 2, backends.Failed)
	c.interrupt("may", 3)
	c.finish("june", 1, backends.Succeeded)
	c.wantUnresolved(1)
	c.lockrun("check").says(t, 0, "--run-id may --attempts 4")

	l := c.acquire("may", 4)
	c.lockrun("check").omits(t, "--attempts").says(t, 0, "running again on web-1")

	must(core.LeaseOf(l).Report(t.Context(), backends.End{Outcome: backends.Succeeded}, 0))
	c.wantUnresolved(0)
}

func TestUnresolvedRunsAreLimited(t *testing.T) {
	c := newCalendar(t).at("01 00:00:00")
	for i := range 25 {
		c.interrupt(fmt.Sprint("order-", i), 1)
	}
	c.finish("healthy", 1, backends.Succeeded)
	c.wantUnresolved(20)
	c.lockrun("check").omits(t, "order-4\n").says(t, 0, "order-5\n")

	// A resolved run displaces no unresolved one.
	c.lockrun("done k --run-id order-24").want(t, 0)
	c.interrupt("order-25", 1)
	c.at("30 23:00:00").wantUnresolved(20)
	c.at("31 02:00:00").wantUnresolved(0)
}

func TestUnresolvedRunSuppressesTheAdviceToForget(t *testing.T) {
	c := newCalendar(t).at("10 02:00:00")
	c.interrupt(tenthAtTwo, 1)
	c.at("11 02:00:00").finish("2026-10-11T02:00:00Z", 1, backends.Succeeded)

	c.at("13 09:00:00").lockrun("check").omits(t, "forget").says(t, 1, "is late")
}

// requestCounter is a store that counts reads and writes.
type requestCounter struct {
	backends.Store
	requests atomic.Int64
}

func (s *requestCounter) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	s.requests.Add(1)
	return s.Store.Load(ctx, names...)
}

func (s *requestCounter) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	s.requests.Add(1)
	return s.Store.Swap(ctx, name, version, data)
}

func TestUnresolvedRunsAddNoRequestToAHealthyRun(t *testing.T) {
	requests := func(attempts int, options string) int64 {
		c := newCalendar(t).at("10 02:00:00")
		c.interrupt("may", attempts)
		c.manyRuns("may", backends.Succeeded)

		store := &requestCounter{Store: c.store.Store}
		c.open = func(*config.Config) (core.Backend, error) { return core.Of(lease.New(store, backends.Options{})), nil }
		c.lockrun("--key k --run-id june --hook recovered=true "+options+" -- true").want(t, 0)
		return store.requests.Load()
	}

	if plain, tracked := requests(0, ""), requests(1, "--attempts 1 --hook slow=true"); plain == 0 || tracked != plain {
		t.Errorf("the run made %d requests, want %d", tracked, plain)
	}
}
