// Package metrics derives lockrun's metrics from run records and lease states, and writes them in Prometheus' text format.
package metrics

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// families defines all metrics, in the order in which they are written.
var families = []struct{ name, kind, help string }{
	{"lockrun_runs_total", "counter", "Runs by outcome, including refused ones."},
	{"lockrun_wait_duration_seconds", "histogram", "Time that runs waited for a held lease."},
	{"lockrun_hold_duration_seconds", "histogram", "Time that leases were held, from the grant to the end of the run."},
	{"lockrun_takeovers_total", "counter", "Leases taken after the previous holder crashed."},
	{"lockrun_last_success_timestamp_seconds", "gauge", "When the last successful run ended, by the store's clock."},
	{"lockrun_last_exit_code", "gauge", "Exit code of the last command that ended."},
	{"lockrun_held", "gauge", "Slots of the key that are held now."},
	{"lockrun_expires_timestamp_seconds", "gauge", "When the first held lease expires unless it is renewed, by the store's clock."},
	{"lockrun_waiters", "gauge", "Runs that are waiting for the lease."},
}

// Names returns the names of all metrics.
func Names() (names []string) {
	for _, f := range families {
		names = append(names, f.name)
	}
	return names
}

// Upper bounds of the histogram buckets, in seconds.
var (
	waitBounds = []float64{0, .1, 1, 5, 15, 60, 300, 900, 3600, 14400}
	holdBounds = []float64{.1, 1, 5, 15, 60, 300, 900, 1800, 3600, 7200, 14400, 43200, 86400}
)

// Set holds the metrics of all keys. The zero value is ready, and safe for concurrent use.
type Set struct {
	mu   sync.Mutex
	keys map[string]*series
}

// series holds the metrics of one key.
type series struct {
	runs       map[backends.Outcome]int
	wait, hold histogram
	values     map[string]float64 // the other metrics, by name; absent if unknown
	exitedAt   time.Time          // when the run with the last exit code ended
	crashed    []int64            // tokens of expired leases that nobody has taken over yet
}

func (s *Set) of(key string) *series {
	if s.keys == nil {
		s.keys = map[string]*series{}
	}
	if s.keys[key] == nil {
		s.keys[key] = &series{runs: map[backends.Outcome]int{}, wait: newHistogram(waitBounds), hold: newHistogram(holdBounds),
			values: map[string]float64{"lockrun_takeovers_total": 0}}
	}
	return s.keys[key]
}

// Add counts a run. If r corrects a record that was already counted (crashed, then lost), only its new outcome is added.
func (s *Set) Add(r *backends.Record, correction bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.of(r.Key)
	k.runs[r.Outcome]++
	if correction {
		return
	}
	k.wait.observe(r.Waited)
	if r.Token != 0 {
		k.hold.observe(r.EndedAt.Sub(r.StartedAt))
	}
	if r.ExitCode != nil && !r.EndedAt.Before(k.exitedAt) {
		k.values["lockrun_last_exit_code"], k.exitedAt = float64(*r.ExitCode), r.EndedAt
	}
	switch r.Outcome {
	case backends.Succeeded:
		const name = "lockrun_last_success_timestamp_seconds"
		k.values[name] = max(k.values[name], seconds(r.EndedAt))
	case backends.Crashed:
		k.crashed = append(k.crashed, r.Token)
	}
}

// SetStates updates the lease metrics. The slots of a key must be adjacent, as Backend.Status returns them.
func (s *Set) SetStates(states []backends.State) {
	const expires = "lockrun_expires_timestamp_seconds"
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, state := range states {
		k := s.of(state.Key)
		if i == 0 || states[i-1].Key != state.Key {
			k.values["lockrun_held"] = 0
			delete(k.values, expires)
			delete(k.values, "lockrun_waiters")
		}
		if state.Waiters != nil {
			k.values["lockrun_waiters"] = float64(*state.Waiters)
		}
		if state.State == backends.Held {
			k.values["lockrun_held"]++
			if first, known := k.values[expires]; state.ExpiresAt != nil && (!known || seconds(*state.ExpiresAt) < first) {
				k.values[expires] = seconds(*state.ExpiresAt)
			}
		}
		// A higher token means that the key was taken after the crash.
		before := len(k.crashed)
		k.crashed = slices.DeleteFunc(k.crashed, func(token int64) bool { return token < state.Token })
		k.values["lockrun_takeovers_total"] += float64(before - len(k.crashed))
	}
}

// Print writes the set, sorted by key. It ignores write errors and blocks updates, so w should be a buffer.
func (s *Set) Print(w io.Writer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Sorted(maps.Keys(s.keys))
	escape := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)
	for _, f := range families {
		header := fmt.Sprintf("# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, f.kind) // only if a sample follows
		for _, key := range keys {
			s.keys[key].samples(f.name, func(suffix, label string, v float64) {
				fmt.Fprintf(w, "%s%s%s{key=\"%s\"%s} %s\n", header, f.name, suffix, escape.Replace(key), label, number(v))
				header = ""
			})
		}
	}
}

func (k *series) samples(name string, emit func(suffix, label string, v float64)) {
	switch name {
	case "lockrun_runs_total":
		for _, o := range backends.Outcomes { // even at 0: a counter that first appears at 1 shows no increase, so no alert would fire
			emit("", `,outcome="`+string(o)+`"`, float64(k.runs[o]))
		}
	case "lockrun_wait_duration_seconds":
		k.wait.samples(emit)
	case "lockrun_hold_duration_seconds":
		k.hold.samples(emit)
	default:
		if v, known := k.values[name]; known {
			emit("", "", v)
		}
	}
}

type histogram struct {
	bounds, buckets []float64 // buckets are cumulative
	sum, count      float64
}

func newHistogram(bounds []float64) histogram {
	return histogram{bounds: bounds, buckets: make([]float64, len(bounds))}
}

func (h *histogram) observe(d time.Duration) {
	v := max(d, 0).Seconds() // the clock may have been set back
	h.sum += v
	h.count++
	for i, bound := range h.bounds {
		if v <= bound {
			h.buckets[i]++
		}
	}
}

func (h *histogram) samples(emit func(suffix, label string, v float64)) {
	for i, bound := range h.bounds {
		emit("_bucket", `,le="`+number(bound)+`"`, h.buckets[i])
	}
	emit("_bucket", `,le="+Inf"`, h.count)
	emit("_sum", "", h.sum)
	emit("_count", "", h.count)
}

func number(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }

func seconds(t time.Time) float64 { return float64(t.UnixMicro()) / 1e6 }
