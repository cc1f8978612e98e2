package web

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// groups lists key prefixes. All keys with the same prefix are shown as one job.
type groups []string

// jobOf returns the name of a key's job: the longest matching prefix followed by "*", or the key
// itself if no prefix matches.
func (g groups) jobOf(key string) (name string, grouped bool) {
	for _, prefix := range g {
		if strings.HasPrefix(key, prefix) && len(prefix) >= len(name) {
			name = prefix + "*"
		}
	}

	if name == "" {
		return key, false
	}
	return name, true
}

// group summarizes the keys of a grouped job. It is zero for an ordinary job.
type group struct {
	keys, Troubled int
	members        members
	previous       members // of the last poll, until this poll has ended
	unhealthy      []*Job  // the worst members that need attention, without their records
	expected       int     // the keys that have yet to run and are not paused
	worstKey       string  // the key whose verdict represents the group

	// In a row from narrowedTo, Found holds the members to name, and Unnamed counts the others.
	Found   []member
	Unnamed int
}

// maxListedMembers limits each list of members on a group's page, until the reader unfolds it.
const maxListedMembers = 10

// urgency orders health states from least to most urgent. Paused ranks below OK, so that a group
// with any working key is not shown as paused.
var urgency = []health.Health{health.Unknown, health.Paused, health.OK, health.Slow, health.Late, health.Failed}

// addToGroup adds a key to a grouped job. The job takes the worst verdict of its keys, breaking
// ties in favour of the key with the newest run.
func (j *Job) addToGroup(e *core.Entry, v health.Verdict) {
	j.keys++
	j.addMember(e, v)

	pause := health.PauseOf(e)
	if pause == nil && v.AwaitsFirstRun(e) {
		j.expected++
	}

	if v.Next.IsZero() || (!j.Next.IsZero() && j.Next.Before(v.Next)) {
		v.Next = j.Next
	}
	j.Next = v.Next

	worse := slices.Index(urgency, v.Health) - slices.Index(urgency, j.Health)
	newer := v.Last != nil && (j.Last == nil || v.Last.EndedAt.After(j.Last.EndedAt))
	if worse > 0 || worse == 0 && newer {
		j.worstKey, j.Verdict, j.Pause = e.Key, v, pause
		j.Every, j.Schedule, j.About, j.Bad = 0, "", "", 0 // these describe one key, not the group
	}

	j.unresolved = append(j.unresolved, e.Unresolved...)
	j.addPauses(e)
	j.addRunning(e)
	j.addMissed(e)
	if e.States[0].State == backends.Held {
		j.states = append(j.states, e.States...)
	}
}

// PausesInForce returns the current pauses of each paused key.
func (j *Job) PausesInForce() map[string][]core.PauseRule { return j.inForce }

// PausedMembers returns a group's paused keys, beginning with p.Member. It returns at most ten
// unless the request has the parameter "all".
func (p *Page) PausedMembers() (keys []string) {
	j, all := p.Job, p.Query.Get("all") != ""
	if j.inForce[p.Member] != nil {
		keys = append(keys, p.Member)
	}

	for i := 0; i < len(j.members) && (all || len(keys) < maxListedMembers); i++ {
		if key := j.members[i].Key; j.inForce[key] != nil && key != p.Member {
			keys = append(keys, key)
		}
	}
	return keys
}

// describeGroup sorts the members of a grouped job, and sets its summary, its detail and its states
// for /api/status.
func (j *Job) describeGroup() {
	slices.SortFunc(j.members, func(a, b member) int { return strings.Compare(a.Key, b.Key) })
	j.previous = nil
	j.trimUnhealthy()

	j.Summary = plural(j.keys, "key")
	if len(j.Held) > 0 {
		j.Summary += fmt.Sprintf(", %d running", len(j.Held)) + j.waiting()
	}

	if j.Trouble() {
		j.Summary += fmt.Sprintf(", %d unhealthy", j.Troubled)
		j.Detail = j.MemberName(j.unhealthy[0].Key) + " is " + j.State.String()
	}

	switch {
	case j.Pause != nil && j.expected == 0 && !j.Trouble():
		j.Summary += ", all paused"
	case len(j.inForce) > 0:
		j.Summary += fmt.Sprintf(", %d paused", len(j.inForce))
		names := slices.Sorted(maps.Keys(j.inForce))
		for i, key := range names[:min(len(names), maxListedMembers)] {
			names[i] = j.MemberName(key)
		}
		j.Detail = cmp.Or(j.Detail, "Paused: "+fewNames(names))
	}

	switch {
	case j.states == nil && j.Pause != nil:
		j.states = []backends.State{*j.Pause}
	case j.states == nil:
		j.states = []backends.State{{State: backends.Free}}
	}
}
