package main

import (
	"fmt"
	"go/build"
	"path/filepath"
	"slices"
	"strings"
)

// area is code that decides something, and the tests that should need each part of it.
type area struct {
	name   string
	files  string // a pattern, from the root of the repository
	suites []suite
}

// suite is some tests of one package.
type suite struct {
	pkg string

	// flags, if there are any, choose tests that are run together. Otherwise each test that runs with -short is on its own.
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

// scripts returns the end-to-end tests with these names. Each run of them builds lockrun first, so they are run together.
func scripts(names ...string) []suite {
	return []suite{{pkg: "./testscripts", flags: "-test.run ^TestScripts$/^(" + strings.Join(names, "|") + ")$"}}
}

// guardArea has code that kills processes.
const guardArea = "guard"

var areas = []area{
	{"state", "lease/internal/state/*.go", leaseTests},
	{"cleanup", "lease/internal/cleanup/*.go", leaseTests},
	{"storage", "lease/internal/storage/*.go", slices.Concat(leaseTests, simulator)},
	{"waiting", "internal/client/waiting/*.go", slices.Concat(clientTests, simulator)},
	{"holder", "internal/client/holder/*.go", slices.Concat(clientTests, simulator)},

	{"storeset", "internal/client/storeset/*.go", slices.Concat(clientTests, simulator,
		scripts("fallback", "fallback_shared", "fallback_verbs", "forget", "maintenance", "multi", "operator_stores", "record", "store_roles"))},

	{"catchup", "internal/client/catchup/*.go", slices.Concat(clientTests, simulator, scripts("catch_up", "example_catch_up"))},

	{guardArea, "internal/proc/guard/*.go", slices.Concat([]suite{{pkg: "./internal/proc/guard"}, {pkg: "./internal/proc/supervise"}},
		scripts("kill9", "frozen_lockrun", "descendants_guarded"))},

	{"run", "internal/client/run/*.go", slices.Concat(clientTests, simulator,
		scripts("exit_start", "expired", "frozen_lockrun", "lost_at_release", "result_file", "retries_gone", "run_id", "standby", "stop",
			"unavailable", "unlock"))},
}

// areasNamed returns all areas if there are no names.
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

// sources returns the area's files that are compiled on this system, without its tests.
func (a area) sources() ([]string, error) {
	paths, _ := filepath.Glob(a.files) // the patterns are valid
	paths = slices.DeleteFunc(paths, func(path string) bool {
		compiled, _ := build.Default.MatchFile(filepath.Split("./" + path)) // one that cannot be read is not compiled
		return !compiled || strings.HasSuffix(path, "_test.go")
	})

	if len(paths) == 0 {
		return nil, fmt.Errorf("no file matches %s; run this in the root of the repository", a.files)
	}
	return paths, nil
}
