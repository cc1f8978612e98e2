// Command mutate is a mutation tester. It finds conditions and statements that no test depends on.
//
//	go run ./internal/testkit/mutate [-sample N [-seed S]] [-only FILE] [AREA...]
//
// A mutant forces one condition to true or false, or removes one call or assignment. All mutants
// are compiled into the same binaries, and a file selects the active mutant. The tests that reach a
// mutant run until one of them fails, which "kills" the mutant. One line is printed per mutant.
//
// areas.go lists the code that is mutated, and its tests.
package main

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"
)

var (
	sample = flag.Int("sample", 0, "number of mutants to sample from each area (default all)")
	seed   = flag.Int("seed", 1, "random seed for -sample")
	only   = flag.String("only", "", "file with the output of an earlier run; skip the mutants that it lists as killed")
	budget = flag.Duration("budget", time.Minute, "CPU time per mutant; tests that would exceed it are skipped")
)

func main() {
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(names []string) error {
	chosen, err := areasNamed(names)
	if err != nil {
		return err
	}

	wanted, err := selection()
	if err != nil {
		return err
	}

	w, err := newWorkspace()
	if err != nil {
		return err
	}
	defer os.RemoveAll(w.dir)

	if slices.ContainsFunc(chosen, func(a area) bool { return a.name == guardArea }) {
		if err := w.isolate(); err != nil {
			return err
		}
	}

	mutants, err := w.writeOverlay(chosen)
	if err != nil {
		return err
	}

	for _, a := range chosen {
		tests, err := w.testsOf(a)
		if err != nil {
			return err
		}

		tried := slices.DeleteFunc(sampleOf(mutants[a.name], *sample, *seed), func(m mutant) bool { return !wanted(m) })
		log.Printf("%s: trying %d of %d mutants with %d tests", a.name, len(tried), len(mutants[a.name]), len(tests))

		for _, m := range tried {
			if err := w.choose(m.number); err != nil {
				return err
			}
			fmt.Printf("%s\t%s\t%s\n", m.place, m.name, try(m, tests))
		}
	}
	return nil
}

// sampleOf returns n mutants in their original order, or all mutants if n is 0. It selects them by
// a hash of seed and name, so that unrelated edits barely change the sample.
func sampleOf(all []mutant, n, seed int) []mutant {
	some := slices.Clone(all)
	if n <= 0 || n >= len(all) {
		return some
	}

	lot := func(m mutant) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, seed, m.name))) }
	slices.SortStableFunc(some, func(a, b mutant) int { return cmp.Compare(lot(a), lot(b)) })

	return slices.SortedFunc(slices.Values(some[:n]), func(a, b mutant) int { return cmp.Compare(a.number, b.number) })
}

// selection returns a filter that implements -only.
func selection() (func(mutant) bool, error) {
	if *only == "" {
		return func(mutant) bool { return true }, nil
	}

	earlier, err := os.ReadFile(*only)
	had := func(m mutant, verdict string) bool {
		return strings.Contains(string(earlier), "\t"+m.name+"\t"+verdict)
	}
	return func(m mutant) bool { return had(m, "SURVIVED") || !had(m, "killed") }, err
}

// try runs the tests that reach m, which must be the active mutant, and returns the verdict. It
// starts with tests that are fast or have killed other mutants in the same function.
func try(m mutant, tests []*test) string {
	function, _, _ := strings.Cut(m.name, ":")
	rank := func(t *test) time.Duration { return t.cpuTime / time.Duration(1+4*t.kills[function]) }
	slices.SortFunc(tests, func(a, b *test) int { return cmp.Compare(rank(a), rank(b)) })

	var spent time.Duration
	ran, left := 0, 0
	for _, t := range tests {
		switch {
		case !t.reaches[m.number]:
		case spent+t.cpuTime > *budget:
			left++
		case t.fails():
			t.kills[function]++
			return "killed by " + t.name
		default:
			spent += t.cpuTime
			ran++
		}
	}
	return fmt.Sprintf("SURVIVED %d tests, %d skipped", ran, left)
}
