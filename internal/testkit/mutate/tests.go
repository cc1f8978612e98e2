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
	isolation    []string // see workspace.isolation
	dir, overlay string

	cpuTime  time.Duration  // measured without a mutant
	wallTime time.Duration  // measured without a mutant
	reaches  map[int]bool   // numbers of the mutants that would change the test's execution
	kills    map[string]int // number of mutants killed, by function name
}

// testsOf returns the tests of an area. A suite that several areas share is compiled and measured
// only once.
func (w *workspace) testsOf(a area) (all []*test, err error) {
	for _, s := range a.suites {
		if w.suites[s] == nil {
			w.suites[s], err = w.prepare(s)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, w.suites[s]...)
	}
	return all, nil
}

// prepare compiles and measures the tests of a suite.
func (w *workspace) prepare(s suite) (tests []*test, err error) {
	dirs, err := output("go", "list", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}", s.pkg)
	if err != nil {
		return nil, err
	}

	for _, dir := range dirs {
		runs, err := w.runsOf(dir, s.flags)
		if err != nil {
			return nil, err
		}

		for _, t := range runs {
			t.isolation, t.dir, t.overlay = w.isolation, dir, w.overlay
			t.reaches, t.kills = map[int]bool{}, map[string]int{}
			if err := w.measure(t); err != nil {
				return nil, err
			}
		}
		tests = append(tests, runs...)
	}
	return tests, nil
}

// runsOf compiles the test binary of the package in dir. It returns a single invocation with flags,
// or one invocation per test function if flags is empty.
func (w *workspace) runsOf(dir, flags string) (runs []*test, _ error) {
	program := w.binaries[dir]
	if program == "" {
		program = filepath.Join(w.dir, fmt.Sprint(len(w.binaries), ".test"))
		if _, err := output("go", "test", "-c", "-vet=off", "-overlay", w.overlay, "-o", program, dir); err != nil {
			return nil, err
		}
		w.binaries[dir] = program
	}

	if flags != "" {
		return []*test{{name: flags, command: append([]string{program}, strings.Fields(flags)...)}}, nil
	}

	if err := w.choose(0); err != nil {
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
func (w *workspace) measure(t *test) error {
	if err := w.choose(0); err != nil {
		return err
	}
	if err := os.WriteFile(w.reached, nil, 0o600); err != nil {
		return err
	}

	began, cmd := time.Now(), t.limitedTo(5*time.Minute, 10*time.Minute)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s fails without a mutant: %w\n%s", t.name, err, out)
	}
	t.cpuTime, t.wallTime = cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), time.Since(began)

	numbers, err := os.ReadFile(w.reached)
	for number := range slices.Chunk(numbers, 2) {
		t.reaches[int(binary.BigEndian.Uint16(number))] = true
	}
	return err
}

// fails reports whether the test fails with the active mutant.
func (t *test) fails() bool {
	return t.limitedTo(3*t.cpuTime, 20*time.Second+5*t.wallTime).Run() != nil
}

// limitedTo returns the test's command with two time limits. cpuTime stops infinite loops. wallTime
// should be much longer, so that a busy machine does not make a mutant appear to be killed.
func (t *test) limitedTo(cpuTime, wallTime time.Duration) *exec.Cmd {
	// Do not exec the test, because the shell must reap orphans.
	limited := fmt.Sprintf(`ulimit -t %d; "$@"; exit $?`, cpuTime/time.Second+1)
	argv := slices.Concat(t.isolation, []string{"sh", "-c", limited, "sh"}, t.command,
		[]string{"-test.failfast", "-test.timeout", wallTime.String()})

	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir = t.dir
	// The end-to-end tests pass OVERLAY to make build.
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "OVERLAY="+t.overlay)
	return cmd
}
