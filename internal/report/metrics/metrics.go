// Package metrics defines lockrun's metrics and writes them in the Prometheus text format. A [Set]
// derives the metrics from the records and states in a store, whereas [Totals] accumulates what the
// runs on one host report.
package metrics

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/core/roster"
	"github.com/lockrun/lockrun/internal/record/reason"
)

// Set holds the metrics of all jobs, where a job is a key or a group of keys. The zero value is
// ready to use.
type Set struct {
	jobs    map[string]*series
	crashed map[string][]int64 // by key, the tokens of expired leases not yet taken over
}

// series holds one job's metrics. Keep it compact: a store can have 100,000 jobs.
type series struct {
	runs               [16]uint32 // indexed like backends.Outcomes
	endedAt            [16]uint32 // Unix time at which the last run with each outcome ended
	wait, hold         histogram
	takeovers, blocked uint32
	duplicatedAt       uint32  // Unix time at which the last run that had a duplicate ended
	succeededAt        float64 // Unix time, or 0 if unknown, like all times here
	exitedAt           float64
	exitCode           int
	gauges
}

// gauges holds a job's current state, which is recomputed on each scan of the store.
type gauges struct {
	held, waiters                     uint32
	hosts, missed, unresolved         uint32
	expiresAt                         float64
	markedAt                          float64 // time of lockrun done, which lockrun forget can undo
	read, unhealthy, paused, hasHosts bool
}

// Begin starts a new scan of the store by resetting all gauges.
func (s *Set) Begin() {
	for _, job := range s.jobs {
		job.gauges = gauges{}
	}
}

// Add adds the state of key e and its new records to the metrics of the named job.
func (s *Set) Add(name string, e *core.Entry, news []survey.News, isHealthy bool, hosts []roster.Host) {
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
	job.gauges.add(e, isHealthy)
	job.gauges.addHosts(hosts)
}

// End finishes a complete scan, and drops the jobs that the scan did not find. It returns a copy
// that can be printed while the next scan is in progress.
func (s *Set) End() *Set {
	maps.DeleteFunc(s.jobs, func(_ string, job *series) bool { return !job.read })

	frozen := &Set{jobs: make(map[string]*series, len(s.jobs))}
	for name, job := range s.jobs {
		frozen.jobs[name] = new(*job)
	}

	return frozen
}

// count adds a run to the counters and histograms. For a correction, such as from crashed to lost,
// it counts the new outcome but does not observe the durations again.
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

// remember records when each outcome and a duplicate last occurred, and the last exit code.
func (job *series) remember(r *backends.Record) {
	if i := slices.Index(backends.Outcomes, r.Outcome); i >= 0 {
		job.endedAt[i] = max(job.endedAt[i], uint32(max(r.EndedAt.Unix(), 0)))
	}

	if health.HadDuplicate(r) {
		job.duplicatedAt = max(job.duplicatedAt, uint32(max(r.EndedAt.Unix(), 0)))
	}

	ended := seconds(r.EndedAt)
	if r.ExitCode != nil && ended > job.exitedAt {
		job.exitCode, job.exitedAt = *health.ExitCode(r), ended
	}
	if r.Outcome == backends.Succeeded && !health.IsMark(r) {
		job.succeededAt = max(job.succeededAt, ended)
	}
}

// lastSuccess returns when the job last succeeded or was marked as done, or 0.
func (job *series) lastSuccess() float64 { return max(job.succeededAt, job.markedAt) }

// takeovers returns how many of the key's crashed leases have been succeeded by a lease with a
// higher token since the previous call.
func (s *Set) takeovers(e *core.Entry) uint32 {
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

func (g *gauges) add(e *core.Entry, isHealthy bool) {
	g.read = true
	g.unhealthy = g.unhealthy || !isHealthy
	g.paused = g.paused || health.PauseOf(e) != nil
	g.waiters += uint32(len(e.States[0].Queue))
	g.unresolved += uint32(len(e.Unresolved))

	if last := e.LastSuccess(); last != nil && health.IsMark(last) {
		g.markedAt = max(g.markedAt, seconds(last.EndedAt))
	}

	for _, s := range e.Ticks {
		if s.Fate == core.TickMissed {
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

// addHosts tracks the lowest number of active hosts among the job's keys, ignoring keys that have
// no hosts.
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

// sameStartWindow is the maximum difference between the times at which hosts start the same cron
// line.
const sameStartWindow = 30 * time.Second

// blocked reports whether a run was skipped because an earlier run still held the lease. It
// excludes hosts that lose the race to start the same run, because no work is missed then.
func blocked(r *backends.Record, e *core.Entry) bool {
	refused := r.Outcome == backends.Skipped && reason.IsHeld(r.Reason)
	if !refused || strings.HasSuffix(r.Reason, backends.SameRun) || strings.HasSuffix(r.Reason, backends.MinimumHold) {
		return false
	}

	same := func(runID string, started time.Time) bool {
		return runID == r.RunID && (runID != "" || r.StartedAt.Add(-r.Waited).Sub(started).Abs() < sameStartWindow)
	}
	ran := func(o backends.Record) bool { return o.Token != 0 && same(o.RunID, o.StartedAt) }
	runs := func(s backends.State) bool { return same(s.RunID, *s.AcquiredAt) }

	return !slices.ContainsFunc(e.Running(), runs) && !slices.ContainsFunc(e.Recent, ran) && !slices.ContainsFunc(e.Records, ran)
}

func seconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
