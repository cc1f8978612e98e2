// Package sim is a deterministic simulator. It runs the real code of package run, and all below it, for several
// hosts and an operator, over simulated stores and on simulated time. Then it judges what happened by the manual.
//
// A [Plan] says who does what, and which faults occur. [Draw] makes one from a seed, [Play] carries it out, and [Shrink]
// cuts a failing one down to a test that a person can read.
//
// The same plan gives the same trace, byte for byte. Three things see to that:
//
//   - Time is that of a testing/synctest bubble.
//   - Whatever the real code does to the world becomes an event of the kernel, which runs them one at a time.
//   - The real code's random numbers are a function of the time. Unlike a sequence, that does not depend on which
//     goroutine asks first.
//
// So the real code must take its random numbers from package jitter, must not hold a mutex during a request, and must
// not let the order of a map decide what it sends.
//
// Processes and signals are not real. job.go stands in for the supervisor and the guard, which the torture tests.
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

// Result is what a simulation has shown.
type Result struct {
	Trace      string
	Violations []Violation
	Outcomes   []string                     // of the plan's runs, in the order of their starts; "killed" if there is none
	Ticks      map[string][]string          // by key, the ticks of the jobs that were started, in the order of their runs
	Histories  map[string][]backends.Record // by key, with the gaps
	Reached    map[string]int               // how often each rare case occurred, and each limit excused something
}

// Violation is a broken promise.
type Violation struct {
	Rule Rule
	What string
}

func (v Violation) String() string { return fmt.Sprintf("%s: %s", v.Rule, v.What) }

// Play carries out a plan. It replaces the process's boot clock and its sources of randomness for good.
func Play(t *testing.T, plan Plan) (result Result) {
	simulateHost()

	synctest.Test(t, func(*testing.T) {
		w := newWorld(plan)
		w.play()

		for _, v := range w.violations {
			w.log("judge", "%v", v)
		}
		result = Result{Trace: w.trace.String(), Violations: w.violations, Reached: w.reached, Histories: w.histories, Ticks: map[string][]string{}}

		for _, r := range w.runs {
			if r.started() && r.Schedule != "" {
				result.Ticks[r.Key] = append(result.Ticks[r.Key], r.RunID)
			}
			if r.life.from < w.calmAt {
				result.Outcomes = append(result.Outcomes, cmp.Or(string(r.outcome), "killed"))
			}
		}
	})

	return result
}

// Breaks reports whether the rule was broken.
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

// noise is a random number that stays the same within a nanosecond.
func noise() uint64 { return mathrand.NewPCG(uint64(time.Now().UnixNano()), 0x10c4).Uint64() }

type noiseReader struct{}

func (noiseReader) Read(b []byte) (int, error) {
	bytes := binary.BigEndian.AppendUint64(nil, noise())
	for i := range b {
		b[i] = bytes[i%len(bytes)]
	}

	return len(b), nil
}
