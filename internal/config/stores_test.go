package config

import (
	"slices"
	"strings"
	"testing"
)

func TestSameStore(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"", "", true},
		{"", "sqlite:///a", false},
		{"sqlite:///a", "sqlite:///x/../a", true},
		{"sqlite:///a", "sqlite:///b", false},
		{"redis://h", "redis://u:p@h/0", true},
		{"redis://h/1", "redis://h/2", false},
		{"redis://h?prefix=a:", "redis://h?prefix=b:", false},
		{"mysql://u@h/d", "mysql://u@h/e", false},
		{"not a url", "neither is this", false},
	} {
		if got := (Store{URL: c.a}).Same(Store{URL: c.b, Name: "named"}); got != c.same {
			t.Errorf("%s and %s: %v", c.a, c.b, got)
		}
	}
}

func TestPasswordWarningNeedsAPassword(t *testing.T) {
	for url, want := range map[string]bool{
		"postgress://lockrun@db/jobs":         false,
		"postgres://lockrun@db/jobs":          false,
		"postgress://lockrun:hunter2@db/jobs": true,
		"postgres://db/jobs?password=hunter2": true,
		"redis://hunter2@cache":               true,
		"rediss+cluster://hunter2@cache":      true,
		"nats://hunter2@bus":                  true,
		"tls://hunter2@bus":                   true,
	} {
		if got := good(t, "status -b "+url).Warnings; (len(got) > 0) != want {
			t.Errorf("%s: got the warnings %q", url, got)
		}
	}
}

func TestStoresByFlagVariableAndFile(t *testing.T) {
	conf := "LOCKRUN_CONFIG=" + file(t, "c.toml", "backend = ['one', 'sqlite:///b']\nrecord = 'two'\non_unavailable = 'fallback'\nfallback = 'three'\n"+
		"[backends.one]\nurl = 'sqlite:///1'\n[backends.two]\nurl = 'sqlite:///2'\n[backends.three]\nurl = 'sqlite:///3'\n[jobs.k]\nbackend = 'one'\n")
	path := strings.TrimPrefix(conf, "LOCKRUN_CONFIG=")
	one := Store{URL: "sqlite:///1", Name: "one", From: path + ":6"}
	b := func(from string) Store { return Store{URL: "sqlite:///b", From: from} }
	c := good(t, "--key other -- x", conf)
	if !slices.Equal(c.Backends, []Store{one, b(path + ":1")}) || c.Record.Name != "two" || c.Fallback.URL != "sqlite:///3" {
		t.Errorf("%+v %+v %+v", c.Backends, c.Record, c.Fallback)
	}
	if c := good(t, "--key k -- x", conf); !slices.Equal(c.Backends, []Store{one}) {
		t.Errorf("backends from a job table: got %+v", c.Backends)
	}
	c = good(t, "--key k -- x", conf, "LOCKRUN_BACKEND=sqlite:///b\none\n")
	if !slices.Equal(c.Backends, []Store{b("LOCKRUN_BACKEND"), one}) {
		t.Errorf("backends from a variable: got %+v", c.Backends)
	}
	c = good(t, "--key k -b sqlite:///b -b one -- x", conf, "LOCKRUN_BACKEND=sqlite:///c")
	if !slices.Equal(c.Backends, []Store{b("--backend"), one}) {
		t.Errorf("backends from flags: got %+v", c.Backends)
	}
	if c := good(t, "--key k -- x", conf, "LOCKRUN_ON_UNAVAILABLE=fail"); c.Fallback != nil {
		t.Errorf("with on-unavailable fail: got fallback %+v, want nil", c.Fallback)
	}
}
