package metrics

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// families defines all metrics, in the order in which they are written.
var families = []struct {
	name, kind, help string
	print            func(*printer, *series)
}{
	{name: "lockrun_runs_total", kind: "counter", help: "Runs by outcome, including refused ones.",
		print: (*printer).runs},
	{name: "lockrun_wait_duration_seconds", kind: "histogram", help: "Time that runs waited for a held lease.",
		print: func(p *printer, s *series) { p.histogram(waitBounds, &s.wait) }},
	{name: "lockrun_hold_duration_seconds", kind: "histogram",
		help:  "Time that leases were held, from the grant to the end of the run.",
		print: func(p *printer, s *series) { p.histogram(holdBounds, &s.hold) }},
	{name: "lockrun_takeovers_total", kind: "counter", help: "Leases taken after the previous holder crashed.",
		print: func(p *printer, s *series) { p.count(s.takeovers) }},
	{name: "lockrun_blocked_total", kind: "counter", help: "Runs skipped because an earlier run still had the lease.",
		print: func(p *printer, s *series) { p.count(s.blocked) }},
	{name: "lockrun_job_healthy", kind: "gauge", help: "0 if the job has failed, is late or is slow, and otherwise 1.",
		print: (*printer).healthy},
	{name: "lockrun_last_success_timestamp_seconds", kind: "gauge",
		help:  "When the last successful run ended, by the store's clock.",
		print: func(p *printer, s *series) { p.valueIf(s.succeededAt > 0, s.succeededAt) }},
	{name: "lockrun_last_exit_code", kind: "gauge", help: "Exit code of the last command that ended.",
		print: func(p *printer, s *series) { p.valueIf(s.exitedAt > 0, float64(s.exitCode)) }},
	{name: "lockrun_held", kind: "gauge", help: "Slots of the key that are held now.",
		print: func(p *printer, s *series) { p.count(s.held) }},
	{name: "lockrun_expires_timestamp_seconds", kind: "gauge",
		help:  "When the first held lease expires unless it is renewed, by the store's clock.",
		print: func(p *printer, s *series) { p.valueIf(s.held > 0, s.expiresAt) }},
	{name: "lockrun_waiters", kind: "gauge", help: "Runs that are waiting for the lease.",
		print: func(p *printer, s *series) { p.count(s.waiters) }},
}

// Names returns the names of all metrics.
func Names() (names []string) {
	for _, f := range families {
		names = append(names, f.name)
	}
	return names
}

// Print writes the set, sorted by job. Each write is whole lines. It stops at the first one that fails.
func (s *Set) Print(w io.Writer) {
	names := slices.Sorted(maps.Keys(s.jobs))
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

	for _, f := range families {
		p := &printer{family: f.name, header: fmt.Sprintf("# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, f.kind)}
		for _, name := range names {
			p.key = escape.Replace(name)
			f.print(p, s.jobs[name])

			if _, err := p.WriteTo(w); err != nil {
				return
			}
		}
	}
}

// printer collects the samples of one family and job.
type printer struct {
	bytes.Buffer
	family, key string
	header      string // comes before the first sample, if there is one
}

func (p *printer) sample(suffix, label string, v float64) {
	for _, text := range [...]string{p.header, p.family, suffix, `{key="`, p.key, `"`, label, "} "} {
		p.WriteString(text)
	}
	p.Write(strconv.AppendFloat(p.AvailableBuffer(), v, 'f', -1, 64))
	p.WriteByte('\n')
	p.header = ""
}

func (p *printer) count(n uint32) { p.sample("", "", float64(n)) }

func (p *printer) valueIf(known bool, v float64) {
	if known {
		p.sample("", "", v)
	}
}

func (p *printer) healthy(s *series) {
	if s.unhealthy {
		p.count(0)
	} else {
		p.count(1)
	}
}

// runs prints zeros too. A counter that first appears at 1 shows no increase, so no alert would fire.
func (p *printer) runs(s *series) {
	for i, o := range backends.Outcomes {
		p.sample("", `,outcome="`+string(o)+`"`, float64(s.runs[i]))
	}
}

// Upper bounds of the histogram buckets, in seconds.
var (
	waitBounds = []float64{0, .1, 1, 5, 15, 60, 300, 900, 3600, 14400}
	holdBounds = []float64{.1, 1, 5, 15, 60, 300, 900, 1800, 3600, 7200, 14400, 43200, 86400}
)

type histogram struct {
	buckets [13]uint32 // cumulative, one for each bound
	count   uint32
	sum     float64
}

func (h *histogram) observe(bounds []float64, d time.Duration) {
	v := max(d, 0).Seconds() // the clock may have been set back
	h.sum += v
	h.count++

	for i, bound := range bounds {
		if v <= bound {
			h.buckets[i]++
		}
	}
}

func (p *printer) histogram(bounds []float64, h *histogram) {
	for i, bound := range bounds {
		p.sample("_bucket", `,le="`+strconv.FormatFloat(bound, 'f', -1, 64)+`"`, float64(h.buckets[i]))
	}

	p.sample("_bucket", `,le="+Inf"`, float64(h.count))
	p.sample("_sum", "", h.sum)
	p.sample("_count", "", float64(h.count))
}
