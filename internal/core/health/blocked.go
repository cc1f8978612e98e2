package health

import (
	"time"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// MaxStretches is the number of ranges of ticks that a key's ledger keeps for each fate other than
// missed. The ledger drops the oldest ranges first.
const MaxStretches = 32

// Blocked lists the ticks that no host ran because the key was busy. They do not affect a job's
// health, because some jobs overrun their interval on purpose.
type Blocked struct {
	Stretches []core.Stretch // oldest first
	Ticks     int
	AtLeast   bool // the ledger may have dropped other blocked ticks of the period
}

// BlockedSince returns the blocked ticks at or after from. ledger must be sorted oldest first.
func BlockedSince(ledger []core.Stretch, from time.Time) (b Blocked) {
	reachesFrom := false

	for _, s := range ledger {
		cron := schedule.Recorded(s.Schedule, s.Zone)
		if s.Fate != core.TickSkipped || cron == nil {
			continue
		}

		if !s.First.After(from) {
			reachesFrom = true
			s.First = cron.After(from.Add(-time.Nanosecond))
			s.Ticks = cron.Count(from, s.Last)
		}
		if s.Ticks > 0 {
			b.Stretches, b.Ticks = append(b.Stretches, s), b.Ticks+s.Ticks
		}
	}

	// A ledger that has been full can be below its limit again, because a tick leaves the ledger
	// when it runs late, for example after --wait.
	const nearlyFull = MaxStretches * 3 / 4
	b.AtLeast = !reachesFrom && len(b.Stretches) >= nearlyFull

	return b
}
