// Package testutil provides small helpers for tests. It imports only the standard library, because
// some test binaries execute themselves and must start quickly.
package testutil

import (
	"context"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// Check ends the test if err is not nil.
func Check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Must returns v, and panics if err is not nil. Use it for setup that is not expected to fail.
func Must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// ReadFile returns the text of the file whose path consists of the given elements.
func ReadFile(t testing.TB, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	Check(t, err)
	return string(text)
}

// WriteFile writes a file like [os.WriteFile], and returns path. It holds [syscall.ForkLock],
// because a concurrently forked child could otherwise inherit the open descriptor, and executing
// the file would fail with ETXTBSY.
func WriteFile(t testing.TB, path, text string, mode os.FileMode) string {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	Check(t, os.WriteFile(path, []byte(text), mode))
	return path
}

// Await polls until happened returns true, and ends the test after a minute. what describes the
// event in the failure message.
func Await(t testing.TB, what string, happened func() bool) {
	t.Helper()
	for began := time.Now(); !happened(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("timed out after a minute waiting until", what)
		}
	}
}

// Overdue is a context in the moment between its deadline and its cancellation, which a busy host
// prolongs.
type Overdue struct{ context.Context }

// Deadline returns the current time.
func (Overdue) Deadline() (time.Time, bool) { return time.Now(), true }
