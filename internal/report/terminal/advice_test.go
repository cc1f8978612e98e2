package terminal

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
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
		{a.Run("k", "dec", 2), "lockrun " + record + " --key k --standby 0 --run-id dec --attempts 2 -- COMMAND"},
		{a.Retry("k", "", 0), "lockrun retry " + main + " k"},
		{unvalidated.Doctor(), "lockrun doctor -b prod --record URL --on-unavailable fallback --fallback URL"},
	} {
		if c.got != c.want {
			t.Errorf("got %s, want %s", c.got, c.want)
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
