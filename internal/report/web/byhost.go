package web

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// HostRow is a row of the overview by host.
type HostRow struct {
	Name, State     string
	Absence         string // describes a silent or drained host; otherwise ""
	Running, Detail string
	Lane            template.HTML
	Folded          bool // the row combines several holders
}

// maxHostRows is the number of holders above which rows are combined. In Kubernetes, every run can
// have a new holder name.
const maxHostRows = 30

// holder is the activity of one holder name within a window.
type holder struct {
	name    string
	member  *roster.Member // nil unless the host is a job's member or is drained
	runs    []*backends.Record
	slow    []*backends.Record // the runs in progress that are slow
	running []string           // names of the running jobs

	hasMatch bool // the search finds the key of one of the runs, or a key in which the host is silent
}

// hostRows returns the rows of the overview by host. If there are many holders, the least active
// ones share the last row unless showAll is set.
func hostRows(v *View, w Window, find search, showAll bool) (rows []HostRow) {
	holders, runs := holdersIn(v, w, find)
	holders = slices.DeleteFunc(holders, func(h *holder) bool { return !find.matchesHost(h) })
	w.Many = runs > 600

	var folded []*holder
	if len(holders) > maxHostRows && !showAll {
		slices.SortFunc(holders, mostActive)

		n := 0
		for n < len(holders) && (holders[n].rank() > 0 || n < maxHostRows && !holders[n].isEphemeral()) {
			n++
		}
		holders, folded = holders[:n], holders[n:]
	}

	slices.SortFunc(holders, func(a, b *holder) int { return cmp.Or(b.rank()-a.rank(), strings.Compare(a.name, b.name)) })
	for _, h := range holders {
		rows = append(rows, h.row(w))
	}

	if len(folded) > 0 {
		rows = append(rows, foldedRow(folded, w))
	}
	return rows
}

func holdersIn(v *View, w Window, find search) (_ []*holder, runs int) {
	type silence struct {
		host *holder
		key  string
	}

	byName, silentIn := map[string]*holder{}, map[string][]silence{}
	for name, m := range v.fleet {
		byName[name] = &holder{name: name, member: m}
		for _, key := range m.SilentIn {
			job, _ := v.groups.jobOf(key)
			silentIn[job] = append(silentIn[job], silence{byName[name], key})
		}
	}

	for _, j := range v.Jobs {
		finds := find.keysOf(j)
		for _, s := range silentIn[j.Key] {
			s.host.hasMatch = s.host.hasMatch || finds(s.key)
		}

		for _, r := range slices.Concat(j.Runs, j.Held) {
			if !r.EndedAt.After(w.From) || health.IsMark(r) { // a done-mark's holder is an operator
				continue
			}

			if byName[r.Holder] == nil {
				byName[r.Holder] = &holder{name: r.Holder}
			}
			h := byName[r.Holder]
			h.add(r, slices.Contains(j.slow, r))
			h.hasMatch = h.hasMatch || finds(r.Key)
			runs++
		}
	}

	return slices.Collect(maps.Values(byName)), runs
}

func (h *holder) add(r *backends.Record, slow bool) {
	h.runs = append(h.runs, r)

	switch {
	case slow:
		// The slow runs come first, because the row abbreviates a long list.
		h.running = slices.Insert(h.running, len(h.slow), nameOf(r)+" ("+cmp.Or(r.Reason, "slow")+")")
		h.slow = append(h.slow, r)
	case r.Outcome == running:
		h.running = append(h.running, nameOf(r))
	}
}

// rank is highest for silent hosts, followed by drained hosts, active hosts and other holders. A
// host with a positive rank always gets its own row.
func (h *holder) rank() int {
	if h.member == nil {
		return 0
	}
	return 1 + slices.Index([]roster.State{roster.Active, roster.Drained, roster.Silent}, h.member.State)
}

// isEphemeral reports whether h has only one run, which has finished, as is typical of a pod.
func (h *holder) isEphemeral() bool { return len(h.runs) == 1 && h.running == nil }

func mostActive(a, b *holder) int {
	return cmp.Or(b.rank()-a.rank(), len(b.running)-len(a.running), len(b.runs)-len(a.runs), strings.Compare(a.name, b.name))
}

func (h *holder) row(w Window) HostRow {
	row := HostRow{Name: h.name, Lane: hostLane(w, h.runs, h.slow)}
	if h.member != nil {
		row.State = string(h.member.State)
		row.Absence, row.Detail = describeHost(h.member, w.Now)
	}

	if h.running != nil {
		row.Running = "Running " + fewNames(h.running)
	} else if row.Absence == "" {
		row.Running = "Nothing running"
	}

	return row
}

func foldedRow(holders []*holder, w Window) HostRow {
	together := &holder{name: plural(len(holders), "other holder")}
	for _, h := range holders {
		for _, r := range h.runs {
			together.add(r, slices.Contains(h.slow, r))
		}
	}

	row := together.row(w)
	row.Folded = true
	return row
}

// fewNames joins names with commas, abbreviating a long list with "and N more".
func fewNames(names []string) string {
	const most = 3

	if len(names) > most+1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
