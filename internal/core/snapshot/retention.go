package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

const (
	keptPerOutcome = 3 // successes per key, and as many crashes
	maxSuccessAge  = 7 * 24 * time.Hour
)

// Run is a finished run that has a snapshot.
type Run struct {
	Token   int64
	Outcome backends.Outcome // only Succeeded and Crashed runs keep their snapshots
	EndedAt time.Time
}

// RunOf returns the run that a record describes. A run that was unlocked or lost its lease counts
// as crashed unless it reported its output, because the snapshot is then the only copy.
func RunOf(r backends.Record) Run {
	run := Run{Token: r.Token, Outcome: r.Outcome, EndedAt: r.EndedAt}
	if r.Outcome.Kind() == backends.KindCutOff && r.Output == "" {
		run.Outcome = backends.Crashed
	}
	return run
}

// PresumedRun is RunOf for a finished run whose record is not available.
func (s Snapshot) PresumedRun() Run {
	run := Run{Token: s.Token, Outcome: backends.Crashed, EndedAt: s.CapturedAt}
	if s.Final {
		run.Outcome = backends.Succeeded
	}
	return run
}

// Expired reports whether the run's snapshot is too old. historyStart is the time before which the
// key keeps no records.
func (r Run) Expired(now, historyStart time.Time) bool {
	return r.EndedAt.Before(historyStart) || (r.Outcome == backends.Succeeded && now.Sub(r.EndedAt) > maxSuccessAge)
}

// Obsolete returns the tokens of those finished runs of one key whose snapshots should be deleted.
func Obsolete(runs []Run, now, historyStart time.Time) (tokens []int64) {
	// Sort by end time, because with several slots the run with the lowest token can be the last to
	// finish.
	newestFirst := slices.SortedFunc(slices.Values(runs), func(a, b Run) int {
		return cmp.Or(b.EndedAt.Compare(a.EndedAt), cmp.Compare(b.Token, a.Token))
	})

	room := map[backends.Outcome]int{backends.Succeeded: keptPerOutcome, backends.Crashed: keptPerOutcome}
	for _, r := range newestFirst {
		if room[r.Outcome] == 0 || r.Expired(now, historyStart) {
			tokens = append(tokens, r.Token)
		} else {
			room[r.Outcome]--
		}
	}
	return tokens
}
