package schedule

import "time"

// OnTime reports whether tick was the current tick when a run started, as opposed to a backfill or
// catch-up. started is when the run acquired its lease, and waited is how long it had waited for
// the lease.
func (s *Schedule) OnTime(tick, started time.Time, waited time.Duration) bool {
	const naming = 2 * time.Second // a run resolves its tick shortly before it requests the lease

	asked := started.Add(-waited - naming)
	return !tick.Before(s.Tick(asked)) && !tick.After(s.Tick(started))
}
