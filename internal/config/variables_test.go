package config

import (
	"slices"
	"strings"
	"testing"
)

func TestChildEnvHidesThePassword(t *testing.T) {
	for url, want := range map[string]string{
		"redis://u:pw@h:1/0?tls=true": "LOCKRUN_BACKEND=redis://u@h:1/0?tls=true",
		"redis://:pw@h":               "LOCKRUN_BACKEND=redis://@h",
		"mysql://u@h/0":               "LOCKRUN_BACKEND=mysql://u@h/0",
		"nats://token@h/b":            "LOCKRUN_BACKEND=nats://@h/b",
		"sqlite:///var/x.db":          "LOCKRUN_BACKEND=sqlite:///var/x.db",
		"prod":                        "LOCKRUN_BACKEND=prod",
		"redis://u:pw@h\nlocal\nmysql://v:pw@i/d": "LOCKRUN_BACKEND=redis://u@h\nlocal\nmysql://v@i/d",
		"redis://u@h\nredis://u:p#w@h":            "",
		"redis://u:p#w@h":                         "", // ambiguous, so the variable is dropped
		"redis://u:p@w@h":                         "",
		"redis:/u:pw@h":                           "", // a malformed URL
		"u:pw@h/x":                                "",
		"local\nu:pw@h":                           "",
	} {
		if got := ChildEnv([]string{"LOCKRUN_BACKEND=" + url}, nil); strings.Join(got, " ") != want {
			t.Errorf("%s: %q", url, got)
		}
	}
	for _, name := range []string{"LOCKRUN_RECORD", "LOCKRUN_FALLBACK"} {
		if got := ChildEnv([]string{name + "=redis://u:pw@h"}, nil); !slices.Equal(got, []string{name + "=redis://u@h"}) {
			t.Errorf("%s: %q", name, got)
		}
	}
}
