package main

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/lease"
)

// Each story is a series of starts of one key on one day.
func TestSchedulerAndScheduleDisagree(t *testing.T) {
	const nightly, hourly = "CRON_TZ=UTC 0 2 * * *", "CRON_TZ=UTC 0 * * * *"
	const halfPast = "CRON_TZ=UTC 30 * * * *"
	type start struct {
		at, host, schedule string
		code               int
		warning            string
	}

	for name, story := range map[string][]start{
		"a healthy fleet": {
			{"01:59:40", "early", nightly, 0, ""},
			{"02:00:01", "early", nightly, codeDone, ""},
			{"02:00:02", "other spelling", "CRON_TZ=Etc/UTC 00 02 * * *", codeDone, ""},
			{"02:14:00", "late", nightly, codeDone, ""},
		},
		"cron fires more often": {
			{"02:00:00", "a", nightly, 0, ""},
			{"08:00:00", "b", nightly, codeDone, "started 6h after its tick .* match the times at which the job is started"},
		},
		"cron fires again soon": {
			{"02:00:00", "a", nightly, 0, ""},
			{"02:10:00", "a", nightly, codeDone, `this host has started "k" twice`},
		},
		"half of a short interval": {
			{"02:00:00", "a", "*/10 * * * *", 0, ""},
			{"02:04:00", "b", "*/10 * * * *", codeDone, ""},
			{"02:06:00", "c", "*/10 * * * *", codeDone, "started 6m after its tick"},
		},
		"a host's clock is ahead": {
			{"01:00:00", "a", hourly, 0, ""},
			{"01:57:00", "b", hourly, codeDone, "started 57m after its tick"},
		},
		"two jobs share a key": {
			{"02:00:00", "a", hourly, 0, ""},
			{"02:00:01", "a", nightly, codeDone, "was completed by a run with the schedule .* its own key"},
		},
		"one host has changed its line": {
			{"01:00:00", "a", hourly, 0, ""},
			{"01:00:01", "b", hourly, codeDone, ""},
			{"02:00:00", "a", hourly, 0, ""},
			{"02:30:00", "b", halfPast, 0, "still runs on a with the schedule"},
			{"03:00:00", "a", hourly, 0, ""},
			{"03:30:00", "b", halfPast, 0, "still runs on a with the schedule"},
		},
		"all hosts have changed their line": {
			{"01:00:00", "a", hourly, 0, ""},
			{"01:00:01", "b", hourly, codeDone, ""},
			{"01:30:00", "b", halfPast, 0, ""},
			{"01:30:01", "a", halfPast, codeDone, ""},
		},
		"a host with two lines misses a tick": {
			{"00:30:00", "b", halfPast, 0, ""},
			{"01:00:00", "b", hourly, 0, ""},
			{"02:00:00", "a", hourly, 0, ""},
			{"02:30:00", "b", halfPast, 0, "runs from 2026-11-30T01:30:00Z .* not be reported as missed"},
		},
		"jobs of different hosts exclude each other": {
			{"01:00:00", "a", hourly, 0, ""},
			{"01:30:00", "b", halfPast, 0, ""},
			{"02:00:00", "a", hourly, 0, ""},
			{"02:30:00", "b", halfPast, 0, ""},
		},
		"zones give different ticks": {
			{"01:00:00", "a", "CRON_TZ=Europe/Berlin 0 2 * * *", 0, ""},
			{"02:00:00", "b", nightly, 0, "last ran in the time zone Europe/Berlin, but this host evaluates the schedule in UTC"},
		},
		"zones share this tick": {
			{"02:00:00", "a", "CRON_TZ=Europe/London 0 2 * * *", 0, ""},
			{"02:00:00", "b", nightly, codeDone, "nothing ran: .* time zone Europe/London"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var now time.Time
			_, open := withClock(func() time.Time { return now })

			for _, s := range story {
				now = must(time.Parse(time.DateTime, "2026-11-30 "+s.at))
				got := invoke(t, open, nil, "--key", "k", "--holder", s.host, "--schedule", s.schedule, "--", "true")

				if s.warning == "" {
					got.want(t, s.code)
				} else {
					got.want(t, s.code, "warning: .*"+s.warning)
				}
			}
		})
	}
}

func TestHostsStartOneJobAtDifferentTimes(t *testing.T) {
	for name, job := range map[string][]string{
		"a converted line": {"--key", "backup-046669f2"},
		"a described job":  {"--key", "backup", "--about", "backup.sh"},
	} {
		t.Run(name, func(t *testing.T) {
			var now time.Time
			_, open := withClock(func() time.Time { return now })
			start := func(day, minute int, host string) (argv []string) {
				now = time.Date(2026, 11, day, 3, minute, 0, 0, time.UTC)
				return append(job, "--holder", host, "--schedule", fmt.Sprintf("CRON_TZ=UTC %d 3 * * *", minute), "--", "true")
			}

			invoke(t, open, nil, start(1, 17, "a")...).want(t, 0)
			invoke(t, open, nil, start(1, 43, "b")...).want(t, 0, "warning: .* last ran on a .*17 3.*43 3.* same schedule")
			invoke(t, open, nil, start(2, 17, "a")...).want(t, 0, "warning: .* last ran on b ")

			invoke(t, open, nil, start(3, 17, "b")...).want(t, 0)
			invoke(t, open, nil, start(4, 17, "a")...).want(t, 0)
		})
	}
}

func TestStandbyFarFromAFailedTickWarns(t *testing.T) {
	now := time.Date(2026, 11, 30, 2, 0, 0, 0, time.UTC)
	_, open := withClock(func() time.Time { return now })
	line := []string{"--key", "k", "--schedule", "CRON_TZ=UTC 0 2 * * *", "--standby", "1h", "--", "false"}

	invoke(t, open, nil, line...).want(t, 1)
	invoke(t, open, nil, line...).want(t, codeSkipped)

	now = now.Add(9 * time.Hour)
	invoke(t, open, nil, line...).want(t, codeSkipped, "warning: nothing ran: .* has already been tried.*--standby 0")
}

func TestALineThatFiresOftenSaysOnlyAtItsTickThatNoAttemptIsLeft(t *testing.T) {
	now := time.Date(2026, 11, 30, 2, 0, 0, 0, time.UTC)
	_, open := withClock(func() time.Time { return now })
	line := []string{"--key", "k", "--schedule", "CRON_TZ=UTC 0 2 * * *", "--catch-up", "1d", "--attempts", "1", "--", "false"}

	invoke(t, open, nil, line...).want(t, 1)
	invoke(t, open, nil, line...).want(t, codeSkipped, "warning: not started again: .* no attempt left.*--rerun")

	now = now.Add(time.Minute)
	invoke(t, open, nil, line...).want(t, codeSkipped)
}

func TestASlowHolderIsReportedOnce(t *testing.T) {
	var seconds atomic.Int64
	s, open := withClock(func() time.Time { return time.Unix(1_790_000_000+seconds.Load(), 0) })
	skipped := func(after int64, options string, warnings ...string) {
		t.Helper()
		seconds.Add(after)
		invoke(t, open, nil, strings.Fields("--key k "+options+" -- true")...).want(t, codeSkipped, warnings...)
	}

	take := func(holder string) int64 {
		return taken(t, s, backends.Request{Key: "k", Holder: holder, Loose: true}).Grant().Token
	}
	end := func(token int64, o backends.Outcome) { // by another host, so that only the store's clock dates it
		if err := must(s.Open().Attach(t.Context(), "k", token)).Release(t.Context(), backends.End{Outcome: o}); err != nil {
			t.Fatal(err)
		}
		seconds.Add(1)
	}

	for _, options := range []string{"", "--wait 50ms"} {
		for range 3 {
			token := take("web-2")
			skipped(90, "")
			end(token, backends.Succeeded)
		}

		token := take("web-1")
		skipped(120, options)
		skipped(120, options, `"k" is taking too long \(on web-1 for 4m so far\).*may leave its work incomplete.*lockrun stop k`)
		skipped(60, options)

		if got := invoke(t, open, nil, "check"); !strings.Contains(got.out, "k is slow: it usually takes 1m30s") || !strings.Contains(got.out, "the job is running on web-1") {
			t.Errorf("%+v", got)
		}
		end(token, backends.Stopped)
	}
}

func TestASkipForALeaseThatIsOnlyRememberedWarns(t *testing.T) {
	store, _ := inMemory()

	for kind, says := range map[refusal.Kind][]string{refusal.Remembered: {"nothing ran: the store lost data while ann held"}, refusal.Job: nil} {
		held := refusal.With(&backends.HeldError{Key: "k", Holder: "ann"}, refusal.Cause{Kind: kind})
		refusing := faulty{Backend: store.Open(), faults: faults{"acquire": fails(held)}}

		invoke(t, refusing.open, nil, "--key", "k", "--", "true").want(t, codeSkipped, says...)
	}
}

// The second standby comes only after the attempt has ended, as when a host shuts down right at the tick.
func TestOneStandbyWarnsOfAHalfDoneJob(t *testing.T) {
	store, open := inMemory()
	payment := strings.Fields("--key k --run-id may --attempts 1 --standby 1h -- true")

	held := taken(t, store, backends.Request{Key: "k", RunID: "may"})
	if err := held.Release(t.Context(), backends.End{Outcome: backends.Failed, Signal: "TERM", Tries: 1}); err != nil {
		t.Fatal(err)
	}

	invoke(t, open, nil, payment...).want(t, codeSkipped, "warning: not started again: .* may be half done")
	invoke(t, open, nil, payment...).want(t, codeSkipped)

	// Somebody who starts it without a standby is always told.
	invoke(t, open, []string{"LOCKRUN_STANDBY=0"}, "--key", "k", "--run-id", "may", "--attempts", "1", "--", "true").
		want(t, codeSkipped, "may be half done")
}

// overtaken is a store in which the first refusal is recorded only after something else has happened.
type overtaken struct {
	backends.Store
	meanwhile func()
}

func (s overtaken) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if strings.Contains(string(data), backends.SlowHolder) {
		s.meanwhile()
	}
	return s.Store.Swap(ctx, name, version, data)
}

func TestOfRunsThatAreRefusedTogetherOneWarns(t *testing.T) {
	var seconds atomic.Int64
	store, open := withClock(func() time.Time { return time.Unix(1_790_000_000+seconds.Load(), 0) })
	line := strings.Fields("--key k -- true")

	for range 3 {
		ran(t, store, "k", backends.End{Outcome: backends.Succeeded})
		seconds.Add(1)
	}
	taken(t, store, backends.Request{Key: "k"})
	seconds.Add(600)

	var second spoken
	slow := overtaken{store.Store, sync.OnceFunc(func() {
		seconds.Add(1)
		second = invoke(t, open, nil, line...)
	})}
	first := invoke(t, func(*config.Config) (core.Backend, error) { return core.Of(lease.New(slow, backends.Options{})), nil }, nil, line...)

	if said := first.err + second.err; strings.Count(said, "too long") != 1 || second.code != codeSkipped {
		t.Errorf("they said:\n%s", said)
	}
}
