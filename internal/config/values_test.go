package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestEveryFlagIsAVariable(t *testing.T) {
	for i := range Options {
		o := &Options[i]
		_, has := variableSettings([]string{o.variable() + "=x"})[o.Name]

		if listed := slices.Contains(FlagsOnly(), o.Flag()); has == listed && o.Name != "help" {
			t.Errorf("the manual is wrong about %s", o.variable())
		}
	}
}

func TestParseSince(t *testing.T) {
	want := time.Date(2026, 11, 30, 6, 15, 0, 0, time.Local)
	for _, s := range []string{"2026-11-30 06:15", "2026-11-30T06:15", "2026-11-30 06:15:00", "2026-11-30T06:15:00", want.Format(time.RFC3339)} {
		if _, got, err := ParseSince(s); err != nil || !got.Equal(want) {
			t.Errorf("%s: %v, %v", s, got, err)
		}
	}
	if _, got, err := ParseSince("2026-11-30"); err != nil || !got.Equal(want.Add(-6*time.Hour-15*time.Minute)) {
		t.Errorf("a day: %v, %v", got, err)
	}
}

// successes returns n successful runs. The last ones have the durations in longer, and the rest
// have the usual duration.
func successes(n int, usual time.Duration, longer ...time.Duration) (all []backends.Record) {
	for range n - len(longer) {
		all = append(all, backends.Record{Outcome: backends.Succeeded, Duration: &usual})
	}
	for _, d := range longer {
		all = append(all, backends.Record{Outcome: backends.Succeeded, Duration: &d})
	}
	return all
}

func TestTTLFor(t *testing.T) {
	for _, c := range []struct {
		runs []backends.Record
		want time.Duration
	}{
		{nil, time.Minute},
		{[]backends.Record{{Outcome: backends.Succeeded}}, time.Minute}, // no duration is known
		{successes(1, time.Second), 30 * time.Second},
		{successes(1, time.Hour), 90 * time.Minute},
		{successes(2, time.Hour, 2*time.Hour), 3 * time.Hour},
		{successes(99, time.Minute, time.Hour), 90 * time.Minute},
		{successes(100, time.Minute, time.Hour), 90 * time.Second},              // one outlier in 100 is ignored
		{successes(100, time.Minute, time.Hour, 2*time.Hour), 90 * time.Minute}, // two are not
		{successes(50, 20*time.Second), 30 * time.Second},                       // exactly the minimum
		{successes(50, 20*time.Second+time.Millisecond), 30*time.Second + 2*time.Millisecond},
		{successes(3, 16*time.Hour), 24 * time.Hour},
		{successes(3, 400*24*time.Hour), 24 * time.Hour},
	} {
		if got := TTLFor(c.runs); got != c.want {
			t.Errorf("%d runs: %v, want %v", len(c.runs), got, c.want)
		}
	}
}

func TestHelpListsAllEvents(t *testing.T) {
	if help := optionByKey("hook").Help; !strings.Contains(help, ": "+strings.Join(Events, ", ")+".") {
		t.Error(help)
	}
}

func TestParseSize(t *testing.T) {
	for text, want := range map[string]Size{"0": 0, "500": 500, "16KB": 16 << 10, "64KB": 64 << 10, "65536": 64 << 10,
		"65KB": -1, "65537": -1, "-1": -1, "KB": -1, "1MB": -1, "1.5KB": -1, "99999999999999999999": -1} {
		if got, err := parseSize(text); (err != nil) != (want < 0) || err == nil && got != want {
			t.Errorf("%s: %d, %v", text, got, err)
		}
	}
}
