package sim

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// This file builds the mutants of mutants_test.go, and runs the fixed seeds against each.

const (
	repository = "../../.."
	fixedSeeds = 1000 // as in make seeds
)

var (
	testMutants = flag.Bool("mutants", false, "run the fixed seeds against each mutant")
	until       = flag.String("until", "", "run the fixed seeds until one violates this rule, and print the violation")
)

// mutant replaces one expression or removes one statement. It is applied with a build overlay, so
// the product's source contains no mutation code.
type mutant struct {
	name string
	rule Rule   // the rule that the mutant violates
	dir  string // the directory of the package to modify

	// original must occur exactly once in the package. To mutate only a part of that text, enclose
	// the part in « and ».
	original    string
	replacement string // an expression; "" removes the statement
}

// switches is the source of a file that is added to each mutated package. All mutants are compiled
// into one binary, and $MUTANT names the active mutant. Both the original and the replacement
// expression are evaluated, so neither should have side effects.
const switches = `package %s

import "os"

var activeMutant = os.Getenv("MUTANT")

func mutantOr[T any](name string, original, replacement T) T {
	if name == activeMutant {
		return replacement
	}
	return original
}
`

// sources maps the paths of the mutated packages' files to their contents.
type sources map[string]string

// mutatedSources applies all mutants. It fails the test for each mutant whose original text does
// not occur exactly once.
func mutatedSources(t *testing.T) sources {
	all := sources{}
	for _, m := range mutants {
		dir, err := filepath.Abs(filepath.Join(repository, m.dir))
		if err != nil {
			t.Fatal(err)
		}

		all.load(t, dir)
		if n := all.apply(m, dir); n != 1 {
			t.Errorf("the mutant %q is out of date: %s contains its text %d times, want once: %s", m.name, m.dir, n, m.original)
		}
	}
	return all
}

// load reads the package in dir and adds the switches file, unless the package is already loaded.
func (all sources) load(t *testing.T, dir string) {
	added := filepath.Join(dir, "mutants.go")
	if all[added] != "" {
		return
	}
	all[added] = fmt.Sprintf(switches, filepath.Base(dir))

	paths, _ := filepath.Glob(filepath.Join(dir, "*.go")) // the pattern is valid
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(path, "_test.go") {
			all[path] = string(text)
		}
	}
}

// apply inserts m behind its run-time switch, and returns how often m's original text occurs.
func (all sources) apply(m mutant, dir string) (found int) {
	before, code, after := "", m.original, ""
	if left, rest, marked := strings.Cut(m.original, "«"); marked {
		before = left
		code, after, _ = strings.Cut(rest, "»")
	}

	switched := fmt.Sprintf("mutantOr(%q, %s, %s)", m.name, code, m.replacement)
	if m.replacement == "" {
		switched = fmt.Sprintf("if activeMutant != %q { %s }", m.name, code)
	}

	for path, text := range all {
		if filepath.Dir(path) == dir {
			found += strings.Count(text, before+code+after)
			all[path] = strings.Replace(text, before+code+after, before+switched+after, 1)
		}
	}
	return found
}

// build compiles the simulator's tests with these sources, and returns the binary's path.
func (all sources) build(t *testing.T) string {
	dir := t.TempDir()
	write := func(name string, text []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}

	replace := map[string]string{}
	for path, text := range all {
		replace[path] = write(fmt.Sprint(len(replace), ".go"), []byte(text))
	}
	overlay, _ := json.Marshal(map[string]any{"Replace": replace}) // strings always marshal

	program := filepath.Join(dir, "sim")
	out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", write("overlay.json", overlay), "-o", program).CombinedOutput()
	if err != nil {
		t.Fatalf("the mutants do not compile: %v\n%s", err, out)
	}
	return program
}

func TestEachMutantStillApplies(t *testing.T) { mutatedSources(t) }

func TestEachRuleHasAMutant(t *testing.T) {
	broken := map[Rule]bool{}
	for _, m := range mutants {
		broken[m.rule] = true
	}

	text, err := os.ReadFile("rules.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, declared := range strings.Split(string(text), ` Rule = "`)[1:] {
		if rule, _, _ := strings.Cut(declared, `"`); !broken[Rule(rule)] {
			t.Errorf("no mutant in mutants_test.go violates the rule %q", rule)
		}
	}
}

// TestSeedsDetectMutants implements make sim-mutants.
func TestSeedsDetectMutants(t *testing.T) {
	if !*testMutants {
		t.Skip("requires -mutants")
	}

	all := mutatedSources(t)
	if t.Failed() {
		return
	}
	program, chosen := all.build(t), regexp.MustCompile(os.Getenv("MUTANT"))

	for _, m := range mutants {
		if !chosen.MatchString(m.name) {
			continue
		}

		cmd := exec.Command(program, "-test.run", "^TestUntilBroken$", "-until", string(m.rule))
		cmd.Env = append(os.Environ(), "MUTANT="+m.name, "GOMAXPROCS=1")
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("mutant not detected: %s\n%s", m.name, out)
			continue
		}

		found, _, _ := strings.Cut(string(out), "\n")
		fmt.Printf("%s\n\t%s\n", m.name, found)
	}
}

// TestUntilBroken runs promiseScenarios and the fixed seeds until one violates the rule given by
// -until. TestSeedsDetectMutants runs it in a child process with one mutant active.
func TestUntilBroken(t *testing.T) {
	if *until == "" {
		t.Skip("requires -until")
	}

	if violatedInScenario(t, Rule(*until)) {
		return
	}

	others := map[Rule]int{}
	for seed := range uint64(fixedSeeds) {
		for _, plan := range Plans(seed) {
			for _, v := range Play(t, plan).Violations {
				if v.Rule == Rule(*until) {
					fmt.Printf("seed %d: %v\n", seed, v)
					return
				}
				others[v.Rule]++
			}
		}
	}
	t.Errorf("no seed violates the rule %q; other violations: %v", *until, others)
}
