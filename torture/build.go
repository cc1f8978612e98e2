package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// wrongClock is the overlay that lets $WRONG_CLOCK shift lockrun's wall clock.
const wrongClock = "testdata/wrongclock/overlay.json"

// builder makes the programs that take part.
type builder struct {
	source string // folder of lockrun's main package
	dir    string // where programs go
}

// buildLockrun builds the program as its users get it, except for the files of the overlay.
func (b *builder) buildLockrun(overlay string) (string, error) {
	to := filepath.Join(b.dir, "lockrun")
	return to, b.run("make", "build", "OUT="+to, "OVERLAY="+overlay)
}

// buildJob builds the job. It is a program of its own because it has to start quickly.
func (b *builder) buildJob() (string, error) {
	to := filepath.Join(b.dir, "job")
	return to, b.run("go", "build", "-o", to, "./torture/job")
}

func (b *builder) run(program string, args ...string) error {
	cmd := exec.Command(program, args...)
	cmd.Dir = b.source
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}

// stage lets package testserver start servers outside a test, and takes them away.
type stage struct {
	cleanups []func()
	failed   bool
}

// failure is what ends a performance early.
type failure struct{ error }

// perform plays one game.
func perform(game func(*stage) *report) (r *report, err error) {
	s := &stage{}
	defer func() {
		for len(s.cleanups) > 0 { // backwards, and a clean-up may add another
			last := s.cleanups[len(s.cleanups)-1]
			s.cleanups = s.cleanups[:len(s.cleanups)-1]
			last()
		}
	}()
	defer func() { s.failed = err != nil }()
	return r, catch(func() { r = game(s) })
}

// catch returns the failure that ended f.
func catch(f func()) (err error) {
	defer func() {
		if v := recover(); v != nil {
			f, ok := v.(failure)
			if !ok {
				panic(v)
			}
			err = f.error
		}
	}()
	f()
	return nil
}

func (s *stage) Helper()                           {}
func (s *stage) Logf(format string, args ...any)   { fmt.Fprintf(os.Stderr, format+"\n", args...) }
func (s *stage) Fatalf(format string, args ...any) { panic(failure{fmt.Errorf(format, args...)}) }
func (s *stage) Failed() bool                      { return s.failed }
func (s *stage) Cleanup(f func())                  { s.cleanups = append(s.cleanups, f) }

// Skipf ends the game as well: whoever asked for it should know that it was not played.
func (s *stage) Skipf(format string, args ...any) { s.Fatalf(format, args...) }
