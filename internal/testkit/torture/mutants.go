package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// mutant is a build of lockrun with one safety rule removed. It is built with an overlay, so the
// product's source contains no hooks for it. The text that an edit replaces must occur exactly
// once; otherwise the mutant is out of date, which is an error.
type mutant struct {
	name  string
	store string // the store to test it on
	fault string // value for -fault; "none" matches no store fault
	key   string // value for -key; "" uses all keys
	edits []edit
	rules []string // the mutant is detected if any of these is violated

	operatorDelay time.Duration // overrides config.operatorDelay if nonzero
}

type edit struct{ file, from, to string }

// testMutants builds and tests each selected mutant. code is 1 if any of them goes undetected.
func (o *options) testMutants() (code int, err error) {
	for _, m := range mutants {
		if !strings.Contains(m.name, o.mutant) || o.on != "" && !strings.Contains(o.on, m.store) {
			continue
		}
		r, err := runStandalone(func(t testserver.TB) *report { return m.runTrial(t, o.config, o.builder) })
		if err = errors.Join(err, m.checkDetected(r)); err != nil {
			code = 1
		}
		fmt.Printf("%s, on %s: %v\n", m.name, m.store, cmp.Or(err, errDetected))
	}
	return code, nil
}

var errDetected = errors.New("detected")

// runTrial builds the mutant, and tests it until it is detected or the trial reaches a limit.
func (m *mutant) runTrial(t testserver.TB, c config, b builder) *report {
	dir, err := os.MkdirTemp(b.dir, "mutant-")
	if err != nil {
		t.Fatalf("%v", err)
	}
	overlay, err := m.overlay(b.source, dir)
	if err == nil {
		b.dir = dir
		c.lockrun, err = b.buildLockrun(overlay)
	}
	if err != nil {
		t.Fatalf("%v", err)
	}
	c.faultFilter, c.faultPercent, c.rules, c.crowded, c.atMost = m.fault, 50, m.rules, m.rules[0] == ruleOverlap, 4*time.Minute
	c.timeout = 700 * time.Millisecond // short, so that brief faults cause errors
	c.key, c.failovers = m.key, 0
	c.operatorDelay = cmp.Or(m.operatorDelay, c.operatorDelay)
	i := slices.IndexFunc(stores, func(s store) bool { return s.name == m.store })
	return runTrial(t, c, stores[i])
}

// checkDetected returns nil if r contains a violation of one of the mutant's rules.
func (m *mutant) checkDetected(r *report) error {
	if r == nil || !slices.ContainsFunc(r.violations, func(v violation) bool { return slices.Contains(m.rules, v.rule) }) {
		return fmt.Errorf("NOT DETECTED: %v", r)
	}
	return nil
}

// overlay writes the mutated source files to dir, and returns the path of a file for go build's
// -overlay flag.
func (m *mutant) overlay(source, dir string) (string, error) {
	source, err := filepath.Abs(source)
	if err != nil {
		return "", err
	}
	changed := map[string]string{}
	for _, e := range m.edits {
		file := filepath.Join(source, e.file)
		text, known := changed[file]
		if !known {
			b, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			text = string(b)
		}
		if n := strings.Count(text, e.from); n != 1 {
			return "", fmt.Errorf("%s: the mutant is out of date, because its text occurs %d times: %q", e.file, n, e.from)
		}
		changed[file] = strings.Replace(text, e.from, e.to, 1)
	}
	replace := map[string]string{"wrongclock.go": "testdata/wrongclock/clock.go"}
	for file, text := range changed {
		to := filepath.Join(dir, fmt.Sprint(len(replace))+filepath.Ext(file))
		if err := os.WriteFile(to, []byte(text), 0o644); err != nil {
			return "", err
		}
		replace[file] = to
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	to := filepath.Join(dir, "overlay.json")
	return to, os.WriteFile(to, list, 0o644)
}
