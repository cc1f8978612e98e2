package main

import (
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// test is one invocation of a test binary, usually for a single test function.
type test struct {
	name         string
	command      []string
	enclosure    []string // see workspace.isolation
	dir, overlay string

	cost    time.Duration  // measured without a mutant
	took    time.Duration  // measured without a mutant
	reaches map[int]bool   // numbers of the mutants that would change the test's execution
	kills   map[string]int // number of mutants killed, by function name
}

// testsOf returns the tests of an area. A suite that several areas share is compiled and measured
// only once.
func (b *bench) testsOf(a area) (all []*test, err error) {
	for _, s := range a.suites {
		if b.suites[s] == nil {
			b.suites[s], err = b.prepare(s)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, b.suites[s]...)
	}
	return all, nil
}

// prepare compiles and measures the tests of a suite.
func (b *bench) prepare(s suite) (tests []*test, err error) {
	dirs, err := output("go", "list", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", s.pkg)
	if err != nil {
		return nil, err
	}

	for _, dir := range dirs {
		runs, err := b.runsOf(dir, s.flags)
		if err != nil {
			return nil, err
		}

		for _, t := range runs {
			t.enclosure, t.dir, t.overlay = b.enclosure, dir, b.overlay
			t.reaches, t.kills = map[int]bool{}, map[string]int{}
			if err := b.measure(t); err != nil {
				return nil, err
			}
		}
		tests = append(tests, runs...)
	}
	return tests, nil
}

// runsOf compiles the test binary of the package in dir. It returns a single invocation with flags,
// or one invocation per test function if flags is empty.
func (b *bench) runsOf(dir, flags string) (runs []*test, _ error) {
	program := b.binaries[dir]
	if program == "" {
		program = filepath.Join(b.dir, fmt.Sprint(len(b.binaries), ".test"))
		if _, err := output("go", "test", "-c", "-vet=off", "-overlay", b.overlay, "-o", program, dir); err != nil {
			return nil, err
		}
		b.binaries[dir] = program
	}

	if flags != "" {
		return []*test{{name: flags, command: append([]string{program}, strings.Fields(flags)...)}}, nil
	}

	if err := b.choose(0); err != nil {
		return nil, err
	}
	names, err := output(program, "-test.list", "^Test")
	for _, name := range names {
		runs = append(runs, &test{name: name, command: []string{program, "-test.run", "^" + name + "$", "-test.short"}})
	}
	return runs, err
}

// output returns the lines that a command prints.
func output(name string, args ...string) ([]string, error) {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr

	out, err := cmd.Output()
	return strings.FieldsFunc(string(out), func(c rune) bool { return c == '\n' }), err
}

// measure runs t without a mutant, and records its duration and the mutants that it reaches.
func (b *bench) measure(t *test) error {
	if err := b.choose(0); err != nil {
		return err
	}
	if err := os.WriteFile(b.reached, nil, 0o600); err != nil {
		return err
	}

	began, cmd := time.Now(), t.limitedTo(5*time.Minute, 10*time.Minute)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s fails without a mutant: %w\n%s", t.name, err, out)
	}
	t.cost, t.took = cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), time.Since(began)

	numbers, err := os.ReadFile(b.reached)
	for number := range slices.Chunk(numbers, 2) {
		t.reaches[int(binary.BigEndian.Uint16(number))] = true
	}
	return err
}

// fails reports whether the test fails with the active mutant.
func (t *test) fails() bool {
	return t.limitedTo(3*t.cost, 20*time.Second+5*t.took).Run() != nil
}

// limitedTo returns the test's command with two time limits. cpuTime stops infinite loops. wallTime
// should be much longer, so that a busy machine does not make a mutant appear to be killed.
func (t *test) limitedTo(processor, clock time.Duration) *exec.Cmd {
	// Do not exec the test, because the shell must reap orphans.
	limited := fmt.Sprintf(`ulimit -t %d; "$@"; exit $?`, processor/time.Second+1)
	argv := slices.Concat(t.enclosure, []string{"sh", "-c", limited, "sh"}, t.command,
		[]string{"-test.failfast", "-test.timeout", clock.String()})

	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = t.dir
	// The end-to-end tests pass OVERLAY to make build.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "OVERLAY="+t.overlay)
	return cmd
}
