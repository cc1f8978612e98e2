package web

import (
	"cmp"
	"html/template"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// Page is the data for the templates.
type Page struct {
	*View
	W       Window
	Query   url.Values
	Name    string // the template's name
	Title   string
	Head    string
	Sub     string
	Tone    tone
	Trouble int // number of jobs that need attention

	Lifetime time.Duration // how much longer the data counts as current

	Search     search
	Look, Rest []*Job // rows that need attention, and the others
	Folded     int    // number of jobs that are hidden to keep the list short
	Hidden     hiddenProblems
	Hosts      []HostRow

	Job     *Job
	List    []*backends.Record // the job's runs to list
	More    bool
	Counts  []Count
	Running []*backends.Record // the runs in progress to list

	Member    string // the key of a group that the parameter "member" selects, or ""
	Unhealthy []*Job // a group's members to list

	Run, Before, After *backends.Record
	Beside             template.HTML // the lane of other jobs on Run's host

	Unresolved []UnresolvedRun
	Failure    *Output   // of Job.Failure, unless that run is in Unresolved
	Others     []*Output // of the running jobs or the latest run; on a run's page, of that run
	outputs    []*Output // all of the above
}

// Count is the number of runs with one outcome.
type Count struct {
	Outcome backends.Outcome
	N       int
}

// functions returns the template functions.
func functions(advise terminal.Adviser) template.FuncMap {
	return template.FuncMap{
		"span": span, "frequency": frequency, "outcomePhrase": outcomePhrase, "upper": upper, "runURL": runURL, "took": took,
		"jobLane": jobLane, "tookChart": tookChart, "clock": clock, "moment": moment, "windows": func() any { return windows },
		"happened": explain, "red": red, "runGlyph": runGlyph, "runSummary": runSummary, "excerpt": excerptOf, "plain": plain,
		"whereOutputIs": terminal.WhereOutputIs, "nameOf": nameOf, "aside": aside, "showSchedule": showSchedule,
		"hasDuration": terminal.HasDuration, "endIsUnknown": terminal.EndIsUnknown, "lastHeartbeat": terminal.LastHeartbeat, "whenAndWhere": whenAndWhere,
		"mayBeDead": mayBeDead, "listedOutcome": listedOutcome, "detailsURL": detailsURL, "tickOf": tickOf, "isOutOfTurn": isOutOfTurn,
		"doctor":  advise.Doctor,
		"choices": func(p *Page) []terminal.Choice { return pageChoices(advise, p) },
		"full":    func(t, now time.Time) string { return t.In(now.Location()).Format("Mon 2 Jan 2006, 15:04:05 MST") },

		"plural":           plural,
		"precondition":     advise.Precondition,
		"firstRun":         advise.WithoutEmbedded().Run,
		"logs":             advise.Logs,
		"choicesToResolve": func(r UnresolvedRun) []terminal.Choice { return choicesToResolve(advise, r) },
		"choicesToResume":  func(p *Page) []terminal.Choice { return choicesToResume(advise, p) },
		"choicesForMember": func(p *Page, key string) []terminal.Choice { return resumeKey(advise, p, key, p.Job.inForce[key]) },
		"describePause":    describePause,
		"choicesToRepair": func(p *Page, member *Job) []terminal.Choice {
			return pageChoices(advise, &Page{View: p.View, Job: member})
		},
		"unbroken":  unbroken,
		"isVisible": isVisible,
		"row": func(w Window, j *Job) any {
			return struct {
				W Window
				J *Job
			}{w, j}
		},
	}
}

func newPage(v *View, name string, q url.Values) *Page {
	p := &Page{View: v, W: newWindow(q.Get("last"), v.At), Query: q, Name: "missing", Title: "Not found"}
	p.Lifetime = v.lifetime()
	p.W.Stale = p.Stale()

	wanted, _ := v.groups.jobOf(q.Get("key"))
	for _, j := range v.Jobs {
		if j.Trouble() {
			p.Trouble++
		}
		if j.Key == wanted {
			p.Job = j
		}
	}
	switch {
	case name == "":
		p.overview()
	case p.Job == nil:
	case name == "job":
		p.job()
	case name == "run":
		p.run()
	}

	// Only current data can show that a job or run does not exist.
	isCurrent := !p.Stale() && !p.At.IsZero()
	if p.Name == "missing" && (name == "job" || name == "run") && !isCurrent {
		p.Name, p.Title = "unknown", "No data yet"
	}
	return p
}

// Bad reports whether the favicon should indicate a problem.
func (p *Page) Bad() bool {
	return p.Trouble > 0 || p.countUnresolved() > 0 || len(p.fleet.In(roster.Silent)) > 0
}

// With returns this page's URL with one parameter changed. An empty value removes the parameter.
func (p *Page) With(name, value string) string {
	q := maps.Clone(p.Query)
	if q.Set(name, value); value == "" {
		q.Del(name)
	}
	return "?" + q.Encode()
}

func (p *Page) overview() {
	p.Name, p.Search = "overview", newSearch(p.Query.Get("q"))
	p.headline()
	p.Title = p.Head
	if p.Prefix != "" {
		p.Title += " (" + p.Prefix + "*)"
	}
	if p.Query.Get("by") == "host" {
		p.Hosts = hostRows(p.View, p.W, p.Search, p.Query.Get("all") != "")
		return
	}

	p.rows()
	p.W.Many = len(p.Rest)+len(p.Look) > 60
}

// RestWindow returns the window for the lanes of p.Rest. It counts the folded jobs too, so that the
// healthy rows of a large store stay cheap to refresh.
func (p *Page) RestWindow() Window {
	w := p.W
	w.Many = len(p.Rest)+len(p.Look)+p.Folded > 60
	return w
}

// rows selects the jobs to list. After 40 rows it hides the healthy ones, and it limits the number
// of rows, unless the request is a search or has the parameter "all".
func (p *Page) rows() {
	all := p.Query.Get("all") != ""
	for _, j := range p.Jobs {
		isFull := len(p.Look) == 40 || len(p.Rest) == 100
		isLong := len(p.Look)+len(p.Rest) >= 40
		isFine := j.State == stateFine && len(j.inForce) == 0

		row := p.Search.rowFor(j)
		switch {
		case row == nil:
			p.Hidden.add(j)
		case p.Search == "" && !all && (isFull || (isLong && isFine && j.Remarks(p.W) == nil)):
			p.Folded++
			p.Hidden.add(j)
		case row.Trouble():
			p.Look = append(p.Look, row)
		default:
			p.Rest = append(p.Rest, row)
			if j.Trouble() { // the search hides the group's unhealthy members
				p.Hidden.add(j)
			}
		}
	}
}

// hiddenProblems counts the problems of the jobs that the overview does not list.
type hiddenProblems struct{ trouble, unresolved int }

func (h *hiddenProblems) add(j *Job) {
	switch {
	case j.Trouble():
		h.trouble++
	case len(j.unresolved) > 0:
		h.unresolved++
	}
}

// String returns a clause such as "9 need attention", or "" if no problem is hidden.
func (h hiddenProblems) String() string {
	var clauses []string
	if h.trouble > 0 {
		clauses = append(clauses, agreeing(h.trouble, "needs attention", "need attention"))
	}
	if h.unresolved > 0 {
		clauses = append(clauses, agreeing(h.unresolved, "has an unresolved run", "have unresolved runs"))
	}
	return strings.Join(clauses, " and ")
}

// job prepares a job's page, which lists the runs within the window.
func (p *Page) job() {
	p.Name, p.Title = "job", p.Job.Name()
	if p.Query.Get("last") == "" {
		p.W = newWindow(windowFor(p.Job.Every), p.At)
		p.W.Stale = p.Stale()
	}

	p.Running = p.Job.Held
	if key := p.Query.Get("member"); p.Job.members.has(key) {
		p.Member, p.Running = key, recordsOf(p.Job.Held, func(held string) bool { return held == key })
	}
	p.selectMembers()
	p.selectOutputs()

	want, n := backends.Outcome(p.Query.Get("outcome")), map[backends.Outcome]int{}
	for _, r := range p.history(cmp.Or(p.Member, p.Job.Key), backends.Query{Notes: true}) {
		if r.EndedAt.Before(p.W.From) {
			break
		}
		outcome := listedOutcome(r)
		n[outcome]++
		if want == outcome || want == "" && r.Outcome.Kind() != backends.KindSkip {
			p.List = append(p.List, r)
		}
	}
	if len(p.List) > 50 && p.Query.Get("all") == "" {
		p.List, p.More = p.List[:50], true
	}
	for _, o := range slices.Concat(backends.Outcomes, []backends.Outcome{marked}, backends.Notes) {
		if n[o] > 0 {
			p.Counts = append(p.Counts, Count{o, n[o]})
		}
	}
}

// run prepares a run's page, which also shows what else ran around that time.
func (p *Page) run() {
	all := p.history(p.Query.Get("key"), backends.Query{Notes: true})
	if j := cmp.Or(p.Job.unhealthyMember(p.Query.Get("key")), p.Job); j.Failure() != nil && !slices.ContainsFunc(all, isSameRun(j.Failure())) {
		all = append(all, j.Failure()) // the page links to a failure even if the cache has dropped it
	}
	i := slices.IndexFunc(all, func(r *backends.Record) bool { return r.StartedAt.UTC().Format(time.RFC3339Nano) == p.Query.Get("at") })
	if i < 0 {
		return
	}
	r := all[i]
	p.Name, p.Title, p.Run = "run", titleOf(r), r
	p.Others = []*Output{p.outputOf(r)}
	if n := slices.IndexFunc(all[i+1:], health.JobRan); n >= 0 {
		p.Before = all[i+1+n]
	}
	for _, next := range all[:i] {
		if health.JobRan(next) {
			p.After = next
		}
	}
	half, middle := max(30*time.Minute, took(r)), r.StartedAt.Add(took(r)/2)
	if r.Outcome == backends.Missed { // include the runs before and after the gap
		half = max(half, 3*p.Job.Every)
	}
	p.W.From, p.W.To = middle.Add(-half), middle.Add(half)
	var beside []*backends.Record
	for _, j := range p.Jobs {
		for _, x := range j.Runs {
			if x.Holder == r.Holder && x.Key != r.Key && health.JobRan(x) && x.EndedAt.After(p.W.From) && x.StartedAt.Before(p.W.To) {
				beside = append(beside, x)
			}
		}
	}
	if beside != nil {
		p.Beside = hostLane(p.W, beside, nil)
	}
}

// runGlyph returns the symbol and CSS class of a run.
func runGlyph(r *backends.Record) string {
	switch {
	case health.HadDuplicate(r):
		return "bad"
	case isHandover(r):
		return "stop"
	case health.IsUndoneMark(r):
		return "skip"
	case health.IsMark(r):
		return "done"
	case health.AskedToEnd(r):
		return "cut"
	}
	return glyph(r.Outcome)
}

// isHandover reports whether a signal ended a run that has no run id, which is how a service
// normally stops. With a run id, such a run is unfinished work instead.
func isHandover(r *backends.Record) bool { return health.AskedToEnd(r) && r.RunID == "" }

// red reports whether r is highlighted as a problem.
func red(r *backends.Record) bool {
	return health.HadDuplicate(r) || (r.Outcome.Bad() && !isHandover(r))
}

// glyph returns the symbol and CSS class of an outcome.
func glyph(outcome backends.Outcome) string {
	switch outcome {
	case backends.Missed:
		return stateLate.Glyph()
	case running:
		return stateRunning.Glyph()
	case backends.WasPaused:
		return statePaused.Glyph()
	}
	return kindGlyphs[outcome.Kind()]
}

var kindGlyphs = map[backends.OutcomeKind]string{
	backends.KindSuccess: "ok", backends.KindFailure: "bad", backends.KindCutOff: "cut",
	backends.KindNoStart: "none", backends.KindStop: "stop", backends.KindSkip: "skip", backends.KindNote: "skip",
}
