package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testserver"
)

func (b *bench) header(columns ...string) {
	fmt.Fprintf(b.out, "%s\n---%s\n", cells(columns...), strings.Repeat("|---", len(columns)-1))
}

// row prints a name and the cells that measure returns.
func (b *bench) row(name string, measure func(tb) string) {
	fmt.Fprintln(b.out, cells(name, b.try(name, measure)))
}

// try returns what measure returns, or a note in its place. One missing or broken tool must not cost the other results.
func (b *bench) try(name string, measure func(tb) string) (text string) {
	err := testserver.Run(func(t tb) { text = measure(t) })
	if err == nil {
		return text
	}
	fmt.Fprintf(os.Stderr, "bench: %s: %v\n", name, err)
	if errors.Is(err, testserver.ErrSkipped) {
		return "not installed"
	}
	b.failed.Store(true)
	return "**failed**"
}

func must(t tb, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}

func cells(all ...string) string { return strings.Join(all, " | ") }

func median(all []time.Duration) time.Duration { return slices.Sorted(slices.Values(all))[len(all)/2] }

// inTurns takes n samples of each measurement and returns their medians. Rotating the order spreads noise evenly.
func inTurns(n int, samplers ...func() time.Duration) (medians []time.Duration) {
	samples := make([][]time.Duration, len(samplers))
	for i := range n {
		for j := range samplers {
			k := (i + j) % len(samplers)
			samples[k] = append(samples[k], samplers[k]())
		}
	}
	for _, s := range samples {
		medians = append(medians, median(s))
	}
	return medians
}

func show(d time.Duration) string {
	switch {
	case d >= time.Second:
		return fmt.Sprintf("%.1fs", d.Seconds())
	case d >= 10*time.Millisecond:
		return fmt.Sprintf("%.0fms", d.Seconds()*1000)
	}
	return fmt.Sprintf("%.2fms", d.Seconds()*1000)
}

// versus returns three cells: both times and their ratio.
func versus(a, b time.Duration) string {
	return cells(show(a), show(b), fmt.Sprintf("%.2f", float64(a)/float64(b)))
}
