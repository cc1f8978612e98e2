package run

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
)

// notifySlowHolder emits EventSlow if this run was skipped because the key is held by a run that is
// slow or has missed a lease renewal.
//
// Only the first run to notice emits the event, and it leaves a marker in the store to suppress
// duplicates. The printed warning about a slow holder must use a different marker. Otherwise a run
// without hooks, such as a manual run, would set the marker by printing the warning, and no host
// would emit the event.
func (r *Run) notifySlowHolder(e Ending) {
	held, isHeld := errors.AsType[*backends.HeldError](e.Refusal)
	if !isHeld || e.Exit != Skipped || !r.Observer.Wants(EventSlow) {
		return
	}

	var subject, why string
	switch silence := held.Cause.Silence; {
	case silence > 0:
		subject, why = "silent-hook", fmt.Sprintf("may be dead: no heartbeat for %s", silence.Round(time.Second))
	case held.Slow:
		age := held.Until.Add(-held.Left).Sub(held.Since)
		subject, why = "slow-hook", fmt.Sprintf("may be hung: running for %s, and blocking later runs", age.Round(time.Second))
	default:
		return
	}

	if r.firstToWarnOn(held.Key, fmt.Sprint(subject, " ", held.Token)) {
		r.Observer.Event(EventSlow, r.holderRecord(held, why))
	}
}

// holderRecord returns a record that describes the run currently holding the key. The record has no
// outcome, because that run has not ended.
func (r *Run) holderRecord(held *backends.HeldError, why string) backends.Record {
	rec := backends.Record{Key: held.Key, Holder: held.Holder, Host: held.Host, PID: held.PID, Token: held.Token,
		StartedAt: held.Since, Reason: why, Backend: r.Store.Name()}

	// Ignore the error: the alert must be sent even without the remaining fields.
	entries, _ := queryAfterRun(r, func(ctx context.Context) ([]*core.Entry, error) {
		return survey.Collect(r.Store.Survey(ctx, core.Selection{Keys: []string{held.Key}}))
	})

	for _, e := range entries {
		for _, s := range e.Running() {
			if s.Token == held.Token {
				rec.RunID, rec.Attempt, rec.Slot = s.RunID, s.Attempt, s.Slot
				rec.Schedule, rec.Zone, rec.About = s.Schedule, s.Zone, s.About
			}
		}
	}
	return rec
}
