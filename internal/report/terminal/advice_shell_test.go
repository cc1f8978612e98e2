package terminal

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
)

func TestAdviceForAnyShell(t *testing.T) {
	const variable, secretURL = "LOCKRUN_BACKEND", "redis://jobs:hunter2@cache"

	for _, c := range []struct {
		stores       []config.Store
		flagged      bool
		options      string
		precondition string
	}{
		{stores: []config.Store{{URL: "kubernetes://shop", From: variable}}, options: "-b kubernetes://shop "},
		{stores: []config.Store{{URL: "postgres://app@db/ops", From: variable}}, options: "-b postgres://app@db/ops "},
		{stores: []config.Store{{Name: "prod", URL: secretURL}, {URL: "redis://b"}}, options: "-b prod -b redis://b "},
		{stores: []config.Store{{URL: secretURL}}, flagged: true, options: "-b redis://jobs@cache ", precondition: "omit the password"},
		{stores: []config.Store{{Name: "prod", URL: secretURL}, {URL: "redis://b"}}, flagged: true, options: "-b prod -b redis://b "},
		{stores: []config.Store{{URL: secretURL, From: variable}}, precondition: variable + " selects redis://"},
		{stores: []config.Store{{URL: "postgres://db/ops?password=hunter2&table=t", From: variable}}, precondition: "postgres://db/ops?table=t"},
		{stores: []config.Store{{Name: "prod", URL: "redis://a"}, {URL: secretURL, From: variable}}, precondition: "prod and redis://"},
		{stores: []config.Store{{URL: secretURL, From: "/etc/lockrun/config.toml:1"}}, precondition: "config.toml:1 selects"},
	} {
		a := AdviserForAnyShell(&config.Config{Backends: c.stores, BackendsFlagged: c.flagged}, "sqlite:///own.db")

		if got, want := a.Retry("k", "", 0), "lockrun retry "+c.options+"k"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		got := a.Precondition()
		if !strings.Contains(got, c.precondition) || (got == "") != (c.precondition == "") || strings.Contains(got, "hunter2") {
			t.Errorf("the precondition for %v is %q, want %q", c.stores, got, c.precondition)
		}
	}
}

// retry would refuse a crontab line without -b if the command named the embedded store's file.
func TestOnlyRetryOmitsTheEmbeddedStore(t *testing.T) {
	a := AdviserForAnyShell(&config.Config{Backends: []config.Store{{}}, ConfigFile: "/my.toml", ConfigFlagged: true}, "sqlite:///own.db")

	got := a.Retry("k", "", 0) + "; " + a.Resume("k")
	if want := "lockrun retry --config /my.toml k; lockrun resume --config /my.toml -b sqlite:///own.db k"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
