package main

import (
	"fmt"
	"go/build"
	"path/filepath"
	"slices"
	"strings"
)

// area is a set of source files to mutate, with the test suites that should kill their mutants.
type area struct {
	name   string
	files  string // a glob pattern, relative to the repository root
	suites []suite
}

// suite selects tests from the packages that match pkg.
type suite struct {
	pkg string

	// flags selects tests that run together in one process. If flags is empty, each test runs
	// separately, with -short.
	flags string
}

var (
	leaseTests = []suite{{pkg: "./lease/..."}, {pkg: "./backends/memory"}, {pkg: "./internal/client/holder"}}

	clientTests = []suite{{pkg: "./internal/client/..."}, {pkg: "./lock"}, {pkg: "."}}

	simulator = []suite{
		{pkg: "./internal/testkit/sim"},
		{pkg: "./internal/testkit/sim", flags: "-test.run ^TestFixedSeeds$ -fixed 200"},
	}
)

// scripts returns a suite of the named end-to-end tests. They run together, because their test
// binary builds lockrun every time it starts.
func scripts(names ...string) []suite {
	return []suite{{pkg: "./testscripts", flags: "-test.run ^TestScripts$/^(" + strings.Join(names, "|") + ")$"}}
}

// guardArea names the area whose code kills processes, so that its tests must be isolated.
const guardArea = "guard"

var areas = []area{
	{"state", "lease/internal/state/*.go", leaseTests},
	{"cleanup", "lease/internal/cleanup/*.go", leaseTests},
	{"storage", "lease/internal/storage/*.go", slices.Concat(leaseTests, simulator)},
	{"waiting", "internal/client/waiting/*.go", slices.Concat(clientTests, simulator)},
	{"holder", "internal/client/holder/*.go", slices.Concat(clientTests, simulator)},

	{"storeset", "internal/client/storeset/*.go", slices.Concat(clientTests, simulator,
		scripts("fallback", "fallback_shared", "fallback_subcommands", "forget", "maintenance", "multi", "operator_stores", "record", "store_roles"))},

	{"catchup", "internal/client/catchup/*.go", slices.Concat(clientTests, simulator, scripts("catch_up", "example_catch_up"))},

	{guardArea, "internal/proc/guard/*.go", slices.Concat([]suite{{pkg: "./internal/proc/guard"}, {pkg: "./internal/proc/supervise"}},
		scripts("kill9", "frozen_lockrun", "descendants_guarded"))},

	{"run", "internal/client/run/*.go", slices.Concat(clientTests, simulator,
		scripts("exit_start", "expired", "frozen_lockrun", "lost_at_release", "result_file", "retries_gone", "run_id", "standby", "stop",
			"unavailable", "unlock"))},
}

// areasNamed returns the areas with the given names, or all areas if names is empty.
func areasNamed(names []string) (chosen []area, _ error) {
	var known []string
	for _, a := range areas {
		known = append(known, a.name)
		if len(names) == 0 || slices.Contains(names, a.name) {
			chosen = append(chosen, a)
		}
	}

	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("unknown area %q; choose from %s", name, strings.Join(known, ", "))
		}
	}
	return chosen, nil
}

// sources returns the area's non-test files that are compiled on this system.
func (a area) sources() ([]string, error) {
	paths, _ := filepath.Glob(a.files) // the patterns are valid
	paths = slices.DeleteFunc(paths, func(path string) bool {
		compiled, _ := build.Default.MatchFile(filepath.Split("./" + path)) // an unreadable file is skipped
		return !compiled || strings.HasSuffix(path, "_test.go")
	})

	if len(paths) == 0 {
		return nil, fmt.Errorf("no file matches %s; run this command from the repository root", a.files)
	}
	return paths, nil
}
