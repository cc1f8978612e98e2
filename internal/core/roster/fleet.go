package roster

import (
	"maps"
	"slices"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Fleet holds the hosts that are members of any job or are drained, indexed by holder name.
type Fleet map[string]*Member

// Member is a host's status across all jobs. A host that is silent in any job is Silent, unless it
// is drained.
type Member struct {
	Host
	Jobs     int
	SilentIn []string // keys of the jobs in which the host is silent
	Drain    *core.PauseRule
}

// AddJob adds the hosts of one key.
func (f Fleet) AddJob(key string, hosts []Host) {
	for _, h := range hosts {
		m := f.of(h.Holder)
		m.Jobs++
		m.LastAsked = schedule.Latest(m.LastAsked, h.LastAsked)

		if h.State == Silent && m.Drain == nil {
			m.State, m.SilentIn = Silent, append(m.SilentIn, key)
		}
	}
}

// AddDrain marks the host of an active pause rule as drained. It ignores a rule that does not apply
// to a host.
func (f Fleet) AddDrain(rule core.PauseRule) {
	if holder, ofHost := rule.Scope.Host(); ofHost {
		m := f.of(holder)
		m.State, m.SilentIn, m.Drain = Drained, nil, &rule
	}
}

func (f Fleet) of(holder string) *Member {
	if f[holder] == nil {
		f[holder] = &Member{Host: Host{Holder: holder, State: Active}}
	}
	return f[holder]
}

// Holders returns the sorted names of all holders.
func (f Fleet) Holders() []string { return slices.Sorted(maps.Keys(f)) }

// In returns the holders that are in this state, sorted.
func (f Fleet) In(state State) []string {
	return slices.DeleteFunc(f.Holders(), func(holder string) bool { return f[holder].State != state })
}
