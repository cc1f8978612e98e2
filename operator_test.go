package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/lease"
)

func TestStatusOfSlotsAndOddKeys(t *testing.T) {
	store, open := inMemory()
	for range 2 {
		taken(t, store, backends.Request{Key: "n\nheld", Slots: 2, Holder: "h"})
	}
	got := invoke(t, open, nil, "status")
	lines := strings.Split(strings.TrimSpace(got.out), "\n")
	if len(lines) != 3 || !strings.HasPrefix(lines[1], `"n\nheld" `) || !strings.HasPrefix(lines[2], `"n\nheld"[1] `) {
		t.Errorf("got %q", lines)
	}
	for _, key := range []string{"", strings.Repeat("k", 256), "\xff"} {
		invoke(t, untouched(t), nil, "status", "--", key).want(t, codeUsage, "key")
	}
}

func TestHistory(t *testing.T) {
	store, open := inMemory()
	for i := range 25 {
		ran(t, store, "k", backends.End{Outcome: backends.Failed, ExitCode: &i, Duration: 90 * time.Second})
	}
	last := must(store.Open().Status(t.Context(), "k"))[0].Token
	got := invoke(t, open, nil, "history")
	lines := strings.Split(strings.TrimSpace(got.out), "\n")
	if got.code != 0 || len(lines) != 21 || !slices.Equal(strings.Fields(lines[1])[1:8], []string{"k", "failed", "24", "1m30s", "25", "somebody", fmt.Sprint(last)}) {
		t.Errorf("%d lines, %q", len(lines), lines[:2])
	}
	for argv, want := range map[string]int{"history --json": 25, "history --json -n 3": 3, "history k --json -n 3": 3, "history --json other": 0,
		"history --json --outcome failed": 25, "history --json --outcome succeeded": 0, "history --json --outcome skipped,failed -n 7": 7,
		"history --json --outcome succeeded --outcome failed": 25, "history --json --outcome failed --outcome skipped,lost": 25,
		"history --json --since 1h": 25, "history --json --since 2000-01-01": 25, "history --json --since 2200-01-01T00:00": 0} {
		got := invoke(t, open, nil, strings.Fields(argv)...)
		if n := strings.Count(got.out, "\n"); got.code != 0 || n != want {
			t.Errorf("%s: %d lines, %+v", argv, n, got)
		}
	}
	for env, want := range map[string]int{"LOCKRUN_OUTCOME=succeeded": 0, "LOCKRUN_OUTCOME=succeeded\nlost, failed": 25, "LOCKRUN_SINCE=2200-01-01": 0, "LOCKRUN_SINCE=1h": 25} {
		if got := invoke(t, open, []string{env}, "history", "--json"); got.code != 0 || strings.Count(got.out, "\n") != want {
			t.Errorf("%q: %+v", env, got)
		}
	}
	// In a hook, LOCKRUN_OUTCOME describes the run and is not an option.
	if got := invoke(t, open, []string{"LOCKRUN_OWNER=0123456789abcdef0123456789abcdef", "LOCKRUN_OUTCOME=lost"}, "history", "--json"); strings.Count(got.out, "\n") != 25 {
		t.Errorf("in a hook: %+v", got)
	}
}

func TestPauseTakesItsOptionsFromVariables(t *testing.T) {
	_, open := inMemory()
	invoke(t, open, []string{"LOCKRUN_FOR=1h", "LOCKRUN_REASON=disk swap"}, "pause", "k", "-v").want(t, 0, "never seen", "skipped for 1h")
	if got := invoke(t, open, nil, "status", "k"); !strings.Contains(got.out, "disk swap") {
		t.Errorf("%+v", got)
	}
}

// examined is a backend that can be initialised and has findings.
type examined struct {
	core.Backend
	checks []backends.Check
	inits  int
	err    error
}

func (e *examined) Doctor(context.Context) []backends.Check { return e.checks }

func (e *examined) Init(context.Context) error { e.inits++; return e.err }

func (e *examined) InitPlan() string { return "create table t" }

func TestInit(t *testing.T) {
	store, plain := inMemory()
	e := &examined{Backend: store.Open()}
	open := func(*config.Config) (core.Backend, error) { return e, nil }
	if got := invoke(t, open, nil, "init", "--print"); got.code != 0 || got.out != "create table t\n" || e.inits != 0 {
		t.Errorf("%+v, %d", got, e.inits)
	}
	if got := invoke(t, open, nil, "init"); got.code != 0 || got.out+got.err != "" || e.inits != 1 {
		t.Errorf("%+v, %d", got, e.inits)
	}
	e.err = &backends.Error{Op: "init", Backend: "test:x", Err: errors.New("no right to create"), Remedy: "ask for it"}
	invoke(t, open, nil, "init").want(t, codeUnavailable, "cannot init on test:x: no right to create; ask for it")
	if got := invoke(t, plain, nil, "init", "--print"); got.code != 0 || !strings.Contains(got.out, "needs no initialisation\n") {
		t.Errorf("%+v", got)
	}
}

// A pause without an end has no expiry from which to derive the store's time.
func TestAgesFollowTheStoresClock(t *testing.T) {
	now := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	_, open := withClock(func() time.Time { return now })
	for _, line := range []string{"acquire --key a --ttl 1h", "pause b -q --for 1h", "pause c -q"} {
		invoke(t, open, nil, strings.Fields(line)...).want(t, 0)
	}
	now = now.Add(7 * time.Minute)
	if got := invoke(t, open, nil, "status"); strings.Count(got.out, " 7m") != 3 {
		t.Errorf("%+v", got)
	}
}

func TestCheckWantsARecentSuccess(t *testing.T) {
	now := time.Date(2026, 12, 1, 1, 0, 0, 0, time.UTC)
	s, open := withClock(func() time.Time { return now })
	check := func(code int, want string, argv ...string) {
		t.Helper()
		got := invoke(t, open, nil, append([]string{"check"}, argv...)...)
		if got.code != code || got.out != want || got.err != "" {
			t.Errorf("%q: code %d, stdout %q, stderr %q", argv, got.code, got.out, got.err)
		}
	}
	ran(t, s, "extract", backends.End{Outcome: backends.Succeeded})
	ran(t, s, "other", backends.End{Outcome: backends.Succeeded})
	check(0, "", "extract", "other", "--succeeded-within", "1h")
	now = now.Add(25 * time.Hour)
	check(0, "", "extract", "--succeeded-within", "26h")
	ran(t, s, "extract", backends.End{Outcome: backends.Failed})
	ran(t, s, "extract", backends.End{Outcome: backends.Failed})
	ran(t, s, "other", backends.End{Outcome: backends.Succeeded})
	check(1, "extract has not succeeded within 12h: last success 1d1h ago, at 2026-12-01T01:00:00Z, 2 failed since\n",
		"extract", "other", "--succeeded-within", "12h")
	taken(t, s, backends.Request{Key: "never", Holder: "web-2"})
	check(1, "never has not succeeded within 1d: no success is recorded, no run has ended since, currently held by web-2\n", "never", "--succeeded-within", "1d")
}

func TestReportsWarnOfANewerKey(t *testing.T) {
	s, open := inMemory()
	ran(t, s, "readable", backends.End{Outcome: backends.Succeeded})
	_, _, _ = s.Swap(t.Context(), lease.KeyName("new"), "", []byte(`{"lockrun":2}`))

	for _, verb := range []string{"status", "history", "metrics"} {
		got := invoke(t, open, nil, verb)
		got.want(t, 0, `ignoring "new".*upgrade lockrun`)
		if !strings.Contains(got.out, "readable") {
			t.Errorf("%s printed %q", verb, got.out)
		}
	}
}

func TestStatusNamesALocalStore(t *testing.T) {
	_, open := inMemory()

	invoke(t, open, nil, "status", "-v").want(t, 0, "local to this host and user")
	invoke(t, open, nil, "status", "-v", "-b", "redis://127.0.0.1:1").want(t, 0)
	invoke(t, open, nil, "status").want(t, 0)
}

// A job that every host runs under its own lock looks fine on each. So a person is told which store that is.
func TestCheckNamesTheDefaultStore(t *testing.T) {
	_, open := inMemory()

	invoke(t, open, nil, "--key", "k", "--", "true").want(t, 0)
	invoke(t, open, nil, "check", "-v").want(t, 0, "local to this host and user")
}

// All runs of this test have one host and one pid, as those in a container do.
func TestARunHasOneIdentityInAllStores(t *testing.T) {
	a, b := "sqlite://"+t.TempDir()+"/a.db", "sqlite://"+t.TempDir()+"/b.db"
	for _, stores := range [][]string{{"-b", a}, {"-b", b}, {"-b", a, "-b", b}, {"-b", a, "--record", b}} {
		invoke(t, drivers.Open, nil, append(stores, "--key", "k", "--", "true")...).want(t, 0)
	}

	got := invoke(t, drivers.Open, nil, "history", "--json", "-b", a, "-b", b)
	if strings.Count(got.out, "\n") != 4 || strings.Contains(got.out, "owner") {
		t.Errorf("four runs are shown as %+v", got)
	}

	invoke(t, drivers.Open, nil, "acquire", "--key", "held", "-b", a).want(t, 0)
	invoke(t, drivers.Open, nil, "acquire", "--key", "held", "-b", b).want(t, 0)
	got = invoke(t, drivers.Open, nil, "status", "held", "--json", "-b", a, "-b", b)
	if strings.Count(got.out, "\n") != 2 || strings.Contains(got.out, "owner") {
		t.Errorf("two holders are shown as %+v", got)
	}
}
