package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

func (b *bench) header(columns ...string) {
	fmt.Fprintf(b.out, "%s\n---%s\n", cells(columns...), strings.Repeat("|---", len(columns)-1))
}

// row prints a name and the cells that measure returns.
func (b *bench) row(name string, measure func(tb) string) {
	if b.match.MatchString(name) {
		b.print(name, b.try(name, measure))
	}
}

func (b *bench) print(row ...string) { fmt.Fprintln(b.out, cells(row...)) }

// failed replaces the figures of a row whose measurement failed.
const failed = "**failed**"

// try returns the result of measure, or a placeholder if it fails or is skipped, so that one
// missing or broken tool does not abort the other measurements.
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
	return failed
}

func must(t tb, err error) {
	if err != nil {
		t.Fatalf("%v", err)
	}
}

func cells(all ...string) string { return strings.Join(all, " | ") }

func median[T cmp.Ordered](all []T) T { return slices.Sorted(slices.Values(all))[len(all)/2] }

// sampler performs an operation once, and returns how long it took.
type sampler = func() time.Duration

// interleave takes n samples from each sampler and returns the medians. It rotates the order to
// spread noise evenly.
func interleave(n int, samplers ...sampler) (medians []time.Duration) {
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
	case d >= 100*time.Millisecond:
		return fmt.Sprintf("%.0fms", d.Seconds()*1000)
	case d >= time.Millisecond:
		return fmt.Sprintf("%.1fms", d.Seconds()*1000)
	}
	return fmt.Sprintf("%.2fms", d.Seconds()*1000)
}

func ratio[T time.Duration | float64](a, b T) string {
	return fmt.Sprintf("%.2f", float64(a)/float64(b))
}
