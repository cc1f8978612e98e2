package web

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// groups are the prefixes of keys that are shown as one job.
type groups []string

// jobOf returns the name of a key's job: the longest prefix that fits and a star, or else the key.
func (all groups) jobOf(key string) (name string, grouped bool) {
	for _, prefix := range all {
		if strings.HasPrefix(key, prefix) && len(prefix) >= len(name) {
			name = prefix + "*"
		}
	}

	if name == "" {
		return key, false
	}
	return name, true
}

// group counts the keys of a job that has many.
type group struct {
	keys, troubled int
	worst          string // the key whose verdict the job has
}

// urgency orders verdicts. A group is only paused if all its keys are.
var urgency = []health.Health{health.Unknown, health.Paused, health.OK, health.Slow, health.Late, health.Failed}

// addToGroup adds a key. The job takes the worst verdict, and of equal ones that with the newest run.
func (j *Job) addToGroup(e *backends.Entry, v health.Verdict) {
	j.keys++
	if !v.Health.Good() {
		j.troubled++
	}

	worse := slices.Index(urgency, v.Health) - slices.Index(urgency, j.Health)
	newer := v.Last != nil && (j.Last == nil || v.Last.EndedAt.After(j.Last.EndedAt))
	if worse > 0 || worse == 0 && newer {
		j.worst, j.Verdict, j.Pause = e.Key, v, health.PauseOf(e)
		j.Every, j.Schedule, j.About, j.Bad = 0, "", "", 0 // what holds for one key need not for the group
	}

	j.unresolved = append(j.unresolved, unresolved.Of(e)...)
	j.addRunning(e)
	j.addMissed(e)
	if e.States[0].State == backends.Held {
		j.states = append(j.states, e.States...)
	}
}

// describeGroup sets the description of a job with many keys, and its states for /api/status.
func (j *Job) describeGroup() {
	j.Summary = plural(j.keys, "key")
	if len(j.Held) > 0 {
		j.Summary += fmt.Sprintf(", %d running", len(j.Held)) + j.waiting()
	}

	switch {
	case j.Trouble():
		j.Summary += fmt.Sprintf(", %d unhealthy", j.troubled)
		j.Detail = j.worst + " is " + j.State.String()
	case j.Pause != nil:
		j.Summary += ", all paused"
	}

	switch {
	case j.states == nil && j.Pause != nil:
		j.states = []backends.State{*j.Pause}
	case j.states == nil:
		j.states = []backends.State{{State: backends.Free}}
	}
	for i := range j.states {
		j.states[i].Key = j.Key
	}
}
