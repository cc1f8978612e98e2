package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// noLock runs its job immediately, without any lock.
var noLock = wrapper{"env"}

func TestRowsWithoutAResult(t *testing.T) {
	for name, c := range map[string]struct {
		measure func(tb)
		want    string
	}{
		"missing tool":    {func(t tb) { need(t, "no-such-tool") }, "not installed"},
		"wrong exit code": {func(t tb) { timed(t, noLock.around("/bin/true"), 1, skipped)() }, "**failed**"},
	} {
		var out strings.Builder
		b := newBench()
		b.out = &out
		b.row(name, func(t tb) string { c.measure(t); return "1ms" })
		if out.String() != name+" | "+c.want+"\n" || b.failed.Load() != (c.want == "**failed**") {
			t.Errorf("printed %q, failed = %v; want %q", &out, b.failed.Load(), c.want)
		}
	}
}

func TestChallenge(t *testing.T) {
	check := func(first *holding, second wrapper, end time.Duration, want string) {
		t.Helper()
		w := &watch{job: first.job, fault: time.Now()}
		if got := w.challenge(t, second, end); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	lock := flock(t)
	first := hold(t, lock)
	check(first, noLock, commandTimeout, "two jobs run")
	check(first, lock, 3*pollInterval, "keeps lock")
	first.finish()
	first.wait(1, 0)
	check(first, lock, commandTimeout, "stops within")
}

func TestUpdateReplacesEveryTableOfTheResults(t *testing.T) {
	before, err := os.ReadFile("results.md")
	must(t, err)
	file := filepath.Join(t.TempDir(), "results.md")
	must(t, os.WriteFile(file, before, 0o644))
	for name := range parts {
		table := "<!--" + name + "-->\nnew figures\n\n"
		must(t, updateResults(file, table))
		after, err := os.ReadFile(file)
		must(t, err)
		if !strings.Contains(string(after), table) || strings.Count(string(after), "\n\n") != strings.Count(string(before), "\n\n") {
			t.Errorf("after updating %s:\n%s", name, after)
		}
	}
}
