package holder

import "github.com/lockrun/lockrun/backends"

// PreviousRun returns the job's latest other run with the same schedule and time zone, or nil.
func (l *Lease) PreviousRun() *backends.Record { return l.granted.PreviousRun() }

// PreviousRun consults every store, because hosts may share only some of the job's stores.
func (l *leases) PreviousRun() (latest *backends.Record) {
	for _, h := range l.all {
		if run := h.PreviousRun(); run != nil && (latest == nil || run.StartedAt.After(latest.StartedAt)) {
			latest = run
		}
	}
	return latest
}

func (noLease) PreviousRun() *backends.Record { return nil }
