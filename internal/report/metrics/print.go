package metrics

import (
	"io"
	"maps"
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// ofStore maps each metric that is derived from a store to the function that prints one job's
// samples.
var ofStore = map[*Family]func(*printer, *series){
	runs:           (*printer).runs,
	waitTime:       func(p *printer, s *series) { s.wait.samples(waitTime, p.sample) },
	holdTime:       func(p *printer, s *series) { s.hold.samples(holdTime, p.sample) },
	takeovers:      func(p *printer, s *series) { p.value(float64(s.takeovers)) },
	blockedRuns:    func(p *printer, s *series) { p.value(float64(s.blocked)) },
	healthy:        func(p *printer, s *series) { p.value(oneIf(!s.unhealthy)) },
	paused:         func(p *printer, s *series) { p.value(oneIf(s.paused)) },
	jobHosts:       func(p *printer, s *series) { p.value(float64(s.hosts)) },
	missedTicks:    func(p *printer, s *series) { p.value(float64(s.missed)) },
	unresolvedRuns: func(p *printer, s *series) { p.value(float64(s.unresolved)) },
	lastSuccess:    func(p *printer, s *series) { p.valueIf(s.lastSuccess() > 0, s.lastSuccess()) },
	lastRun:        (*printer).lastRuns,
	lastDuplicate:  func(p *printer, s *series) { p.valueIf(s.duplicatedAt > 0, float64(s.duplicatedAt)) },
	lastExitCode:   func(p *printer, s *series) { p.valueIf(s.exitedAt > 0, float64(s.exitCode)) },
	held:           func(p *printer, s *series) { p.value(float64(s.held)) },
	expires:        func(p *printer, s *series) { p.valueIf(s.held > 0, s.expiresAt) },
	waiters:        func(p *printer, s *series) { p.value(float64(s.waiters)) },
}

// Print writes the set to w, sorting each metric's samples by job. Each write consists of whole
// lines, and Print stops at the first write error.
func (s *Set) Print(w io.Writer) {
	names := slices.Sorted(maps.Keys(s.jobs))

	for _, f := range Families {
		samples := ofStore[f]
		if samples == nil {
			continue
		}

		p := &printer{family: f}
		for _, name := range names {
			p.key = keyLabel(name)
			samples(p, s.jobs[name])

			if _, err := p.text.WriteTo(w); err != nil {
				return
			}
		}
	}
}

// printer writes the samples of one family, a job at a time.
type printer struct {
	text   writer
	family *Family
	key    string // the job's label
}

func (p *printer) sample(suffix, label string, v float64) {
	p.text.sample(p.family, p.family.Name+suffix, p.key+label, v)
}

func (p *printer) value(v float64) { p.sample("", "", v) }

func (p *printer) valueIf(known bool, v float64) {
	if known {
		p.value(v)
	}
}

// runs also prints zero counts, because Prometheus sees no increase in a counter that first appears
// with the value 1.
func (p *printer) runs(s *series) {
	for i, o := range backends.Outcomes {
		p.sample("", outcomeLabel(o), float64(s.runs[i]))
	}
}

// lastRuns prints the time of the last run with each outcome. Alerts use these times instead of the
// counts, because a count drops when old runs leave the history, and stays constant if a new run
// displaces an old one. The time increases with each new run, and only then.
func (p *printer) lastRuns(s *series) {
	for i, o := range backends.Outcomes {
		if s.endedAt[i] > 0 {
			p.sample("", outcomeLabel(o), float64(s.endedAt[i]))
		}
	}
}
