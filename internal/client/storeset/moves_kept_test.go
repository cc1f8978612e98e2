package storeset_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// Each set-up ends on day 2, and every line must then start on day 3.
func TestJobsThatShareAKeyRunEveryTick(t *testing.T) {
	const at7, at15 = "0 7 * * *", "0 15 * * *"

	moved := func(c *crontabs) *crontabs {
		return c.apply("a", at6).until("1 23:00").apply("a", at9).until("2 12:00")
	}
	regions := func(c *crontabs) *crontabs { return c.apply("ab", at6).apply("cd", at14).until("1 23:00") }
	copied := func(c *crontabs) *crontabs { return c.apply("ab", at6).until("1 23:00") }

	for name, tc := range map[string]struct {
		setUp func(*crontabs)
		want  string
	}{
		"two lines":                              {func(c *crontabs) { c.apply("a", at6, at9) }, "3 06:00 a, 3 09:00 a"},
		"a second line at the old time":          {func(c *crontabs) { moved(c).apply("a", at9, at6) }, "3 06:00 a, 3 09:00 a"},
		"the same on another host":               {func(c *crontabs) { moved(c).apply("b", at6) }, "3 06:00 b, 3 09:00 a"},
		"a second line by hand, at a third time": {func(c *crontabs) { moved(c).lines["a"] = []string{at9, at14} }, "3 09:00 a, 3 14:00 a"},
		"one of two lines is removed and returns": {func(c *crontabs) {
			c.apply("ab", at6, at9).apply("a", at9).until("1 23:00").apply("a", at6, at9)
		}, "3 06:00 a, 3 09:00 a"},
		"one of two lines is removed on one host": {func(c *crontabs) { c.apply("ab", at6, at9).apply("a", at9) }, "3 06:00 b, 3 09:00 a"},

		"one region moves":  {func(c *crontabs) { regions(c).apply("ab", at7) }, "3 07:00 a, 3 14:00 c"},
		"both regions move": {func(c *crontabs) { regions(c).apply("ab", at7).apply("cd", at15) }, "3 07:00 a, 3 15:00 c"},
		"one region takes the time that the other has left": {func(c *crontabs) {
			regions(c).apply("ab", at3).apply("cd", at6)
		}, "3 03:00 a, 3 06:00 c"},
		"a host changes to the other region's line": {func(c *crontabs) { regions(c).apply("b", at14) }, "3 06:00 a, 3 14:00 b"},
		"the same after a move":                     {func(c *crontabs) { regions(c).apply("ab", at7).apply("b", at14) }, "3 07:00 a, 3 14:00 b"},

		"a copy gets its own time and command": {func(c *crontabs) { copied(c).apply("b", at9+";other") }, "3 06:00 a, 3 09:00 b"},
		"the same in two applications":         {func(c *crontabs) { copied(c).apply("b", at9).apply("b", at9+";other") }, "3 06:00 a, 3 09:00 b"},
		"the same with the command first":      {func(c *crontabs) { copied(c).apply("b", at6+";other").apply("b", at9+";other") }, "3 06:00 a, 3 09:00 b"},
		"the same before any run": {func(c *crontabs) {
			c.apply("ab", at6).apply("b", at6+";other").apply("b", at9+";other")
		}, "3 06:00 a, 3 09:00 b"},

		"a forced move": {func(c *crontabs) { c.forced = true; copied(c).apply("b", at9) }, "3 06:00 a, 3 09:00 b"},
		"no --attempts": {func(c *crontabs) { c.attempts = 0; copied(c).apply("b", at9) }, "3 06:00 a, 3 09:00 b"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCrontabs(t, 1)
			tc.setUp(c)
			c.until("2 23:00").starts = nil
			c.until("3 23:00").wantStarts(tc.want)
		})
	}
}

// One deployment moves hosts a and b from 06:00 to 03:00, and hosts c and d from 14:00 to 06:00.
func TestARegionTakesTheOthersTimeInAnyOrder(t *testing.T) {
	for _, order := range []string{"abcd", "acbd", "acdb", "cabd", "cadb", "cdab"} {
		for when, earlier := range map[string]string{"2 10:00": at6, "2 22:00": at6, "2 23:00": at9} {
			c := newCrontabs(t, 1).apply("ab", earlier).apply("cd", at14).apply("ab", at6).until(when)
			for _, host := range order {
				c.apply(string(host), map[bool]string{true: at3, false: at6}[host < 'c'])
			}

			c.starts = nil
			c.until("4 12:00").wantStarts("3 03:00 a, 3 06:00 c, 4 03:00 a, 4 06:00 c")

			// A later move of that region is recorded again.
			c.apply("c", at16).until("5 23:00").wantStarts("5 03:00 a, 5 06:00 d")
		}
	}
}

func TestARegionTakesATimeThatWasLeftBeforeItRan(t *testing.T) {
	c := newCrontabs(t, 1).apply("ab", at6).apply("c", at14).whileOff("ab", "2 22:00")
	c.apply("a", at3).apply("c", at6).apply("b", at3).starts = nil
	c.until("4 12:00").wantStarts("3 03:00 a, 3 06:00 c, 4 03:00 a, 4 06:00 c")
}

// One deployment moves a job from 06:00 to 03:00, and adds a second job at 06:00. Host b, which has
// only the first job, applies last.
func TestALateMoveKeepsASecondLineAtTheOldTime(t *testing.T) {
	const other = at6 + ";other"

	for name, tc := range map[string]struct {
		deploy func(*crontabs)
		want   string
	}{
		"on a new host":             {func(c *crontabs) { c.apply("a", at3).apply("c", other) }, "3 03:00 a, 3 06:00 c"},
		"on the same host":          {func(c *crontabs) { c.apply("a", at3, other) }, "3 03:00 a, 3 06:00 a"},
		"in two applications":       {func(c *crontabs) { c.apply("a", at3).apply("a", at3, other) }, "3 03:00 a, 3 06:00 a"},
		"after another host's move": {func(c *crontabs) { c.apply("d", at6).apply("d", at3).apply("a", at3, other) }, "3 03:00 a, 3 06:00 a"},
	} {
		for state, off := range map[string]string{"has run": "", "has never run": "ab"} {
			t.Run(name+", and the job "+state, func(t *testing.T) {
				c := newCrontabs(t, 1).apply("ab", at6).whileOff(off, "2 12:00")
				tc.deploy(c)
				c.apply("b", at3).starts = nil
				c.until("3 23:00").wantStarts(tc.want)
			})
		}
	}
}

// The old time runs before host b leaves it, and before the new time has ever run.
func TestASlowDeploymentKeepsTheSecondJob(t *testing.T) {
	const other = at6 + ";other"

	for name, tc := range map[string]struct {
		deploy func(*crontabs)
		want   string
	}{
		"on the same host": {func(c *crontabs) { c.apply("a", at3, other) }, "3 03:00 a, 3 06:00 a"},
		"on a new host":    {func(c *crontabs) { c.apply("a", at3).apply("c", other) }, "3 03:00 a, 3 06:00 c"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCrontabs(t, 1).apply("ab", at6).until("2 04:00")
			tc.deploy(c)
			c.until("2 12:00").apply("b", at3).starts = nil
			c.until("3 23:00").wantStarts(tc.want)
		})
	}
}

func TestAMoveLosesNoPeriodsRun(t *testing.T) {
	for _, tc := range []struct{ from, to, movedAt, until, want string }{
		{"30 23 * * *", "30 0 * * *", "1 23:45", "3 12:00", "1 23:30 a, 2 00:30 a, 3 00:30 a"},
		{"30 0 * * *", "30 23 * * *", "1 12:00", "2 23:45", "1 00:30 a, 1 23:30 a, 2 23:30 a"},
		{"0 20 * * *", at6, "1 21:00", "3 12:00", "1 20:00 a, 2 06:00 a, 3 06:00 a"},
		{"0 6 * * sun", "0 6 * * mon", "7 12:00", "15 12:00", "7 06:00 a, 8 06:00 a, 15 06:00 a"},
		{"0 6 28 * *", "0 6 1 * *", "29 12:00", "63 12:00", "28 06:00 a, 32 06:00 a, 62 06:00 a"},
		{at6, "0 9 * * mon", "1 07:00", "9 12:00", "1 06:00 a, 1 09:00 a, 8 09:00 a"},
		{"0 6 * * mon", at9, "1 07:00", "2 12:00", "1 06:00 a, 1 09:00 a, 2 09:00 a"},
		{"0 6 1,15 * *", "0 6 2,16 * *", "8 12:00", "34 12:00", "1 06:00 a, 16 06:00 a, 33 06:00 a"},
		{"0 * * * *", "10 * * * *", "1 00:05", "1 01:30", "1 00:00 a, 1 00:10 a, 1 01:10 a"},
	} {
		t.Run(tc.from+" to "+tc.to, func(t *testing.T) {
			newCrontabs(t, 1).apply("a", tc.from).until(tc.movedAt).apply("a", tc.to).until(tc.until).wantStarts(tc.want)
		})
	}
}

func TestATickRunsIfItsTwinDidNotStart(t *testing.T) {
	t.Run("a pause", func(t *testing.T) {
		c := leftBehind(t, 1, at3)
		testutil.Check(t, c.main().Pause(t.Context(), "k", backends.Pause{For: 5 * time.Hour}))
		c.until("2 12:00").wantStarts("2 06:00 b")
	})

	t.Run("a drained host", func(t *testing.T) {
		c := leftBehind(t, 1, at3)
		_, err := c.set.PauseHost(t.Context(), "a", backends.Pause{})
		testutil.Check(t, err)
		c.until("2 12:00").wantStarts("2 06:00 b")
	})

	t.Run("either host alone", func(t *testing.T) {
		leftBehind(t, 1, at3).whileOff("a", "3 12:00").whileOff("b", "5 12:00").wantStarts("2 06:00 b, 3 06:00 b, 4 03:00 a, 5 03:00 a")
	})
}

func TestWhatAKeyRemembers(t *testing.T) {
	want := func(c *crontabs, exprs ...string) {
		c.Helper()
		got := c.entry().Remembered.Schedules
		if !slices.EqualFunc(got, exprs, func(s core.ZonedSchedule, expr string) bool { return s.Schedule == expr }) {
			c.Errorf("the key remembers %v, want %q", got, exprs)
		}
	}

	t.Run("nothing unless it has moved", func(t *testing.T) {
		c := newCrontabs(t, 1).apply("ab", at6).until("2 12:00").apply("ab", at6)
		if text := string(c.document().Data); strings.Contains(text, "remembered") {
			t.Errorf("the document is %s", text)
		}
	})

	t.Run("a new command only until its next run", func(t *testing.T) {
		c := newCrontabs(t, 1).apply("ab", at6).until("1 12:00").apply("ab", at6+";v2").until("2 12:00")
		if text := string(c.document().Data); strings.Contains(text, "remembered") {
			t.Errorf("the document is %s", text)
		}
		want(c.apply("a", at3+";v2"), at6, at3)
	})

	t.Run("no new command without --attempts", func(t *testing.T) {
		c := newCrontabs(t, 1)
		c.attempts = 0
		if before := c.apply("a", at6).until("1 12:00").document().Version; c.apply("a", at6+";v2").document().Version != before {
			t.Error("the store was written")
		}
	})

	t.Run("its four newest schedules, until forget", func(t *testing.T) {
		c := newCrontabs(t, 1).apply("ab", at3).apply("a", at6).apply("a", at9).apply("a", at14)
		want(c, at3, at6, at9, at14)
		want(c.apply("b", at16), at9, at14, at3, at16)

		testutil.Check(t, c.main().Forget(t.Context(), "k", nil))
		want(c)
	})

	t.Run("the time of each host's move", func(t *testing.T) {
		c := leftBehind(t, 1, at3).until("2 12:00").apply("b", at3)
		if got := c.entry().Remembered.MovedAt; got != c.now.Unix() {
			t.Errorf("the last move was at %d, want %d", got, c.now.Unix())
		}
	})

	t.Run("no application without a change writes", func(t *testing.T) {
		c := leftBehind(t, 1, at3).until("2 12:00")
		if before := c.document().Version; c.apply("a", at3).apply("b", at6).apply("c", at3).document().Version != before {
			t.Error("the store was written")
		}
	})

	t.Run("a forced change keeps only the newest schedule's move", func(t *testing.T) {
		c := leftBehind(t, 1, at3)
		c.forced = true
		want(c.apply("b", at3), at6, at3)
		want(c.apply("b", at6))
	})
}
