// Package metrics defines lockrun's metrics (table.go) and writes them in Prometheus' text format (text.go). A Set derives them
// from the records and states in a store. Totals add up what the runs of one host report.
package metrics

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

// Set holds the metrics of all jobs. A job is a key, or a group of keys. The zero value is ready.
type Set struct {
	jobs    map[string]*series
	crashed map[string][]int64 // by key, the tokens of expired leases that nobody has taken over yet
}

// series holds the metrics of one job. There may be 100,000, so it is small.
type series struct {
	runs               [16]uint32 // in the order of backends.Outcomes
	endedAt            [16]uint32 // of the last run with each outcome, in whole seconds
	wait, hold         histogram
	takeovers, blocked uint32
	succeededAt        float64 // 0 if unknown, like all times here
	exitedAt           float64
	exitCode           int
	gauges
}

// gauges describe the present. Each reading of the store sets them anew.
type gauges struct {
	held, waiters                     uint32
	hosts, missed, unresolved         uint32
	expiresAt                         float64
	markedAt                          float64 // of lockrun done, which forget can undo
	read, unhealthy, paused, hasHosts bool
}

// Begin starts a new reading of the store.
func (s *Set) Begin() {
	for _, job := range s.jobs {
		job.gauges = gauges{}
	}
}

// Add counts a key and its news towards a job.
func (s *Set) Add(name string, e *backends.Entry, news []survey.News, good bool, hosts []roster.Host) {
	if s.jobs == nil {
		s.jobs, s.crashed = map[string]*series{}, map[string][]int64{}
	}
	if s.jobs[name] == nil {
		s.jobs[name] = &series{}
	}
	job := s.jobs[name]

	for _, n := range news {
		job.count(n)
		if n.Outcome == backends.Crashed {
			s.crashed[e.Key] = append(s.crashed[e.Key], n.Token)
		}
		if blocked(n.Record, e) {
			job.blocked++
		}
	}

	for i := range e.Recent {
		job.remember(&e.Recent[i])
	}
	job.takeovers += s.takeovers(e)
	job.gauges.add(e, good)
	job.gauges.addHosts(hosts)
}

// End drops the jobs that a complete reading did not find. It returns a copy to print while the next one goes on.
func (s *Set) End() *Set {
	maps.DeleteFunc(s.jobs, func(_ string, job *series) bool { return !job.read })

	frozen := &Set{jobs: make(map[string]*series, len(s.jobs))}
	for name, job := range s.jobs {
		frozen.jobs[name] = new(*job)
	}

	return frozen
}

// count adds a run. Of a correction (crashed, then lost) it adds only the new outcome.
func (job *series) count(n survey.News) {
	if i := slices.Index(backends.Outcomes, n.Outcome); i >= 0 {
		job.runs[i]++
	}
	job.remember(n.Record)
	if n.Correction {
		return
	}

	job.wait.observe(waitTime, n.Waited)
	if n.Token != 0 {
		job.hold.observe(holdTime, n.EndedAt.Sub(n.StartedAt))
	}
}

// remember keeps when each outcome last occurred, and the last exit code.
func (job *series) remember(r *backends.Record) {
	if i := slices.Index(backends.Outcomes, r.Outcome); i >= 0 {
		job.endedAt[i] = max(job.endedAt[i], uint32(max(r.EndedAt.Unix(), 0)))
	}

	ended := seconds(r.EndedAt)
	if r.ExitCode != nil && ended > job.exitedAt {
		job.exitCode, job.exitedAt = *r.ExitCode, ended
	}
	if r.Outcome == backends.Succeeded && !health.IsMark(r) {
		job.succeededAt = max(job.succeededAt, ended)
	}
}

// lastSuccess returns when the job has last succeeded or was marked as done, or 0.
func (job *series) lastSuccess() float64 { return max(job.succeededAt, job.markedAt) }

// takeovers returns how many crashes of a key a higher token has followed since the last call.
func (s *Set) takeovers(e *backends.Entry) uint32 {
	before := len(s.crashed[e.Key])
	left := slices.DeleteFunc(s.crashed[e.Key], func(token int64) bool {
		return slices.ContainsFunc(e.States, func(state backends.State) bool { return state.Token > token })
	})

	delete(s.crashed, e.Key)
	if len(left) > 0 {
		s.crashed[e.Key] = left
	}

	return uint32(before - len(left))
}

func (g *gauges) add(e *backends.Entry, good bool) {
	g.read = true
	g.unhealthy = g.unhealthy || !good
	g.paused = g.paused || health.PauseOf(e) != nil
	g.waiters += uint32(len(e.States[0].Queue))
	g.unresolved += uint32(len(unresolved.Of(e)))

	if last := e.LastSuccess(); last != nil && health.IsMark(last) {
		g.markedAt = max(g.markedAt, seconds(last.EndedAt))
	}

	for _, s := range e.Ticks {
		if s.Fate == backends.TickMissed {
			g.missed += uint32(s.Ticks)
		}
	}

	for _, s := range e.States {
		if s.State != backends.Held {
			continue
		}

		g.held++
		if g.expiresAt == 0 || seconds(*s.ExpiresAt) < g.expiresAt {
			g.expiresAt = seconds(*s.ExpiresAt)
		}
	}
}

// addHosts keeps the count of the key that has the fewest, of those in which any host takes part.
func (g *gauges) addHosts(hosts []roster.Host) {
	var active uint32
	for _, h := range hosts {
		if h.State == roster.Active {
			active++
		}
	}

	if len(hosts) > 0 && (!g.hasHosts || active < g.hosts) {
		g.hosts, g.hasHosts = active, true
	}
}

// together is how far apart hosts start the same cron line.
const together = 30 * time.Second

// blocked reports whether a run was skipped because an earlier one still had the lease. If several hosts start the same
// run, all but one are skipped as well, but nothing is lost.
func blocked(r *backends.Record, e *backends.Entry) bool {
	refused := r.Outcome == backends.Skipped && reason.IsHeld(r.Reason)
	if !refused || strings.HasSuffix(r.Reason, backends.SameRun) || strings.HasSuffix(r.Reason, backends.MinimumHold) {
		return false
	}

	same := func(runID string, started time.Time) bool {
		return runID == r.RunID && (runID != "" || r.StartedAt.Add(-r.Waited).Sub(started).Abs() < together)
	}
	ran := func(o backends.Record) bool { return o.Token != 0 && same(o.RunID, o.StartedAt) }
	runs := func(s backends.State) bool { return same(s.RunID, *s.AcquiredAt) }

	return !slices.ContainsFunc(e.Running(), runs) && !slices.ContainsFunc(e.Recent, ran) && !slices.ContainsFunc(e.Records, ran)
}

func seconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
