package terminal

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/unresolved"
)

func TestAdviceRepeatsTheStoresThatItsCommandAccepts(t *testing.T) {
	const (
		main     = "-b prod"
		record   = main + " --record postgres://app@db/ops"
		fallback = record + " --on-unavailable fallback"
	)
	cfg := &config.Config{
		Backends: []config.Store{{Name: "prod"}}, BackendsFlagged: true,
		Record: &config.Store{URL: "postgres://app:hunter2@db/ops"}, RecordFlagged: true,
		Fallback: &config.Store{}, OnUnavailableFlagged: true,
	}
	a := AdviserFor(cfg)

	cfg.Record.URL += "?unknown=hunter2"
	cfg.Fallback.URL, cfg.FallbackFlagged, cfg.OnUnavailableFlagged = "redis://cache?unknown=hunter2", true, false
	unvalidated := AdviserFor(cfg).Unvalidated()

	for _, c := range []struct{ got, want string }{
		{a.Resume("k"), "lockrun resume " + fallback + " k"},
		{a.Check("k"), "lockrun check " + fallback + " --prefix k"},
		{a.Run("k", "", 0), "lockrun " + fallback + " --key k -- COMMAND"},
		{a.Run("k", "dec", 2), "lockrun " + record + " --key k --standby 0 --replace=false --run-id dec --attempts 2 -- COMMAND"},
		{a.Retry("k", "", 0), "lockrun retry " + main + " k"},
		{unvalidated.Doctor(), "lockrun doctor -b prod --record URL --on-unavailable fallback --fallback URL"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
		}
	}
}

func TestAdviceToRunATickCautionsAboutTheDate(t *testing.T) {
	const tick = "2026-12-31T23:30:00Z"
	var a Adviser

	for _, schedule := range []string{"30 23 * * *", ""} {
		after := func(run backends.Record) []Choice {
			run.RunID, run.Schedule = tick, schedule
			return a.ChoicesAfter(Job{Key: "k", Records: []*backends.Record{&run}}, &run)
		}

		for name, choices := range map[string][]Choice{
			"failed":      after(backends.Record{Outcome: backends.Failed}),
			"crashed":     after(backends.Record{Outcome: backends.Crashed}),
			"missed":      after(backends.Record{Outcome: backends.Missed}),
			"Go function": after(backends.Record{Outcome: backends.Failed, Tries: 1}),
			"late":        a.Choices(Job{Key: "k", Verdict: health.Verdict{Health: health.Late, Schedule: schedule}}),
			"unresolved":  a.ChoicesToResolve(Job{Key: "k"}, unresolved.Run{RunID: tick, Schedule: schedule}),
		} {
			if got := choices[0].Caution; strings.Contains(got, "the wrong date") != (schedule != "") || strings.HasSuffix(got, " ") {
				t.Errorf("%s, with the schedule %q: the caution is %q", name, schedule, got)
			}
		}
	}
}

func TestOnlyACommandIsAdvisedToKeepOutput(t *testing.T) {
	for job, c := range map[string]struct {
		record backends.Record
		want   bool
	}{
		"a command":             {backends.Record{Tries: 1, ExitCode: new(1)}, true},
		"a Go function":         {backends.Record{Tries: 1}, false},
		"a script with acquire": {backends.Record{ExitCode: new(1)}, false},
	} {
		c.record.Outcome = backends.Failed
		if got := WhereOutputIs(&c.record); strings.Contains(got, "--keep-output") != c.want {
			t.Errorf("%s: %s", job, got)
		}
	}
}

func TestAdviceForACrontabLineNamesAllItsStores(t *testing.T) {
	flags := config.Flags{"backend": {"prod"}, "record": {"redis://:secret@log"}, "on-unavailable": {"fallback"}, "ttl": {"10m"}}

	got := AdviserOfLine(flags).Forget("k")
	if want := "lockrun forget -b prod --record redis://@log --on-unavailable fallback k"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAdviceKeepsTheValueDoubleDash(t *testing.T) {
	var a Adviser
	for got, want := range map[string]string{
		a.Run("--", "--", 0):                      "lockrun --key=-- --standby 0 --replace=false --run-id=-- -- COMMAND",
		a.Run("--key", "", 0):                     "lockrun --key --key -- COMMAND",
		a.MarkDone("k", "--"):                     "lockrun done k --run-id=--",
		a.MarkDone("--", "--run-id"):              "lockrun done --run-id --run-id -- --",
		a.ForgetRun("--key", "--"):                "lockrun forget --run-id=-- -- --key",
		a.Check("--"):                             "lockrun check --prefix=--",
		a.Command("resume", "--host", "--"):       "lockrun resume --host=--",
		AdviserOf([]string{"--"}).History("k"):    "lockrun history -b=-- k",
		a.Command("status", "--json", "--", "-k"): "lockrun status --json -- -k",
		OwnLine("--", 0):                          "--standby 0 --replace=false --run-id=--",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
