package metrics

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
)

// Measures holds the measurements of a run that are not part of its record.
type Measures struct {
	Acquire       time.Duration // duration of the last lease request, excluding waiting; 0 if none
	RenewFailures int
	ReleaseFailed bool // the release got no response, or the lease was already lost
	FellBack      bool
	TookOver      bool
}

// Totals holds the samples of a metrics file, which each run updates. Unknown samples, such as
// those written by a newer release, are preserved.
type Totals struct {
	order  []sampleID
	values map[sampleID]float64
}

// sampleID identifies a sample by its name and the raw text between its braces.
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

// Count adds a run to the totals. It also writes zero counts, because Prometheus sees no increase
// in a counter that first appears with the value 1.
func (t *Totals) Count(rec backends.Record, m Measures) {
	key := keyLabel(rec.Key)

	outcome := rec.Outcome
	if outcome == backends.Unlocked {
		outcome = backends.Lost // hooks also treat an unlocked run as lost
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
		t.set(sampleID{name: lastExitCode.Name, labels: key}, float64(*health.ExitCode(&rec)))
	}
}

// observe adds d to the histogram f if counts is true. Either way, it creates any missing samples
// with the value 0.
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

// ParseTotals parses a metrics file. It rejects any sample that is not lockrun's, so that another
// program's file is never overwritten.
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
