package metrics

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Measures are what a run knows of itself beyond its record.
type Measures struct {
	Acquire       time.Duration // the last attempt to take the lease, without waiting; 0 if there was none
	RenewFailures int
	ReleaseFailed bool // the release was not answered, or found the lease gone
	FellBack      bool
	TookOver      bool
}

// Totals are the samples of a metrics file, to which each run adds itself. Those of a newer lockrun are kept as they are.
type Totals struct {
	order  []sampleID
	values map[sampleID]float64
}

// sampleID is a sample's name, and its labels as they are written between the braces.
type sampleID struct{ name, labels string }

func (t *Totals) set(id sampleID, value float64) {
	if _, known := t.values[id]; !known {
		t.order = append(t.order, id)
	}
	t.values[id] = value
}

func (t *Totals) add(name, labels string, amount float64) {
	id := sampleID{name: name, labels: labels}
	t.set(id, t.values[id]+amount)
}

// Count adds a run. It writes the zeros too: a counter that first appears at 1 shows no increase.
func (t *Totals) Count(rec backends.Record, m Measures) {
	key := keyLabel(rec.Key)

	outcome := rec.Outcome
	if outcome == backends.Unlocked {
		outcome = backends.Lost // as for hooks
	}
	for _, o := range backends.Outcomes {
		t.add(runs.Name, key+outcomeLabel(o), oneIf(o == outcome))
	}

	t.observe(acquireTime, key, m.Acquire, m.Acquire > 0)
	t.observe(waitTime, key, rec.Waited, true)
	t.observe(holdTime, key, rec.EndedAt.Sub(rec.StartedAt), rec.Token != 0 || m.FellBack)

	t.add(renewFailures.Name, key, float64(m.RenewFailures))
	t.add(releaseFailures.Name, key, oneIf(m.ReleaseFailed))
	t.add(takeovers.Name, key, oneIf(m.TookOver))
	t.add(fallbacks.Name, key, oneIf(m.FellBack))

	if outcome == backends.Succeeded {
		id := sampleID{name: lastSuccess.Name, labels: key}
		t.set(id, max(t.values[id], seconds(rec.EndedAt)))
	}
	if rec.ExitCode != nil {
		t.set(sampleID{name: lastExitCode.Name, labels: key}, float64(*rec.ExitCode))
	}
}

// observe adds d to a histogram if it counts, and zeros otherwise.
func (t *Totals) observe(f *Family, key string, d time.Duration, counts bool) {
	var h histogram
	if counts {
		h.observe(f, d)
	}

	h.samples(f, func(suffix, label string, v float64) { t.add(f.Name+suffix, key+label, v) })
}

// Text returns all samples in Prometheus' text format.
func (t *Totals) Text() []byte { return t.text("") }

// TextOf is like Text, for one key.
func (t *Totals) TextOf(key string) []byte { return t.text(keyLabel(key)) }

func (t *Totals) text(firstLabel string) []byte {
	groups := map[*Family][]sampleID{}
	for _, id := range t.order {
		if strings.HasPrefix(id.labels, firstLabel) {
			f := familyOf(id.name)
			groups[f] = append(groups[f], id)
		}
	}

	var w writer
	write := func(f *Family) {
		for _, id := range groups[f] {
			w.sample(f, id.name, id.labels, t.values[id])
		}
	}

	for _, f := range Families {
		write(f)
	}
	write(nil)
	return w.Bytes()
}

// ParseTotals refuses all but lockrun's samples, so that nobody's file is overwritten.
func ParseTotals(text string) (*Totals, error) {
	t := &Totals{values: map[sampleID]float64{}}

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
			return nil, fmt.Errorf("line %d has an invalid metric value", i+1)
		}
		t.set(sampleID{name: name, labels: rest[:end+1]}, value)
	}
	return t, nil
}
