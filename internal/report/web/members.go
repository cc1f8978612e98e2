package web

import (
	"cmp"
	"slices"
	"strings"
	"unique"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// maxUnhealthy limits the members for which a group keeps a whole Job, because an outage can make
// every member unhealthy.
const maxUnhealthy = 200

// member is one key of a group. Keep it compact: a group can have 100,000 keys.
type member struct {
	Key       string
	about     string                // in lower case, because converting every description would dominate a search
	shortName unique.Handle[string] // the display name if the key is a hash, and otherwise ""
	condition unique.Handle[condition]
}

// State returns the state that the member would have as a job.
func (m member) State() state { return m.condition.Value().state }

// Name returns the member's key, after its description if the key is a hash.
func (m member) Name() string {
	if short := m.shortName.Value(); short != "" {
		return short + " (" + m.Key + ")"
	}
	return m.Key
}

// Phrase describes the member's state, after its name.
func (m member) Phrase() string {
	switch c := m.condition.Value(); {
	case c.state < stateFine:
		return "is " + c.state.String()
	case c.health == health.Unknown:
		return "has not run yet"
	}
	return "is healthy"
}

// members is sorted by key, once the poll has ended.
type members []member

func (all members) search(key string) (i int, found bool) {
	return slices.BinarySearchFunc(all, key, func(m member, key string) int { return strings.Compare(m.Key, key) })
}

func (all members) has(key string) bool {
	_, found := all.search(key)
	return found
}

// MemberName returns the display name of one of a group's keys.
func (g *group) MemberName(key string) string {
	if i, found := g.members.search(key); found {
		return g.members[i].Name()
	}
	return key
}

// addMember evaluates a key as if it had no group, and keeps what the search and the group's page
// need.
func (g *group) addMember(e *core.Entry, v health.Verdict) {
	var j Job // on the stack, because most members are healthy
	j.load(e, v)
	j.describe(e.At)

	shortName := ""
	if terminal.KnownByAbout(j.Key, j.About) {
		shortName = j.Name()
	}
	m := member{j.Key, strings.ToLower(j.About), unique.Make(shortName), unique.Make(j.condition())}
	if i, found := g.previous.search(m.Key); found && g.previous[i] == m {
		m = g.previous[i] // two views exist during a poll, so let them share their strings
	}
	g.members = append(g.members, m)

	if j.Trouble() {
		g.Troubled++
		g.unhealthy = append(g.unhealthy, new(j))
	}
	if len(g.unhealthy) > 2*maxUnhealthy {
		g.trimUnhealthy()
	}
}

func (g *group) trimUnhealthy() {
	slices.SortFunc(g.unhealthy, worstFirst)
	g.unhealthy = slices.Delete(g.unhealthy, min(len(g.unhealthy), maxUnhealthy), len(g.unhealthy))
}

// unhealthyMember returns the job of a key in g.unhealthy, or nil.
func (g *group) unhealthyMember(key string) *Job {
	if i := slices.IndexFunc(g.unhealthy, func(m *Job) bool { return m.Key == key }); i >= 0 {
		return g.unhealthy[i]
	}
	return nil
}

// recordsOf returns the records whose keys has accepts.
func recordsOf(records []*backends.Record, has func(key string) bool) (kept []*backends.Record) {
	for _, r := range records {
		if has(r.Key) {
			kept = append(kept, r)
		}
	}
	return kept
}

// selectMembers lists a group's unhealthy members, beginning with p.Member. It lists at most ten
// unless the request has the parameter "all".
func (p *Page) selectMembers() {
	all := p.Job.unhealthy
	if selected := p.Job.unhealthyMember(p.Member); selected != nil {
		all = append([]*Job{selected}, slices.DeleteFunc(slices.Clone(all), func(m *Job) bool { return m == selected })...)
	}
	if p.Query.Get("all") == "" {
		all = all[:min(len(all), maxListedMembers)]
	}

	for _, m := range all {
		m = new(*m) // other requests share the original

		// Only the group has the records, which are already filtered for this viewer.
		isOwn := func(key string) bool { return key == m.Key }
		m.Runs, m.Skips = recordsOf(p.Job.Runs, isOwn), recordsOf(p.Job.Skips, isOwn)
		m.describe(p.At)
		p.Unhealthy = append(p.Unhealthy, m)
	}
}

// narrowedTo returns the overview's row for the members of j that a search has found. The row shows
// nothing of the other members.
func (j *Job) narrowedTo(found members) *Job {
	row := &Job{Key: j.Key, Runs: recordsOf(j.Runs, found.has), Skips: recordsOf(j.Skips, found.has),
		Gaps: recordsOf(j.Gaps, found.has), Held: recordsOf(j.Held, found.has)}
	row.keys, row.Since = j.keys, j.Since
	row.Summary = agreeing(len(found), "of "+plural(j.keys, "key")+" matches", "of "+plural(j.keys, "key")+" match")

	for _, r := range j.unresolved {
		if found.has(r.Key) {
			row.unresolved = append(row.unresolved, r)
		}
	}

	const maxNamed = 5
	for _, m := range found { // keep the worst few, without sorting thousands
		if len(row.Found) < maxNamed || m.State() < row.Found[maxNamed-1].State() {
			row.Found = append(row.Found[:min(len(row.Found), maxNamed-1)], m)
			slices.SortStableFunc(row.Found, func(a, b member) int { return cmp.Compare(a.State(), b.State()) })
		}
	}
	row.State, row.Unnamed = row.Found[0].State(), len(found)-len(row.Found)

	if worst := j.unhealthyMember(row.Found[0].Key); worst != nil {
		row.Since, row.Replaced = worst.Since, worst.Replaced
	}
	return row
}
