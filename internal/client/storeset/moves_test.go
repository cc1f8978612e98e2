package storeset_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

const at3, at6, at9, at14, at16 = "0 3 * * *", "0 6 * * *", "0 9 * * *", "0 14 * * *", "0 16 * * *"

// leftBehind returns a job that has run on day 1 at 06:00, and has then moved on host a but not on
// host b. No host starts the job again on that day.
func leftBehind(t *testing.T, stores int, to string) *crontabs {
	c := newCrontabs(t, stores)
	return c.apply("ab", at6).until("1 23:00").wantStarts("1 06:00 a").apply("a", to)
}

func (c *crontabs) wantHealth(want health.Health, missed int) *crontabs {
	c.Helper()
	e := c.entry()
	if got := health.Evaluate(e).Health; got != want || len(e.Missed()) != missed {
		c.Errorf("at %s the job is %s with the ticks %+v, want %s and %d gaps", c.describe(c.now), got, e.Ticks, want, missed)
	}
	return c
}

// wantLeftBehind takes the hosts as "DAY HH:MM HOST".
func (c *crontabs) wantLeftBehind(want ...string) *crontabs {
	c.Helper()
	var got []string
	for _, host := range c.entry().LeftBehind {
		got = append(got, c.describe(host.At)+" "+host.Holder)
	}
	if !slices.Equal(got, want) {
		c.Errorf("at %s these hosts are left behind: %q, want %q", c.describe(c.now), got, want)
	}
	return c
}

func (c *crontabs) wantNext(want string) *crontabs {
	c.Helper()
	if got := c.describe(health.Evaluate(c.entry()).Next); got != want {
		c.Errorf("at %s the next start is %s, want %s", c.describe(c.now), got, want)
	}
	return c
}

func TestAMoveSurvivesOtherChanges(t *testing.T) {
	const oldRelease, newRelease = at6 + ";v1", at3 + ";v2"

	for name, deploy := range map[string]func(*crontabs){
		"a new command before it": func(c *crontabs) { c.apply("ab", at6+";v2").apply("a", newRelease) },
		"a new command with it":   func(c *crontabs) { c.apply("a", newRelease) },
		"a new command after it":  func(c *crontabs) { c.apply("a", at3+";v1").apply("a", newRelease) },
		"a new host with the old file": func(c *crontabs) {
			c.apply("ab", at3+";v1").remove("b").apply("b", oldRelease)
		},
		"only a new host has it": func(c *crontabs) { c.remove("a").apply("a", at3+";v1") },
	} {
		t.Run(name, func(t *testing.T) {
			c := newCrontabs(t, 1).apply("ab", oldRelease).until("1 23:00").wantStarts("1 06:00 a")
			deploy(c)
			c.until("3 12:00").wantStarts("2 03:00 a, 3 03:00 a").wantLeftBehind("3 06:00 b")
		})
	}

	t.Run("the line returns at a later time", func(t *testing.T) {
		c := newCrontabs(t, 1).apply("a", at9).until("1 12:00").remove("a").apply("a", at16)
		c.until("2 23:00").wantStarts("1 09:00 a, 2 16:00 a")
	})
}

func TestAHostThatIsLeftBehindDoesNotPayAgain(t *testing.T) {
	t.Run("its tick comes second", func(t *testing.T) {
		c := leftBehind(t, 1, at3).wantLeftBehind()
		c.until("3 12:00").wantStarts("2 03:00 a, 3 03:00 a").wantHealth(health.OK, 0).wantLeftBehind("3 06:00 b")

		const want = `tick 2027-03-02T06:00:00Z of the schedule "0 6 * * *" (UTC) repeats the tick 2027-03-02T03:00:00Z ` +
			`of the schedule "0 3 * * *" (UTC), which started on a`
		if len(c.refusals) != 2 || !strings.Contains(c.refusals[0].Error(), want) {
			t.Errorf("the refusals are %v", c.refusals)
		}
		if v := health.Evaluate(c.entry()); health.IsMark(v.Last) || !v.Next.Equal(c.time("4 03:00")) {
			t.Errorf("the last record is %+v, and the next tick %s", v.Last, v.Next)
		}

		c.until("40 12:00").wantHealth(health.OK, 0).wantLeftBehind("40 06:00 b")
		if len(c.starts) != 37 {
			t.Errorf("37 days have had the starts %q", c.starts)
		}
		c.apply("b", at3).wantLeftBehind()
	})

	t.Run("its tick comes first", func(t *testing.T) {
		c := leftBehind(t, 1, at9)
		c.until("3 12:00").wantStarts("2 06:00 b, 3 06:00 b").wantHealth(health.OK, 0).wantLeftBehind("3 06:00 b")
		c.whileOff("b", "4 12:00").wantStarts("4 09:00 a").wantHealth(health.OK, 0).wantLeftBehind()
	})

	t.Run("its tick comes first, and all hosts are switched off", func(t *testing.T) {
		c := leftBehind(t, 1, at9).until("3 12:00").remove("ab")
		for when, want := range map[string]health.Health{"4 08:59": health.OK, "4 10:01": health.Late} {
			if c.now = c.time(when); health.Evaluate(c.entry()).Health != want {
				t.Errorf("at %s the job is not %s", when, want)
			}
		}
	})

	t.Run("in another zone", func(t *testing.T) {
		leftBehind(t, 1, "CRON_TZ=Europe/Berlin "+at6).until("3 12:00").wantStarts("2 05:00 a, 3 05:00 a")
	})

	t.Run("after a rollback", func(t *testing.T) {
		c := leftBehind(t, 1, at3).apply("b", at3).until("2 23:00").apply("a", at6)
		c.until("3 12:00").wantStarts("2 03:00 a, 3 03:00 b").wantLeftBehind("3 03:00 b")
	})

	t.Run("after it applies its old file", func(t *testing.T) {
		leftBehind(t, 1, at3).until("2 12:00").apply("b", at6).until("3 12:00").wantStarts("2 03:00 a, 3 03:00 a")
	})

	t.Run("after prune", func(t *testing.T) {
		c := leftBehind(t, 1, at3).whileOff("b", "500 12:00")
		_, err := c.main().Prune(t.Context(), core.PruneOptions{Idle: time.Hour})
		testutil.Check(t, err)
		if c.starts = nil; c.entry().Expected != nil {
			t.Error("the expectation has not expired")
		}
		c.until("501 12:00").wantStarts("501 03:00 a")
	})

	t.Run("with several stores", func(t *testing.T) {
		c := leftBehind(t, 2, at3).until("2 12:00")
		slices.Reverse(c.set.Members)
		c.until("3 12:00").wantStarts("2 03:00 a, 3 03:00 a").wantHealth(health.OK, 0).wantLeftBehind("3 06:00 b")

		c.set.Members = c.set.Members[:1] // the store that remembers nothing
		c.wantHealth(health.OK, 0)
		for _, tick := range []string{"2 06:00", "3 06:00"} {
			if err := c.run(c.request("b", at6, c.time(tick))); !errors.As(err, new(*backends.DoneError)) {
				t.Errorf("the second store has no mark of %s: %v", tick, err)
			}
		}
	})
}

func TestARetryAfterAMoveDoesNotPayAgain(t *testing.T) {
	c := newCrontabs(t, 1).apply("a", "0 8 * * *").until("1 12:00").apply("a", at9)

	retry := c.request("a", at9, c.time("1 09:00"))
	if err := c.run(retry); !errors.As(err, new(*backends.DoneError)) {
		t.Errorf("the retry got %v", err)
	}

	retry.Rerun = true
	testutil.Check(t, c.run(retry))
	c.wantStarts("1 08:00 a, 1 12:00 a")
}

func TestTwinsOfAMoveShareTheirAttempts(t *testing.T) {
	t.Run("one attempt", func(t *testing.T) {
		c := leftBehind(t, 1, at9)
		c.outcome = backends.Failed
		c.until("2 12:00").wantStarts("2 06:00 b").wantHealth(health.Failed, 0)
		if len(c.refusals) != 1 || c.refusals[0].Twin.Holder != "b" {
			t.Errorf("the refusals are %v", c.refusals)
		}

		c.attempts, c.outcome = 2, backends.Succeeded
		testutil.Check(t, c.run(c.request("a", at9, c.time("2 09:00"))))
	})

	threeSchedules := func(t *testing.T) *crontabs {
		c := newCrontabs(t, 1)
		c.attempts = 2
		c.apply("abc", at3).apply("bc", at6).apply("c", at9).outcome = backends.Failed
		return c
	}
	t.Run("three schedules", func(t *testing.T) {
		threeSchedules(t).until("1 12:00").wantStarts("1 03:00 a, 1 06:00 b")
	})
	t.Run("three schedules and a success", func(t *testing.T) {
		c := threeSchedules(t).until("1 04:00")
		c.attempts, c.outcome = 5, backends.Succeeded
		c.until("1 12:00").wantStarts("1 03:00 a, 1 06:00 b")
	})

	t.Run("the twin is running", func(t *testing.T) {
		c := leftBehind(t, 1, at3).whileOff("ab", "2 03:00")
		first, second := c.request("a", at3, c.now), c.request("b", at6, c.time("2 06:00"))
		first.Slots, second.Slots = 2, 2
		_, err := c.main().Acquire(t.Context(), core.Plain(first))
		testutil.Check(t, err)

		c.now = c.time("2 06:00")
		if held, isHeld := errors.AsType[*backends.HeldError](c.run(second)); !isHeld || !held.SameRun || held.Final {
			t.Errorf("the second tick got %v", held)
		}
	})
}

func TestTheMarkOfATwinHidesNothing(t *testing.T) {
	wantSilentMark := func(c *crontabs, tick string) {
		c.Helper()
		before := c.entry().LastSuccess()

		r := c.request("b", at6, c.time(tick))
		_ = c.run(r)
		r.Attempts = 0 // as on a release that knows no moves
		if err := c.run(r); !errors.As(err, new(*backends.DoneError)) || c.entry().LastSuccess().Owner != before.Owner {
			c.Errorf("the tick got %v, and the last success is %+v", err, c.entry().LastSuccess())
		}
	}

	t.Run("today's miss", func(t *testing.T) {
		c := leftBehind(t, 1, at3).whileOff("b", "2 12:00").whileOff("ab", "3 05:00")
		wantSilentMark(c, "2 06:00")
		c.wantHealth(health.Late, 1)
	})

	t.Run("a later failure", func(t *testing.T) {
		c := leftBehind(t, 1, at3).until("2 04:00")
		c.outcome = backends.Failed
		testutil.Check(t, c.run(backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Minute, Slots: 1}))

		c.now = c.time("2 06:00")
		wantSilentMark(c, "2 06:00")
		c.wantHealth(health.Failed, 0).wantLeftBehind("2 06:00 b")
	})
}

func TestATickWhoseTwinHasStartedIsNeitherMissedNorOwed(t *testing.T) {
	movedAfterItsRun := func(t *testing.T, attempts int) *crontabs {
		c := newCrontabs(t, 1)
		c.attempts = attempts
		return c.apply("a", at6).until("1 07:00").apply("a", at9).whileOff("a", "1 23:00")
	}

	t.Run("the new schedule's tick", func(t *testing.T) {
		movedAfterItsRun(t, 1).wantHealth(health.OK, 0).whileOff("a", "2 23:00").wantHealth(health.Late, 1)
	})
	t.Run("but without --attempts it is", func(t *testing.T) {
		movedAfterItsRun(t, 0).wantHealth(health.Late, 1)
	})

	t.Run("the old schedule's tick", func(t *testing.T) {
		c := leftBehind(t, 1, at9).until("2 12:00").whileOff("ab", "3 09:00")
		l, err := c.main().Acquire(t.Context(), core.Plain(c.request("a", at9, c.now)))
		testutil.Check(t, err)
		c.wantHealth(health.OK, 0)

		testutil.Check(t, l.Release(t.Context(), backends.End{Outcome: backends.Failed}))
		if owed := c.entry().Ledger; len(owed) > 0 {
			t.Errorf("%+v is owed", owed)
		}
	})

	t.Run("but it is if the twin could not start", func(t *testing.T) {
		c := leftBehind(t, 1, at9).until("2 12:00").whileOff("b", "3 08:00")
		c.outcome = backends.NotStarted
		owed := c.whileOff("b", "3 12:00").entry().Ledger
		if !slices.ContainsFunc(owed, func(s core.Stretch) bool { return s.Has(c.time("3 06:00")) }) {
			t.Errorf("only %+v is owed", owed)
		}
	})
}

func TestARerunOfASharedTickIsNoHostLeftBehind(t *testing.T) {
	const old, moved = "0 6 1,15 * *", "0 6 1,16 * *"
	c := newCrontabs(t, 1).apply("ab", old).until("20 12:00").apply("b", moved).until("32 12:00")

	rerun := c.request("b", moved, c.time("32 06:00"))
	rerun.Rerun = true
	testutil.Check(t, c.run(rerun))
	c.wantLeftBehind("32 06:00 a")
}

func TestAnOperatorsMarkIsNoHostLeftBehind(t *testing.T) {
	c := newCrontabs(t, 1).apply("a", at14).until("2 12:00").apply("a", at9).until("2 16:00")
	_, err := c.set.MarkDone(t.Context(), storeset.DoneRequest{Key: "k", RunID: schedule.RunID(c.time("2 14:00")), By: "anna"})
	testutil.Check(t, err)

	c.until("3 12:00").wantHealth(health.OK, 0).wantLeftBehind()
}

func TestSkipASecondStart(t *testing.T) {
	skipped := func(c *crontabs, host, line string) time.Time {
		before := c.document().Version
		moves, err := c.main().PreviewMoves(c.Context(), []core.InstalledJob{c.job(host, line)}, c.now)
		if err != nil || c.document().Version != before {
			c.Fatalf("PreviewMoves has failed (%v), or has written", err)
		}
		return moves["k"].Skipped
	}

	t.Run("on each host", func(t *testing.T) {
		c := newCrontabs(t, 2).apply("ab", at9).until("1 12:00")
		for _, host := range []string{"a", "b"} {
			if tick := skipped(c, host, at16+";v2"); !tick.Equal(c.time("1 16:00")) {
				t.Fatalf("host %s skips %s", host, tick)
			}
			c.apply(host, at16+";v2")
		}

		c.wantHealth(health.OK, 0).wantNext("2 16:00").until("1 23:00").wantHealth(health.OK, 0).wantNext("2 16:00")
		if records := c.entry().Recent; len(records) != 1 {
			t.Errorf("one run has left the records %+v", records)
		}
		c.until("2 23:00").wantStarts("1 09:00 a, 2 16:00 a").wantHealth(health.OK, 0).wantLeftBehind()
	})

	t.Run("but a correction to both times runs it", func(t *testing.T) {
		c := newCrontabs(t, 1).apply("a", at9).until("1 12:00").apply("a", at16).apply("a", "0 9,16 * * *")
		c.wantNext("1 16:00").until("1 23:00").wantStarts("1 09:00 a, 1 16:00 a")
	})

	t.Run("but not once its twin is forgotten", func(t *testing.T) {
		c := newCrontabs(t, 1).apply("a", at9).until("1 12:00").apply("a", at16)
		testutil.Check(t, c.main().ForgetRun(t.Context(), "k", schedule.RunID(c.time("1 09:00"))))
		c.wantNext("1 16:00").until("1 23:00").wantStarts("1 09:00 a, 1 16:00 a")
	})

	t.Run("but not if its twin will expire first", func(t *testing.T) {
		c := newCrontabs(t, 1)
		c.set = storeset.New(storeset.Opened(storeset.Backend, core.Of(lease.New(c.raw, backends.Options{Keep: backends.Keep{DoneAge: 7 * 24 * time.Hour}}))))
		c.apply("a", "0 8 1 * *").until("2 12:00")
		if early, late := skipped(c, "a", "0 8 7 * *"), skipped(c, "a", "0 8 12 * *"); early.IsZero() || !late.IsZero() {
			t.Errorf("the ticks %s and %s are skipped", early, late)
		}
		c.apply("a", "0 8 12 * *").wantNext("12 08:00").until("13 00:00").wantStarts("1 08:00 a, 12 08:00 a")
	})

	t.Run("but a failed twin leaves it an attempt", func(t *testing.T) {
		c := newCrontabs(t, 1)
		c.attempts, c.outcome = 2, backends.Failed
		c.apply("a", at9).until("1 12:00").apply("a", at16).wantNext("1 16:00")
	})

	for name, prepare := range map[string]func(*crontabs) (line string){
		"a new frequency":    func(*crontabs) string { return "0 16 * * mon" },
		"over half a period": func(*crontabs) string { return "0 22 * * *" },
		"--force":            func(c *crontabs) string { c.forced = true; return at16 },
		"no --attempts":      func(c *crontabs) string { c.attempts = 0; return at16 },
		"a failed twin": func(c *crontabs) string {
			c.outcome = backends.Failed
			c.until("2 12:00").outcome = backends.Succeeded
			testutil.Check(c.T, c.run(c.request("a", at9, c.time("0 09:00"))))
			return at16
		},
		"a failed last run": func(c *crontabs) string {
			c.outcome = backends.Failed
			testutil.Check(c.T, c.run(c.request("a", at9, c.time("0 09:00"))))
			return at16
		},
		"a schedule that has run": func(c *crontabs) string {
			testutil.Check(c.T, c.run(c.request("b", at16, c.time("0 16:00"))))
			return at16
		},
	} {
		t.Run("not for "+name, func(t *testing.T) {
			c := newCrontabs(t, 1).apply("a", at9).until("1 12:00")
			if tick := skipped(c, "a", prepare(c)); !tick.IsZero() {
				t.Errorf("the tick %s is skipped", tick)
			}
		})
	}
}
