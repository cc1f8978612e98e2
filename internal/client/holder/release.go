package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// Release records the run's result, releases the lease, and returns the store's time. The store
// accepts the result even if the lease has been lost. The exception is a lease that an operator has
// forcibly unlocked, for which Release returns a [*core.BrokenError].
//
// If the store is unavailable, Release may keep retrying for a long time; see report.go.
func (l *Lease) Release(ctx context.Context, end backends.End) (time.Time, error) {
	l.StopRenewing()
	return newReport(l, end).deliver(ctx)
}

func setsDoneMark(req backends.Request, end backends.End) bool {
	return req.RunID != "" && end.Outcome == backends.Succeeded
}

// Abandon releases a lease that was never used, without recording a run.
func (l *Lease) Abandon() error {
	l.StopRenewing()
	return abandon(l.store, l.req, AbandonTime)
}

// FindRecord searches the key's recent history for the run with the given token and one of the
// given outcomes.
func FindRecord(store core.Backend, key string, token int64, limit time.Duration, outcomes ...backends.Outcome) (backends.Record, bool) {
	const latest = 64 // with multiple slots, other runs may have finished after this one

	records, _ := Call(context.Background(), limit, func(ctx context.Context) ([]backends.Record, error) {
		return store.History(ctx, backends.Query{Key: key, Outcomes: outcomes, Limit: latest})
	})
	for _, record := range records {
		if record.Token == token {
			return record, true
		}
	}

	return backends.Record{}, false
}
