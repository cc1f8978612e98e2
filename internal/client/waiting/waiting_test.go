package waiting

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
)

const (
	s = time.Second
	m = time.Minute
	h = time.Hour
)

// Possible responses from a store.
var (
	free       error
	otherRun   = &backends.HeldError{Key: "k", Token: 1, Until: time.Unix(1, 0), Left: 10 * m}
	ownTick    = &backends.HeldError{Key: "k", Token: 1, SameRun: true}
	reserved   = &backends.HeldError{Key: "k", Token: 1, SameRun: true, Transient: true}
	oldHolder  = &backends.HeldError{Key: "k", Token: 1, Unstoppable: true}
	deadWaiter = &backends.HeldError{Key: "k", Transient: true}

	errDown     = errors.New("no answer")
	errThrottle = fmt.Errorf("slow down: %w", httpclient.ErrThrottled)
	errDenied   = backends.Permanent("no such role", "")
	errLocal    = fmt.Errorf("no kubeconfig: %w", backends.ErrLocal)
	errVersion  = &backends.Error{Err: backends.ErrVersion, Permanent: true}
)

// change is an entry of a timeline: the store's response, and the time from which it applies.
type change struct {
	at     time.Duration
	answer error
}

// timeline describes a store's responses over time. Its entries are sorted by time.
type timeline []change

func (t timeline) at(now time.Duration) (until time.Duration, answer error) {
	for _, next := range t {
		if next.at > now {
			return next.at, answer
		}
		answer = next.answer
	}
	return Forever, answer
}

// simulate executes the steps of a run for at most a day. During an outage, a request lasts until
// its deadline or the end of the outage. All other responses are immediate.
func simulate(run Run, store timeline) (now time.Duration, result error) {
	seen, answer := Acquiring(run, 0, 0), Answer{}

	for now < 24*h {
		var step Step
		if seen, step = Next(run, seen, answer, now); step.Do == End || step.Do == GiveUp {
			return now, step.Err
		}

		changes, state := store.at(now)
		answer = Answer{LastSeen: seen.Refusal}

		switch step.Do {
		case Ask:
			for KindOf(state) == Unanswered && isOutage(state) && now < step.Until {
				seen.Store.Tried(state, now)
				now = min(changes, step.Until)
				changes, state = store.at(now)
			}
			seen.Store.Tried(state, now)
			answer.Err, answer.Caution = state, Caution(run, seen, now)
		case Queue:
			now = min(changes, step.Until, 24*h)
		case Sleep:
			now = min(now+s, step.Until)
		}

		if state == reserved {
			answer.Reservation = core.Pending
		}
	}
	return now, nil
}

// Each row tests one time limit from the package comment. The run must end at that time, or up to a
// second later.
func TestLimits(t *testing.T) {
	const timeout = 5 * s

	for _, c := range []struct {
		limit string
		run   Run
		store timeline
		ends  time.Duration
		with  error
	}{
		{"a plain run is skipped immediately", Run{}, timeline{{0, otherRun}}, 0, otherRun},
		{"--wait for another run", Run{Wait: 30 * s}, timeline{{0, otherRun}}, 30 * s, otherRun},
		{"--wait forever", Run{Wait: Forever}, timeline{{0, otherRun}, {20 * h, free}}, 20 * h, free},
		{"--standby for its own tick", Run{Standby: 2 * h}, timeline{{0, ownTick}}, 2 * h, ownTick},
		{"--standby not for another tick", Run{Standby: 2 * h, Wait: 30 * s}, timeline{{0, otherRun}}, 30 * s, otherRun},
		{"--standby not for a provisional lease", Run{Standby: 2 * h, Wait: 30 * s}, timeline{{0, reserved}, {s, otherRun}}, 30 * s, otherRun},
		{"--standby once that lease is confirmed", Run{Standby: 2 * h, Wait: 30 * s}, timeline{{0, reserved}, {s, ownTick}, {5 * s, otherRun}}, 2 * h, otherRun},
		{"a minute for the waiter behind a slow provisional lease", Run{Standby: 2 * h}, timeline{{0, reserved}, {5 * m, deadWaiter}}, 6*m - s, deadWaiter},
		{"--wait restarts after an outage", Run{Standby: 2 * h, Wait: 30 * s}, timeline{{0, errDown}, {h, otherRun}}, h + 30*s, otherRun},
		{"--replace until the holder has stopped", Run{Replace: true}, timeline{{0, otherRun}, {h, free}}, h, free},
		{"--replace not for a holder that ignores stop requests", Run{Replace: true}, timeline{{0, oldHolder}}, 0, oldHolder},
		{"--replace with --wait", Run{Replace: true, Wait: 30 * s}, timeline{{0, otherRun}}, 30 * s, otherRun},
		{"a minute more for a dead waiter", Run{Wait: 30 * s}, timeline{{0, deadWaiter}}, 90 * s, deadWaiter},

		{"a plain run has one timeout", Run{}, timeline{{0, errDown}}, timeout, errDown},
		{"--wait for the store", Run{Wait: 30 * s}, timeline{{0, errDown}}, 30 * s, errDown},
		{"--standby for the store", Run{Standby: 2 * h}, timeline{{0, errDown}}, 2 * h, errDown},
		{"throttling is an outage", Run{Standby: 2 * h}, timeline{{0, errThrottle}}, 2 * h, errThrottle},
		{"--catch-up not for an outage", Run{CatchUp: h}, timeline{{0, errDown}}, timeout, errDown},
		{"for the store only until the next tick", Run{Standby: 2 * h, NextTick: h}, timeline{{0, errDown}}, h, errDown},
		{"a queued run waits past the next tick", Run{Standby: 2 * h, NextTick: h}, timeline{{0, ownTick}, {m, errDown}}, 2 * h, errDown},
		{"--standby for the store, also when queued behind another run", Run{Standby: 2 * h, Wait: 30 * s}, timeline{{0, otherRun}, {s, errDown}}, 2 * h, errDown},
		{"--replace alone not for the store", Run{Replace: true}, timeline{{0, otherRun}, {m, errDown}}, m + timeout, errDown},
		{"--on-unavailable skip does not wait at the start", Run{Wait: h, IfDown: GivesUp}, timeline{{0, errDown}}, timeout, errDown},
		{"--on-unavailable skip waits once queued", Run{Wait: h, IfDown: GivesUp}, timeline{{0, otherRun}, {m, errDown}}, h, errDown},
		{"--on-unavailable run does not wait at the start", Run{Wait: h, IfDown: Continues}, timeline{{0, errDown}}, timeout, errDown},
		{"--on-unavailable run waits for the last seen lease", Run{Wait: h, IfDown: Continues}, timeline{{0, otherRun}, {m, errDown}}, 11*m + timeout, errDown},
		{"--on-unavailable run never overlaps the last seen lease", Run{Wait: 5 * m, IfDown: Continues}, timeline{{0, otherRun}, {m, errDown}}, 5 * m, ErrLastSeen},
		{"--on-unavailable run never overlaps its own tick", Run{Standby: 2 * h, IfDown: Continues}, timeline{{0, ownTick}, {m, errDown}}, 2 * h, errDown},
		{"--on-unavailable run never overlaps the successor of a provisional lease", Run{Standby: 2 * h, IfDown: Continues},
			timeline{{0, reserved}, {s, errDown}}, 2 * h, errDown},

		{"an error ends a plain run immediately", Run{}, timeline{{0, errDenied}}, 0, errDenied},
		{"an error ends a run that is not yet waiting", Run{Wait: h}, timeline{{0, errDenied}}, 0, errDenied},
		{"two minutes with --standby", Run{Standby: 2 * h}, timeline{{0, errDenied}}, 2 * m, errDenied},
		{"two minutes with a short --standby", Run{Standby: s}, timeline{{0, errDenied}}, 2 * m, errDenied},
		{"two minutes with --catch-up", Run{CatchUp: h}, timeline{{0, errDenied}}, 2 * m, errDenied},
		{"two minutes for a local configuration error", Run{Standby: 2 * h}, timeline{{0, errLocal}}, 2 * m, errLocal},
		{"only until the next tick", Run{Standby: 2 * h, NextTick: m}, timeline{{0, errDenied}}, m, errDenied},
		{"no retry on a terminal", Run{Standby: 2 * h, OnTerminal: true}, timeline{{0, errDenied}}, 0, errDenied},
		{"on a terminal, later requests are retried", Run{Standby: 2 * h, OnTerminal: true}, timeline{{0, ownTick}, {h, errDenied}}, h + 2*m, errDenied},
		{"two minutes for a queued run", Run{Wait: h}, timeline{{0, otherRun}, {m, errDenied}}, 3 * m, errDenied},
		{"two minutes after an outage", Run{Wait: h}, timeline{{0, errDown}, {10 * m, errDenied}}, 12 * m, errDenied},
		{"two minutes after an outage during the first request", Run{Wait: h}, timeline{{0, errDown}, {s, errDenied}}, s + 2*m, errDenied},
		{"no longer than --wait", Run{Wait: 30 * s}, timeline{{0, otherRun}, {s, errDenied}}, 30 * s, errDenied},
		{"each error gets its own two minutes", Run{Wait: h}, timeline{{0, otherRun}, {s, errDenied}, {m, otherRun}, {5 * m, errDenied}}, 7 * m, errDenied},
		{"the run starts when the error clears", Run{CatchUp: h}, timeline{{0, errDenied}, {100 * s, free}}, 100 * s, free},
		{"no retry for an incompatible version", Run{Standby: 2 * h}, timeline{{0, ownTick}, {m, errVersion}}, m, errVersion},
	} {
		run := c.run
		run.Key, run.Timeout, run.StandsBy = "k", timeout, run.Standby > 0
		if run.NextTick == 0 {
			run.NextTick = Forever
		}
		if run.IfDown == Awaits && max(run.Wait, run.Standby, run.CatchUp) == 0 {
			run.IfDown = GivesUp
		}

		ended, result := simulate(run, c.store)
		if !errors.Is(result, c.with) || ended < c.ends || ended > c.ends+s {
			t.Errorf("%s: the run ends after %s with %v, want %s and %v", c.limit, ended, result, c.ends, c.with)
		}
	}
}

func TestFirstRequestSharesItsTimeoutWithTickResolution(t *testing.T) {
	run := Run{Timeout: 3 * s, IfDown: GivesUp}

	for resolvedAt, ends := range map[time.Duration]time.Duration{0: 3 * s, 2 * s: 3 * s, 3 * s: 3*s + shortestRequest} {
		if _, step := Next(run, Acquiring(run, 0, 0), Answer{}, resolvedAt); step.Until != ends {
			t.Errorf("tick resolved at %s: the request's deadline is %s, want %s", resolvedAt, step.Until, ends)
		}
	}
}
