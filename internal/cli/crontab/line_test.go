package crontab

import (
	"cmp"
	"testing"
)

func TestLineWith(t *testing.T) {
	for _, c := range []struct {
		cron              Cron
		text, want, input string // want is "" if the line is rejected
	}{
		{text: "@daily lockrun -k k -- a -- b", want: "lockrun -k k --rerun -- a -- b"},
		{text: "@daily nice lockrun -k k a é | b >>log 2>&1", want: "nice lockrun -k k --rerun a é | b >>log 2>&1"},
		{text: "@daily lockrun -c 'é' -k k >log", want: "lockrun -c 'é' -k k --rerun >log"},
		{text: "@daily lockrun -k k -c 'a 2>>e.log' 2>>e.log # why", want: "lockrun -k k -c 'a 2>>e.log' --rerun # why"},
		{text: "@daily lockrun -k k -c 'a >>a.log 2>&1' 2>>a.log", want: "lockrun -k k -c 'a >>a.log 2>&1' --rerun >>a.log"},
		{text: "@daily lockrun -k k -c 'a >>a.log 2>&1' >>a.log", want: "lockrun -k k -c 'a >>a.log 2>&1' --rerun >>a.log"},
		{text: "@daily bash -lc 'cd /srv && lockrun -k k -- a'", want: "bash -lc 'cd /srv && lockrun -k k --rerun -- a'"},
		{text: "LOCKRUN_KEY=k\n@daily lockrun -- a # lockrun: skip", want: "lockrun --rerun -- a # lockrun: skip"},
		{text: "L=lockrun -k k\n@daily $L a", want: "$L --rerun a"},

		{text: `@daily lockrun -k k -- a \\ \%F%b\%%c`, want: `lockrun -k k --rerun -- a \ %F`, input: "b%\nc\n"},
		{cron: Cronie, text: `@daily lockrun -k k -- a \\ \%F`, want: `lockrun -k k --rerun -- a \\ %F`},
		{cron: BusyBox, text: `@daily lockrun -k k -- a %F`, want: `lockrun -k k --rerun -- a %F`},

		// The option would be passed to the job instead of lockrun.
		{text: "L=lockrun -k k --\n@daily $L a"},
		{text: "@daily lockrun -k k -- 'a"},
	} {
		lines := Lines(c.text, optionsFor(Host{Cron: c.cron}))
		if len(lines) == 0 && c.want == "" {
			continue
		}
		if len(lines) != 1 || lines[0].Key != "k" {
			t.Errorf("%s: found %+v", c.text, lines)
			continue
		}

		command, input, err := lines[0].With([]string{"--rerun"})
		if command != c.want || input != c.input || (err == nil) != (c.want != "") {
			t.Errorf("%s: got %q, %q, %v; want %s", c.text, command, input, err, cmp.Or(c.want, "an error"))
		}
	}
}
