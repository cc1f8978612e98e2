// Command torture runs lockrun against real stores while injecting faults, and checks from the
// jobs' own observations that no guarantee was violated.
//
//	go run ./internal/testkit/torture                               # every store, 5,000 grants each
//	go run ./internal/testkit/torture -on sqlite,redis -grants 500  # a short test
//	go run ./internal/testkit/torture -on mariadb -seed 7           # repeat an earlier schedule
//	go run ./internal/testkit/torture -mixed                        # include the previous release
//	go run ./internal/testkit/torture -mutants                      # check that bugs are detected
//
// Each store takes several minutes. Real lockrun processes compete for keys. Their jobs take a
// kernel file lock to detect overlaps, increment a counter non-atomically to detect lost updates,
// and print their fencing tokens. Meanwhile, the harness kills and freezes processes, cuts
// connections, drops and delays replies, and deletes data. The simulated hosts' clocks are hours
// apart, and a simulated operator runs stop, forget and prune. The rules are in check.go and
// history.go.
//
// The exit code is 0 if no violation was found, 1 if one was, and 2 if the harness itself failed.
package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/sandbox"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// options holds the command-line options.
type options struct {
	config
	builder
	on      string
	mixed   bool
	mutants bool
	mutant  string
}

func main() {
	o := &options{config: config{faultPercent: 20, longJobs: 2, failovers: 2, timeout: 2 * time.Second, slack: 2 * time.Second, operatorDelay: time.Second,
		ttls: []time.Duration{300 * time.Millisecond, 500 * time.Millisecond, time.Second, 2 * time.Second}}}
	flag.StringVar(&o.on, "on", "", "comma-separated stores to test (default all)")
	flag.Uint64Var(&o.seed, "seed", rand.Uint64N(1_000_000)+1, "random seed for the runs and faults")
	flag.StringVar(&o.key, "key", "", "use only this key from plan.go, such as overlapping-sets (default a mix)")
	flag.IntVar(&o.grants, "grants", 5000, "number of jobs to start on each store")
	flag.DurationVar(&o.atMost, "for", time.Hour, "time limit for each store")
	flag.IntVar(&o.workers, "workers", 8, "number of concurrent runs")
	flag.StringVar(&o.faultFilter, "fault", "", "inject only the store faults whose name contains this text; \"none\" disables them")
	flag.StringVar(&o.source, "source", ".", "directory of lockrun's source code")
	flag.BoolVar(&o.mixed, "mixed", false, "run the previous release on a third of the hosts")
	flag.BoolVar(&o.mutants, "mutants", false, "build lockrun with deliberate bugs, and check that each is detected")
	flag.StringVar(&o.mutant, "mutant", "", "test only the mutants whose name contains this text")
	flag.Parse()
	code, err := o.run()
	if err != nil {
		fmt.Fprintln(os.Stderr, "torture:", err)
		code = 2
	}
	os.Exit(code)
}

func (o *options) run() (code int, err error) {
	if o.dir, err = os.MkdirTemp("", "lockrun-torture-bin-"); err != nil {
		return 2, err
	}
	defer os.RemoveAll(o.dir)
	if o.job, err = o.buildJob(); err != nil {
		return 2, err
	}
	fmt.Printf("seed %d\n", o.seed)
	if o.mutants {
		return o.testMutants()
	}
	if o.lockrun, err = o.buildLockrun(sandbox.WrongClock); err != nil {
		return 2, err
	}
	if o.mixed {
		if o.older, err = previousRelease(); err != nil {
			return 2, err
		}
	}

	for _, s := range stores {
		if o.on != "" && !slices.Contains(strings.Split(o.on, ","), s.name) {
			continue
		}
		r, err := runStandalone(func(t testserver.TB) *report { return runTrial(t, o.config, s) })
		if err != nil {
			fmt.Printf("\n%s: the harness itself FAILED: %v\n", s.name, err)
			code = 2
			continue
		}
		fmt.Printf("\n%s: %v", s.name, r)
		if len(r.violations) > 0 {
			code = max(code, 1)
		}
	}
	return code, nil
}

// runStandalone runs one trial outside of go test.
func runStandalone(f func(testserver.TB) *report) (r *report, err error) {
	err = testserver.Run(func(t testserver.TB) { r = f(t) })
	return r, err
}
