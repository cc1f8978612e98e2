package roster

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// State is a host's status in a job. Its values are part of lockrun's stable interface.
type State string

// A drained host is never silent.
const (
	Active  State = "active"
	Silent  State = "silent" // missed three ticks that another host requested
	Drained State = "drained"
)

// Host is a member of a job: a holder that has requested three consecutive ticks.
type Host struct {
	Holder    string
	LastAsked time.Time
	State     State
}

// Hosts returns the members of e's job, sorted by name. e must include the roster and the newest
// records, so read it with [Always] and [Unsummed], or through survey.Feed.
func Hosts(e *core.Entry) (all []Host) {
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

// stateOf returns the state of h. Ticks during a drain do not count as missed, unless the host was
// already silent when the drain began.
func stateOf(h core.Attendance, r *core.Roster, e *core.Entry) State {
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
