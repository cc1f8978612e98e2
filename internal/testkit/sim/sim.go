// Package sim is a deterministic simulator. It runs the real code of package run and its
// dependencies for several hosts and an operator, on simulated stores and simulated time. A checker
// then compares the results with the guarantees in the manual.
//
// A [Plan] lists the runs, commands and faults. [Generate] derives a plan from a seed, [Play]
// executes it, and [Shrink] reduces a failing plan to a readable test case.
//
// The same plan always produces the same trace, byte for byte, for three reasons:
//
//   - The simulation runs on the fake clock of a testing/synctest bubble.
//   - Every effect of the real code on the world is an event, and the kernel runs one event at a
//     time.
//   - The real code's random numbers are a function of the time, so unlike a sequence they do not
//     depend on the order of goroutines.
//
// The real code must therefore get its random numbers from package jitter, must not hold a mutex
// during a request, and must not let map iteration order affect what it sends.
//
// Processes and signals are not real. job.go models the supervisor and the guard, whose real code
// the torture test covers.
package sim

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	mathrand "math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/jitter"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// Result is the output of a simulation.
type Result struct {
	Trace      string
	Violations []Violation
	Outcomes   []string                     // of the plan's runs, in start order; "killed" if a run reported none
	Ticks      map[string][]string          // by key, the ticks whose jobs started, in run order
	Histories  map[string][]backends.Record // by key, including gaps
	Reached    map[string]int               // how often each rare case and each exemption occurred

	runs []runSummary
}

// Violation describes how a rule was violated.
type Violation struct {
	Rule Rule
	What string
}

func (v Violation) String() string { return fmt.Sprintf("%s: %s", v.Rule, v.What) }

// Play executes and checks a plan. It permanently replaces the test process's boot clock and
// sources of randomness.
func Play(t *testing.T, plan Plan) (result Result) {
	simulateHost()

	synctest.Test(t, func(*testing.T) {
		w := newWorld(plan)
		w.play()

		for _, v := range w.violations {
			w.log("checker", "%v", v)
		}
		result = Result{Trace: w.trace.String(), Violations: w.violations, Reached: w.reached, Histories: w.histories, Ticks: map[string][]string{}}

		for _, r := range w.runs {
			if r.started() && r.Schedule != "" {
				result.Ticks[r.Key] = append(result.Ticks[r.Key], r.RunID)
			}
			if r.life.from < w.calmAt {
				result.Outcomes = append(result.Outcomes, cmp.Or(string(r.outcome), "killed"))
				result.runs = append(result.runs, r.summary())
			}
		}
	})

	if plan.Applies && !plan.IgnoresApplies {
		plan.IgnoresApplies = true
		result.Violations = append(result.Violations, compareRuns(result.runs, Play(t, plan).runs)...)
	}
	return result
}

// Breaks reports whether rule was violated.
func (r Result) Breaks(rule Rule) bool {
	for _, v := range r.Violations {
		if v.Rule == rule {
			return true
		}
	}
	return false
}

var simulateHost = sync.OnceFunc(func() {
	boottime.Simulate(now)
	jitter.Simulate(noise)
	rand.Reader = noiseReader{}
})

// noise returns a pseudorandom number that depends only on the current time.
func noise() uint64 { return mathrand.NewPCG(uint64(time.Now().UnixNano()), 0x10c4).Uint64() }

type noiseReader struct{}

func (noiseReader) Read(b []byte) (int, error) {
	bytes := binary.BigEndian.AppendUint64(nil, noise())
	for i := range b {
		b[i] = bytes[i%len(bytes)]
	}

	return len(b), nil
}
