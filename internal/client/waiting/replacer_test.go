package waiting

import (
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

func heldBy(kind refusal.Kind, job string, held backends.HeldError) *backends.HeldError {
	held.Cause = refusal.Cause{Kind: kind, For: job}
	return &held
}

// What can block a run of the job "k" that also needs the key "db".
var (
	oldJob      = heldBy(refusal.Job, "", backends.HeldError{Key: "k", Token: 1})
	oldScript   = heldBy(refusal.Job, "", backends.HeldError{Key: "k", Token: 1, Unstoppable: true})
	provisional = heldBy(refusal.Job, "", backends.HeldError{Key: "k", Token: 1, Transient: true})
	ownDelay    = heldBy(refusal.Other, "", backends.HeldError{Key: "k", Token: 1, Reason: backends.LockDelay})
	newerRun    = &backends.HeldError{Key: "k", Final: true}

	dbWaiter   = heldBy(refusal.Waiter, "", backends.HeldError{Key: "db", Transient: true})
	dbOwnJob   = heldBy(refusal.Job, "k", backends.HeldError{Key: "db", Token: 2, Transient: true})
	dbOwnDelay = heldBy(refusal.Other, "k", backends.HeldError{Key: "db", Token: 2, Transient: true})
	dbOtherJob = heldBy(refusal.Job, "backup", backends.HeldError{Key: "db", Token: 2})
	dbPaused   = &backends.HeldError{Key: "db", Paused: true}
)

func TestReplacerWithAnAdditionalKey(t *testing.T) {
	for _, c := range []struct {
		name       string
		wait       time.Duration
		store      timeline
		ends       time.Duration
		with       error
		unreplaced bool
	}{
		{"a minute for a waiter", 0, timeline{{0, dbWaiter}}, m, dbWaiter, false},
		{"a minute after the old job has stopped", 0, timeline{{0, oldJob}, {70 * s, dbWaiter}}, 130 * s, dbWaiter, true},
		{"a minute after a provisional lease", 0, timeline{{0, provisional}, {s, dbWaiter}}, 61 * s, dbWaiter, false},
		{"a minute for its own job in another slot", 0, timeline{{0, provisional}, {s, dbOwnJob}}, 61 * s, dbOwnJob, false},
		{"one minute for all blockers", 0, timeline{{0, oldJob}, {s, dbWaiter}, {50 * s, dbOwnJob}}, 61 * s, dbOwnJob, true},
		{"no limit if the own key is held again", 0, timeline{{0, oldJob}, {s, dbWaiter}, {30 * s, oldJob}, {h, free}}, h, free, false},

		{"a slow stop and its lock delay", 0, timeline{{0, oldJob}, {70 * s, ownDelay}, {75 * s, dbOwnDelay}, {76 * s, free}}, 76 * s, free, false},
		{"the stopped job's long lock delay", 0, timeline{{0, oldJob}, {s, dbOwnJob}, {20 * s, dbOwnDelay}, {10 * m, free}}, 10 * m, free, false},
		{"a minute after that lock delay", 0, timeline{{0, oldJob}, {s, dbOwnDelay}, {10 * m, dbWaiter}}, 11 * m, dbWaiter, true},
		{"a minute for the lock delay of a job that it did not stop", 0, timeline{{0, provisional}, {s, dbOwnDelay}}, 61 * s, dbOwnDelay, false},

		{"another job takes the key", 0, timeline{{0, oldJob}, {s, dbOtherJob}}, s, dbOtherJob, true},
		{"the key is paused", 0, timeline{{0, oldJob}, {s, dbPaused}}, s, dbPaused, true},
		{"--wait expires", 30 * s, timeline{{0, oldJob}, {s, dbOtherJob}}, 30 * s, dbOtherJob, true},
		{"the key was busy from the start", 0, timeline{{0, dbOtherJob}}, 0, dbOtherJob, false},
		{"the old job had already ended", 0, timeline{{0, ownDelay}, {s, dbOtherJob}}, s, dbOtherJob, false},
		{"the holder ignores stop requests", 30 * s, timeline{{0, oldScript}, {s, dbOtherJob}}, 30 * s, dbOtherJob, false},
		{"a newer run overtakes it", 0, timeline{{0, oldJob}, {s, newerRun}}, s, newerRun, false},
	} {
		run := Run{Key: "k", Replace: true, SeveralKeys: true, Wait: c.wait, Timeout: 5 * s, NextTick: Forever}

		ended, result := simulate(run, c.store)
		if !errors.Is(result, c.with) || ended < c.ends || ended > c.ends+s {
			t.Errorf("%s: the run ends after %s with %v, want %s and %v", c.name, ended, result, c.ends, c.with)
		}
		if got := errors.As(result, new(UnreplacedError)); got != c.unreplaced {
			t.Errorf("%s: reports a job that was stopped in vain: %v", c.name, got)
		}
	}
}
