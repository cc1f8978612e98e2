package web

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// running is the placeholder outcome of a run in progress.
const running backends.Outcome = "running"

// Job is the history and current state of a key.
type Job struct {
	Key            string
	Runs           []*backends.Record // newest first, with those that got no answer from the store
	Skips          []*backends.Record // skipped, or done already
	Held           []*backends.Record // running now
	Pause          *backends.State
	Pauses         []backends.PastPause
	Slots, Waiters int
	cron           *schedule.Schedule // of the last run, or nil

	State    string        // failing, late, slow: these need a look; running, paused, fine, rest
	Since    time.Time     // when the trouble began
	Summary  string        // the state in a few words
	Detail   string        // a second line for it
	Output   string        // last line of output, if the last run failed
	Every    time.Duration // usual time between starts; 0 if unknown
	Usual    time.Duration // usual duration of a run
	longest  time.Duration
	Expected time.Time // when it should have started last
}

// states lists the values of Job.State, worst first.
var states = []string{"failing", "late", "slow", "running", "paused", "fine", "rest"}

// Trouble reports whether the job needs attention.
func (j *Job) Trouble() bool { return slices.Index(states, j.State) < 3 }

// worst orders jobs by state, and newer trouble before older.
func worst(a, b *Job) int {
	since := 0
	if a.Trouble() {
		since = b.Since.Compare(a.Since)
	}
	return cmp.Or(slices.Index(states, a.State)-slices.Index(states, b.State), since, strings.Compare(a.Key, b.Key))
}

func (j *Job) addRecords(records []*backends.Record) {
	for _, r := range records {
		if r.Outcome == backends.Skipped || r.Outcome == backends.Done {
			j.Skips = append(j.Skips, r)
			continue
		}
		j.Runs = append(j.Runs, r)
		if r.Slot != nil {
			j.Slots = max(j.Slots, *r.Slot+1)
		}
	}
	slices.SortStableFunc(j.Runs, newest)
}

// history returns all records, newest first.
func (j *Job) history() []*backends.Record {
	return slices.SortedStableFunc(slices.Values(slices.Concat(j.Runs, j.Skips)), newest)
}

func (j *Job) addState(s *backends.State, now time.Time) {
	j.Pauses = append(j.Pauses, s.Pauses...)
	switch s.State {
	case backends.Held:
		if s.Ended {
			j.Pause = s.Pause
		} else {
			j.Held = append(j.Held, &backends.Record{Key: s.Key, Holder: s.Holder, Outcome: running, StartedAt: *s.AcquiredAt, EndedAt: now})
		}
		if s.Slot != nil {
			j.Slots = max(j.Slots, *s.Slot+1)
		}
		if s.Waiters != nil {
			j.Waiters = *s.Waiters
		}
	case backends.Paused:
		j.Pause = s
	}
}

// assess sets the job's state and its description.
func (j *Job) assess(now time.Time) {
	j.habits()
	last := j.last()
	if last != nil && last.Schedule != "" {
		j.useSchedule(last.Schedule, now)
	}
	switch {
	case j.retired(now):
		j.State, j.Summary = "rest", upper(verb(j.Runs[0]))+" "+moment(j.Runs[0].StartedAt, now)+", and has not run since"
	case j.Pause != nil: // an operator already knows
		j.paused(now)
	case len(j.Runs) > 0 && bad(j.Runs[0]):
		j.failing(now)
	case len(j.Held) > 0:
		j.running()
	case last == nil:
		j.State, j.Summary = "rest", "Has not run yet"
	case j.late(last, now):
		j.State, j.Since = "late", j.Expected
		j.Summary = "Has not started, expected " + moment(j.Expected, now)
		j.Detail = "Last ran " + moment(last.StartedAt, now) + " on " + last.Holder
		for _, p := range j.Pauses {
			if !p.From.After(j.Expected) && p.To.After(j.Expected) {
				j.Detail = strings.TrimSuffix("It was paused then by "+p.By+": "+p.Reason, ": ")
			}
		}
	default:
		j.State, j.Summary = "fine", "Succeeded "+span(now.Sub(last.EndedAt))+" ago"
	}
}

// useSchedule sets the job's schedule, unless this host cannot parse it.
func (j *Job) useSchedule(expr string, now time.Time) {
	s, err := schedule.Parse(expr)
	if err != nil {
		return
	}
	j.cron = s
	if j.Every == 0 { // the history shows no rhythm
		tick := s.Before(now)
		j.Every = tick.Sub(s.Before(tick.Add(-time.Minute)))
	}
}

// last returns the newest run that started its command, or nil.
func (j *Job) last() *backends.Record {
	if i := slices.IndexFunc(j.Runs, started); i >= 0 {
		return j.Runs[i]
	}
	return nil
}

// habits derives the usual interval and duration from the last 50 runs.
func (j *Job) habits() {
	var lengths, gaps []time.Duration
	var next *backends.Record
	for _, r := range j.Runs {
		if !started(r) || len(gaps) == 50 {
			continue
		}
		if r.Outcome == backends.Succeeded {
			lengths = append(lengths, took(r))
		}
		if next != nil {
			gaps = append(gaps, next.StartedAt.Sub(r.StartedAt))
		}
		next = r
	}
	j.Usual = median(lengths)
	if len(lengths) > 2 {
		j.longest = lengths[len(lengths)-1]
	}
	if j.Slots == 1 && len(gaps) > 1 {
		every := median(gaps).Round(time.Minute)
		if n := len(gaps); gaps[(n-1)*3/4]-gaps[n/4] <= every/2 { // otherwise it is too irregular
			j.Every = every
		}
	}
}

// hole is a period in which the job should have run but did not.
type hole struct{ from, to time.Time }

// holes returns the gaps between runs. Two missed runs do not count, because a daily job may skip weekends.
func (j *Job) holes() (all []hole) {
	for i := 1; i < len(j.Runs) && j.Every > 0; i++ {
		h := hole{j.Runs[i].StartedAt.Add(j.Every), j.Runs[i-1].StartedAt}
		paused := slices.ContainsFunc(j.Pauses, func(p backends.PastPause) bool { return p.From.Before(h.to) && p.To.After(h.from) })
		if h.to.Sub(h.from) > 2*j.Every+j.Every/4 && !paused {
			all = append(all, h)
		}
	}
	return all
}

// median sorts d in place and returns its median.
func median(d []time.Duration) time.Duration {
	if len(d) == 0 {
		return 0
	}
	slices.Sort(d)
	return d[len(d)/2]
}

// retired reports whether the job seems to have been removed from the crontab, or was a one-off.
func (j *Job) retired(now time.Time) bool {
	return len(j.Held) == 0 && j.Pause == nil && len(j.Runs) > 0 && now.Sub(j.Runs[0].EndedAt) > max(7*24*time.Hour, 3*j.Every)
}

func (j *Job) failing(now time.Time) {
	n := slices.IndexFunc(j.Runs, func(r *backends.Record) bool { return !bad(r) })
	if n < 0 {
		n = len(j.Runs)
	}
	last, first := j.Runs[0], j.Runs[n-1]
	j.State, j.Since = "failing", first.StartedAt
	switch {
	case !started(last) && n == 1:
		j.Summary = "Could not start " + moment(last.StartedAt, now)
	case !started(last):
		j.Summary = fmt.Sprintf("Could not start since %s, %d tries", clock(first.StartedAt, now), n)
	case n == 1:
		j.Summary = upper(verb(last)) + " " + moment(last.EndedAt, now)
	default:
		j.Summary = fmt.Sprintf("Failing since %s, %d times in a row", clock(first.StartedAt, now), n)
	}
	if j.Output = lastLine(last.Output); j.Output == "" {
		j.Detail = last.Reason
	}
}

func (j *Job) running() {
	h, wait := j.Held[0], ""
	switch {
	case j.Waiters == 1:
		wait = ", 1 run waiting"
	case j.Waiters > 1:
		wait = fmt.Sprintf(", %d runs waiting", j.Waiters)
	}
	j.State = "running"
	switch {
	case j.Slots > 1:
		j.Summary = fmt.Sprintf("%d running, of at most %d", len(j.Held), j.Slots) + wait
	case j.longest > 0 && took(h) > max(2*j.longest, time.Minute):
		j.State, j.Since = "slow", h.StartedAt
		j.Summary = fmt.Sprintf("Running for %s, usually %s", span(took(h)), span(j.Usual))
		j.Detail = "On " + h.Holder + " since " + clock(h.StartedAt, h.EndedAt) + wait
	default:
		j.Summary = fmt.Sprintf("Running for %s on %s", span(took(h)), h.Holder) + wait
	}
}

func (j *Job) paused(now time.Time) {
	j.State, j.Summary, j.Detail = "paused", "Paused by "+j.Pause.Holder, j.Pause.Reason
	if j.Pause.ExpiresAt != nil {
		j.Summary += " until " + clock(*j.Pause.ExpiresAt, now)
	}
}

// late sets j.Expected and reports whether the job is overdue. It uses the schedule if the last run id matches it in this host's time
// zone, and otherwise the usual interval.
func (j *Job) late(last *backends.Record, now time.Time) bool {
	slack := min(max(j.Every/10, 2*time.Minute), time.Hour)
	if named, err := time.Parse(time.RFC3339, last.RunID); j.cron != nil && err == nil && j.cron.Before(named).Equal(named) {
		j.Expected = j.cron.Before(now.Add(-slack))
		return named.Before(j.Expected) && last.StartedAt.Before(j.Expected.Add(-time.Minute))
	}
	j.Expected = last.StartedAt.Add(j.Every).Round(time.Minute)
	return j.Every > 0 && now.Sub(j.Expected) > slack
}

// bad reports whether a run went wrong. Skips are normal.
func bad(r *backends.Record) bool {
	return r.Outcome != backends.Succeeded && r.Outcome != backends.Skipped && r.Outcome != backends.Done
}

// started reports whether the run started its command.
func started(r *backends.Record) bool {
	return !r.Outcome.Refusal() && r.Outcome != backends.NotStarted
}

func took(r *backends.Record) time.Duration { return r.EndedAt.Sub(r.StartedAt) }
