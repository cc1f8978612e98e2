package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// workspace is a temporary directory with the mutated sources, the test binaries, and two files
// that control the mutants. Environment variables would not work, because the guard and the test
// scripts start lockrun with their own environment.
type workspace struct {
	dir     string
	overlay string // file for go build -overlay
	chosen  string // file with the number of the active mutant, or 0 for none
	// reached is the file in which an unmutated run records the numbers of the mutants that would
	// have changed its execution.
	reached string

	isolation []string // command that wraps each test; nil unless isolate was called

	binaries map[string]string // by package directory
	suites   map[suite][]*test
}

// switches is the template of a file that is added to each mutated package. It avoids package os,
// as the guard does.
const switches = `package %s

import ("sync/atomic"; "syscall")

var mutantReached [1 << 16]atomic.Bool

var mutantChosen = func() (n int) {
	var digits [8]byte
	fd, err := syscall.Open(%q, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return -1
	}
	defer syscall.Close(fd)

	length, _ := syscall.Read(fd, digits[:])
	for _, d := range digits[:max(length, 0)] {
		n = 10*n + int(d-'0')
	}
	return n
}()

func mutantIs(n int) bool {
	if mutantChosen == 0 && !mutantReached[n].Swap(true) {
		if fd, err := syscall.Open(%q, syscall.O_WRONLY|syscall.O_APPEND|syscall.O_CLOEXEC, 0); err == nil {
			syscall.Write(fd, []byte{byte(n >> 8), byte(n)})
			syscall.Close(fd)
		}
	}
	return n == mutantChosen
}

func mutantForce(n int, to, is bool) bool { return is != (is != to && mutantIs(n)) }
`

func newWorkspace() (*workspace, error) {
	dir, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return nil, err
	}

	return &workspace{
		dir:      dir,
		overlay:  filepath.Join(dir, "overlay.json"),
		chosen:   filepath.Join(dir, "chosen"),
		reached:  filepath.Join(dir, "reached"),
		binaries: map[string]string{},
		suites:   map[suite][]*test{},
	}, nil
}

// isolate makes each test run in its own PID namespace, because a mutated guard may mistake any
// process for part of its job, and kill it.
func (w *workspace) isolate() error {
	w.isolation = []string{"unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "setsid"}

	if _, err := output(w.isolation[0], append(w.isolation[1:], "true")...); err != nil {
		return fmt.Errorf("cannot create a PID namespace (%w), which is required because a mutated guard may kill any process; run as root, or select other areas", err)
	}
	return nil
}

// choose activates a mutant in all processes that start from now on. The number 0 selects none.
func (w *workspace) choose(number int) error {
	return os.WriteFile(w.chosen, []byte(strconv.Itoa(number)), 0o600)
}

// writeOverlay writes the mutated sources and the overlay file that refers to them. It returns the
// mutants by area name.
func (w *workspace) writeOverlay(areas []area) (map[string][]mutant, error) {
	var r rewriter
	mutants, sources := map[string][]mutant{}, map[string]string{}

	for _, a := range areas {
		paths, err := a.sources()
		if err != nil {
			return nil, err
		}

		first := len(r.mutants)
		for _, path := range paths {
			source, err := os.ReadFile(path)
			if err != nil {
				return nil, err
			}

			pkg, mutated, err := r.rewrite(path, string(source))
			if err != nil {
				return nil, err
			}
			sources[path] = mutated
			sources[filepath.Join(filepath.Dir(path), "mutant_switches.go")] = fmt.Sprintf(switches, pkg, w.chosen, w.reached)
		}
		mutants[a.name] = r.mutants[first:]
	}

	replace := map[string]string{}
	for path, source := range sources {
		replace[path] = filepath.Join(w.dir, strings.ReplaceAll(path, "/", "-"))
		if err := os.WriteFile(replace[path], []byte(source), 0o600); err != nil {
			return nil, err
		}
	}

	text, _ := json.Marshal(map[string]any{"Replace": replace}) // marshalling strings cannot fail
	return mutants, os.WriteFile(w.overlay, text, 0o600)
}
