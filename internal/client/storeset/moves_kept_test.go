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
		"two lines on a new host":                {func(c *crontabs) { moved(c).apply("b", at9, at6) }, "3 06:00 b, 3 09:00 a"},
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
		"one region gets a new host":                {func(c *crontabs) { regions(c).apply("e", at6).remove("ab") }, "3 06:00 e, 3 14:00 c"},
		"one region gets a release":                 {func(c *crontabs) { regions(c).apply("ab", at6+";v2") }, "3 06:00 a, 3 14:00 c"},
		"a host changes to the other region's line": {func(c *crontabs) { regions(c).apply("b", at14) }, "3 06:00 a, 3 14:00 b"},
		"the same after a move":                     {func(c *crontabs) { regions(c).apply("ab", at7).apply("b", at14) }, "3 07:00 a, 3 14:00 b"},

		"a new line with another description": {func(c *crontabs) { copied(c).apply("c", at9+";other") }, "3 06:00 a, 3 09:00 c"},
		"a new line without --attempts":       {func(c *crontabs) { copied(c).attempts = 0; c.apply("c", at9).attempts = 1 }, "3 06:00 a, 3 09:00 c"},
		"a forced new line":                   {func(c *crontabs) { copied(c).forced = true; c.apply("c", at9) }, "3 06:00 a, 3 09:00 c"},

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

func TestANewLineThatIsNoMoveNamesNoHost(t *testing.T) {
	for line, attempts := range map[string]int{at9: 0, at9 + ";other": 1} {
		c := newCrontabs(t, 1).apply("a", at6).until("1 23:00")
		c.attempts = attempts
		c.apply("b", line).until("3 23:00").wantLeftBehind()
	}
}

func TestOneLineInTwoZonesIsNoMove(t *testing.T) {
	c := newCrontabs(t, 1).apply("a", at6).until("1 23:00")

	job, r := c.job("b", at6), c.request("b", at6, c.time("2 11:00"))
	job.Zone, r.Zone = "America/New_York", "America/New_York"
	testutil.Check(t, c.main().Expect(t.Context(), []core.InstalledJob{job}))

	if c.until("2 11:00").run(r) == nil || c.refusals[0].Cause != core.OtherZone || c.entry().Remembered.Schedules != nil {
		t.Errorf("the refusals are %v, and the key remembers %v", c.refusals, c.entry().Remembered)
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
		{"0 3 1,15 * *", "0 3 1,16 * *", "15 12:00", "33 12:00", "1 03:00 a, 15 03:00 a, 32 03:00 a"},
		{"0 3 1,15 * *", "0 3 * * 4", "15 12:00", "21 12:00", "1 03:00 a, 15 03:00 a, 18 03:00 a"},
		{"0 3 1,15 * *", "0 3 1,10,20 * *", "15 12:00", "21 12:00", "1 03:00 a, 15 03:00 a, 20 03:00 a"},
		{"0 9 2 3 *", "0 17 2 3 *", "2 12:00", "3 12:00", "2 09:00 a"},
		{"0 9 2 3 *", "0 9 6 4 *", "2 12:00", "40 12:00", "2 09:00 a, 37 09:00 a"},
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
