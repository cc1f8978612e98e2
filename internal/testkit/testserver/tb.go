package testserver

import (
	"errors"
	"fmt"
	"os"
)

// TB is the part of testing.TB that this package needs. Programs that are not tests get one from
// [Run].
type TB interface {
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any) // does not return
	Skipf(format string, args ...any)  // does not return
	Failed() bool
	Cleanup(func())
}

// ErrSkipped is wrapped by the error that [Run] returns after a call to Skipf.
var ErrSkipped = errors.New("skipped")

// Run calls f like a test, and then its cleanups. It returns the message of Fatalf or Skipf as an
// error. Calls may be nested.
func Run(f func(TB)) (err error) {
	s := &scope{}
	defer s.cleanUp()
	defer func() {
		switch v := recover().(type) {
		case nil:
		case abort:
			err, s.failed = v.error, !errors.Is(v.error, ErrSkipped)
		default:
			panic(v)
		}
	}()
	f(s)
	return nil
}

type scope struct {
	cleanups []func()
	failed   bool
}

type abort struct{ error }

func (s *scope) Helper()                           {}
func (s *scope) Logf(format string, args ...any)   { fmt.Fprintf(os.Stderr, format+"\n", args...) }
func (s *scope) Fatalf(format string, args ...any) { panic(abort{fmt.Errorf(format, args...)}) }
func (s *scope) Failed() bool                      { return s.failed }
func (s *scope) Cleanup(f func())                  { s.cleanups = append(s.cleanups, f) }

func (s *scope) Skipf(format string, args ...any) {
	panic(abort{fmt.Errorf("%w: %s", ErrSkipped, fmt.Sprintf(format, args...))})
}

func (s *scope) cleanUp() {
	for len(s.cleanups) > 0 { // a cleanup may register another
		last := s.cleanups[len(s.cleanups)-1]
		s.cleanups = s.cleanups[:len(s.cleanups)-1]
		last()
	}
}
