package observe

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// family is one metric of a metrics file. Its buckets and its help are a part of the file's format: collectors refuse
// files that disagree on them.
type family struct {
	name, kind, help string
	bounds           []float64 // of a histogram's buckets, in seconds
}

var (
	runs = family{name: "lockrun_runs_total", kind: "counter",
		help: "Runs by outcome, refused ones included."}
	acquireTime = family{name: "lockrun_acquire_duration_seconds", kind: "histogram",
		help:   "Time from asking for the lease to the answer, without waiting for a held one.",
		bounds: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5}}
	waitTime = family{name: "lockrun_wait_duration_seconds", kind: "histogram",
		help:   "Time that runs waited for a held lease.",
		bounds: []float64{0, .1, 1, 5, 15, 60, 300, 900, 3600, 14400}}
	holdTime = family{name: "lockrun_hold_duration_seconds", kind: "histogram",
		help:   "Time that leases were held, from the grant to the end of the run.",
		bounds: []float64{.1, 1, 5, 15, 60, 300, 900, 1800, 3600, 7200, 14400, 43200, 86400}}
	renewFailures = family{name: "lockrun_renew_failures_total", kind: "counter",
		help: "Renewals that were not answered, or refused."}
	releaseFailures = family{name: "lockrun_release_failures_total", kind: "counter",
		help: "Releases that were not answered, or found the lease gone."}
	takeovers = family{name: "lockrun_takeovers_total", kind: "counter",
		help: "Leases taken after the one before had ended without a release, as a crash leaves it."}
	fallbacks = family{name: "lockrun_fallbacks_total", kind: "counter",
		help: "Runs under the lease of the fallback store, because the backend could not answer."}
	lastSuccess = family{name: "lockrun_last_success_timestamp_seconds", kind: "gauge",
		help: "When the last successful run ended, by the clock of the backend."}
	lastExitCode = family{name: "lockrun_last_exit_code", kind: "gauge",
		help: "Exit code of the last COMMAND that ended."}

	families = []family{
		runs, acquireTime, waitTime, holdTime, renewFailures, releaseFailures, takeovers, fallbacks, lastSuccess,
		lastExitCode,
	}
)

// MetricNames returns the names of the metrics that --metrics-file and --pushgateway have.
func MetricNames() (names []string) {
	for _, f := range families {
		names = append(names, f.name)
	}
	return names
}

// series is a sample's name, and its labels as they are written between the braces.
type series struct{ name, labels string }

// totals are the samples of a metrics file. Those of a newer lockrun are kept as they are.
type totals struct {
	order  []series
	values map[series]float64
}

func (t *totals) set(s series, value float64) {
	if _, known := t.values[s]; !known {
		t.order = append(t.order, s)
	}
	t.values[s] = value
}

func (t *totals) add(name, labels string, amount float64) {
	s := series{name: name, labels: labels}
	t.set(s, t.values[s]+amount)
}

// count adds a run. It writes the zeros too: a counter that first appears at 1 shows no increase, so no alert would
// fire.
func (t *totals) count(rec backends.Record, m Measures) {
	key := keyLabel(rec.Key)

	outcome := rec.Outcome
	if outcome == backends.Unlocked {
		outcome = backends.Lost // as for hooks
	}
	for _, o := range backends.Outcomes {
		t.add(runs.name, key+`,outcome="`+string(o)+`"`, oneIf(o == outcome))
	}

	t.observe(acquireTime, key, m.Acquire, m.Acquire > 0)
	t.observe(waitTime, key, rec.Waited, true)
	t.observe(holdTime, key, rec.EndedAt.Sub(rec.StartedAt), rec.Token != 0 || m.FellBack)

	t.add(renewFailures.name, key, float64(m.RenewFailures))
	t.add(releaseFailures.name, key, oneIf(m.ReleaseFailed))
	t.add(takeovers.name, key, oneIf(m.TookOver))
	t.add(fallbacks.name, key, oneIf(m.FellBack))

	if outcome == backends.Succeeded {
		s := series{name: lastSuccess.name, labels: key}
		t.set(s, max(t.values[s], float64(rec.EndedAt.UnixMicro())/1e6))
	}
	if rec.ExitCode != nil {
		t.set(series{name: lastExitCode.name, labels: key}, float64(*rec.ExitCode))
	}
}

// observe adds d to a histogram if it counts, and zeros otherwise.
func (t *totals) observe(f family, key string, d time.Duration, counts bool) {
	seconds := max(d, 0).Seconds() // the clock may have been set back

	for _, bound := range f.bounds {
		t.add(f.name+"_bucket", key+`,le="`+number(bound)+`"`, oneIf(counts && seconds <= bound))
	}
	t.add(f.name+"_bucket", key+`,le="+Inf"`, oneIf(counts))
	t.add(f.name+"_sum", key, seconds*oneIf(counts))
	t.add(f.name+"_count", key, oneIf(counts))
}

// text returns the samples whose labels start with prefix, in Prometheus' text format.
func (t *totals) text(prefix string) []byte {
	groups := make([]bytes.Buffer, len(families)+1) // the last is for unknown metrics

	for _, s := range t.order {
		if !strings.HasPrefix(s.labels, prefix) {
			continue
		}

		i := slices.IndexFunc(families, func(f family) bool { return strings.HasPrefix(s.name, f.name) })
		if i < 0 {
			i = len(families)
		} else if f := families[i]; groups[i].Len() == 0 {
			fmt.Fprintf(&groups[i], "# HELP %s %s\n# TYPE %s %s\n", f.name, f.help, f.name, f.kind)
		}
		fmt.Fprintf(&groups[i], "%s{%s} %s\n", s.name, s.labels, number(t.values[s]))
	}

	var text []byte
	for i := range groups {
		text = append(text, groups[i].Bytes()...)
	}
	return text
}

// parseTotals refuses all but lockrun's samples, so that nobody's file is overwritten.
func parseTotals(text string) (*totals, error) {
	t := &totals{values: map[series]float64{}}

	for i, line := range strings.Split(text, "\n") {
		if line == "" || line[0] == '#' {
			continue
		}

		name, rest, _ := strings.Cut(line, "{")
		end := strings.LastIndex(rest, `"} `)
		if !strings.HasPrefix(name, "lockrun_") || !strings.HasPrefix(rest, `key="`) || end < 0 {
			return nil, fmt.Errorf("line %d is not one of lockrun's metrics", i+1)
		}

		value, err := strconv.ParseFloat(rest[end+len(`"} `):], 64)
		if err != nil || value < 0 || math.IsNaN(value) || math.IsInf(value, 0) {
			return nil, fmt.Errorf("line %d has no valid number", i+1)
		}
		t.set(series{name: name, labels: rest[:end+1]}, value)
	}
	return t, nil
}

func keyLabel(key string) string {
	return `key="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(key) + `"`
}

func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}
