package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/full"
)

// Release records the end of the run, frees the lease, and returns the store's time. The end counts even if the lease is gone
// by now, unless an operator has broken it: that gives a [*full.BrokenError].
//
// If the store does not answer, Release may go on trying for long; see report.go.
func (l *Lease) Release(ctx context.Context, end backends.End) (time.Time, error) {
	l.StopRenewing()
	return newReport(l, end).deliver(ctx)
}

func setsDoneMark(req backends.Request, end backends.End) bool {
	return req.RunID != "" && end.Outcome == backends.Succeeded
}

// Abandon gives back a lease that was never used. It leaves no record.
func (l *Lease) Abandon() error {
	l.StopRenewing()
	return abandon(l.store, l.req, AbandonTime)
}

// FindRecord looks for a run among the latest that ended with one of the outcomes.
func FindRecord(store full.Backend, key string, token int64, limit time.Duration, outcomes ...backends.Outcome) (backends.Record, bool) {
	const latest = 64 // with slots, others may have ended since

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
