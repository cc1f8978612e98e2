package roster

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// State says how a host is doing. The words are part of the contract with users.
type State string

// A drained host is never silent.
const (
	Active  State = "active"
	Silent  State = "silent" // it has missed three ticks that another host asked for
	Drained State = "drained"
)

// Host is a holder that takes part in a job.
type Host struct {
	Holder    string
	LastAsked time.Time
	State     State
}

// Hosts returns who takes part in the job of an entry, by name. The entry needs its roster and the newest records: see
// [Always] and [Unsummed], or else survey.Feed.
func Hosts(e *backends.Entry) (all []Host) {
	r := Of(e)
	if r == nil {
		return nil
	}

	for _, h := range r.Hosts {
		if h.Member {
			all = append(all, Host{Holder: h.Holder, LastAsked: h.Asked, State: stateOf(h, r, e)})
		}
	}
	return all
}

// stateOf does not count the ticks during a drain as missed, unless the host was silent before.
func stateOf(h backends.Attendance, r *backends.Roster, e *backends.Entry) State {
	excused := lastOf(h.Ticks)

	for _, drain := range e.Drains {
		if drain.Scope != backends.HostScope(h.Holder) {
			continue
		}
		if drain.Until.IsZero() || drain.Until.After(e.At) {
			return Drained
		}

		silentFrom := excused
		for range streak {
			silentFrom = tickAfter(silentFrom, r.Schedule, r.Zone)
		}
		if !silentFrom.Before(drain.Since) {
			excused = schedule.Latest(excused, drain.Until)
		}
	}

	if countAfter(r.Ticks, excused) >= streak {
		return Silent
	}
	return Active
}
