package metrics

import (
	"io"
	"maps"
	"slices"

	"github.com/lockrun/lockrun/backends"
)

// ofStore says how each metric that follows from a store is read from a job.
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
	lastExitCode:   func(p *printer, s *series) { p.valueIf(s.exitedAt > 0, float64(s.exitCode)) },
	held:           func(p *printer, s *series) { p.value(float64(s.held)) },
	expires:        func(p *printer, s *series) { p.valueIf(s.held > 0, s.expiresAt) },
	waiters:        func(p *printer, s *series) { p.value(float64(s.waiters)) },
}

// Names returns the names of the metrics that a Set has.
func Names() (names []string) {
	for _, f := range Families {
		if ofStore[f] != nil {
			names = append(names, f.Name)
		}
	}
	return names
}

// Print writes the set, sorted by job. Each write is whole lines. It stops at the first one that fails.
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

// runs prints zeros too. A counter that first appears at 1 shows no increase.
func (p *printer) runs(s *series) {
	for i, o := range backends.Outcomes {
		p.sample("", outcomeLabel(o), float64(s.runs[i]))
	}
}

// lastRuns prints what the alerts go by. A count falls when old runs leave the history, and stays the same if a new run
// takes an old one's place. The time of the last one rises with each new run, and with nothing else.
func (p *printer) lastRuns(s *series) {
	for i, o := range backends.Outcomes {
		if s.endedAt[i] > 0 {
			p.sample("", outcomeLabel(o), float64(s.endedAt[i]))
		}
	}
}
