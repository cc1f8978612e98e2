package waiting

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

var errPassword = &backends.Error{Backend: "store", Err: backends.ErrLogin, Permanent: true}

// takeOver simulates a run against a store in which the previous attempt has no recorded result.
// While the timeline shows the key as free, the store refuses any request that sets
// Caution.Unreported.
func takeOver(run Run, store timeline) (now time.Duration, result error) {
	unreported := &backends.HeldError{Key: "k", Transient: true, Cause: refusal.Cause{Kind: refusal.Settling}}
	seen, answer := Acquiring(run, 0, 0), Answer{}

	for now < h {
		var step Step
		if seen, step = Next(run, seen, answer, now); step.Do == End || step.Do == GiveUp {
			return now, step.Err
		}

		answer = Answer{}
		if step.Do != Ask {
			now = max(now, min(now+s, step.Until))
			continue
		}

		_, answer.Err = store.at(now)
		answer.Caution = Caution(run, seen, now)
		if answer.Err == free && answer.Caution.Unreported {
			answer.Err = unreported
		}
		seen.Store.Tried(answer.Err, now)
	}
	return now, errors.New("the run never ended")
}

func TestSettlingPastTheLimit(t *testing.T) {
	const unknown = "on store: the password is accepted again, but the result of the earlier attempt is unknown"

	for _, c := range []struct {
		name  string
		run   Run
		store timeline // after the run has found its key held
		want  string   // part of the error, or "" if the run takes over
	}{
		{"a standby logs in long after its limit", Run{Wait: 30 * s, Standby: 30 * s},
			timeline{{4 * s, errPassword}, {114 * s, free}}, ""},
		{"the period ends just after two minutes", Run{Wait: 110 * s},
			timeline{{s, errPassword}, {108 * s, free}}, ""},
		{"the period ends just before two minutes", Run{Wait: 110 * s},
			timeline{{s, errPassword}, {106 * s, free}}, unknown},
		{"the period outlasts a short timeout", Run{Standby: 30 * s, Timeout: s / 2},
			timeline{{4 * s, errPassword}, {114 * s, free}}, ""},
		{"an outage precedes the login", Run{Wait: 2 * m},
			timeline{{s, errPassword}, {m, errDown}, {118 * s, free}}, ""},
		{"an earlier lockout does not count", Run{Wait: 5 * m},
			timeline{{s, errPassword}, {m, ownTick}, {4 * m, errPassword}, {298 * s, free}}, unknown},
		{"another error does not count", Run{Wait: 2 * m},
			timeline{{s, errDenied}, {m, errPassword}, {118 * s, free}}, unknown},
		{"a request fails past the limit", Run{Wait: 2 * m},
			timeline{{s, errPassword}, {118 * s, free}, {128 * s, errDown}, {130 * s, free}}, errDown.Error()},
		{"a request fails between the login and the limit", Run{Wait: 2 * m},
			timeline{{s, errPassword}, {110 * s, free}, {115 * s, errDown}, {118 * s, free}}, errDown.Error()},
	} {
		t.Run(c.name, func(t *testing.T) {
			run := c.run
			run.Key, run.HasRunID, run.StandsBy, run.NextTick = "k", true, run.Standby > 0, Forever
			if run.Timeout == 0 {
				run.Timeout = 5 * s
			}

			ended, err := takeOver(run, append(timeline{{0, ownTick}}, c.store...))
			if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
				t.Errorf("the run ends after %s with %v, want %q", ended, err, c.want)
			}
			if _, earlier := c.store.at(ended - 2*m); err == nil && earlier != free {
				t.Errorf("the run takes over after %s, within two minutes of its login", ended)
			}
		})
	}
}

func TestLosingTheKeyWhileAwaitingTheHolder(t *testing.T) {
	for _, run := range []Run{{Wait: 2 * m}, {Wait: 30 * s, Standby: 30 * s, StandsBy: true}} {
		run.Key, run.HasRunID, run.NextTick, run.Timeout = "k", true, Forever, 5*s

		for _, sameRun := range []bool{false, true} {
			held := &backends.HeldError{Key: "k", SameRun: sameRun}
			_, err := takeOver(run, timeline{{0, ownTick}, {4 * s, errPassword}, {114 * s, free}, {160 * s, held}})

			if displaced := errors.As(err, new(DisplacedError)); !errors.Is(err, held) || displaced == sameRun {
				t.Errorf("standby %v, same run %t: got %v, displaced %t", run.Standby, sameRun, err, displaced)
			}
		}
	}
}
