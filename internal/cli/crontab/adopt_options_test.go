package crontab

import (
	"regexp"
	"strings"
	"testing"
)

func TestAdoptWritesNeededOptions(t *testing.T) {
	const (
		defaults  = "# lockrun: defaults -b prod --prefix shop/\n"
		scheduler = "* * * * * php artisan schedule:run"

		addedAttempts, lacksAttempts = `\d: added --attempts 1, because .*`, `\d: lockrun cannot stop .*`
		addedSlots, lacksSlots       = `\d: added --slots 60, because .*`, `\d: this command is itself a scheduler.*`
	)

	for _, c := range []struct{ text, attempts, slots, warnings string }{
		{"@daily ssh db1 /srv/bill", "1", "", addedAttempts},
		{"@daily timeout -s KILL 1h docker exec web bill", "1", "", addedAttempts},
		{keyed("ssh db1 /srv/bill"), "1", "", addedAttempts},
		{scheduler, "", "60", addedSlots},
		{"* * * * * docker exec web php artisan schedule:run", "1", "60", addedSlots + "\n" + addedAttempts},

		{"@daily ./bill", "", "", ""},
		{"@daily ssh db1 /srv/bill # lockrun: ok", "", "", ""},
		{scheduler + " # lockrun: --slots 5", "", "5", ""},
		{"LOCKRUN_SLOTS=5\n" + scheduler, "", "", ""},

		{"@daily ssh db1 /srv/bill # lockrun: --attempts 3", "3", "", lacksAttempts},
		{"@daily ssh db1 /srv/bill # lockrun: --retries 2", "", "", lacksAttempts},
		{"# lockrun: defaults --on-unavailable run\n@daily ssh db1 /srv/bill", "", "", lacksAttempts},
		{mustWrap(t, "@daily ssh db1 /srv/bill", options), "", "", lacksAttempts},
		{mustWrap(t, scheduler, options), "", "", lacksSlots},
	} {
		source, findings := Adopt(defaults+c.text, bare())
		if got := strings.Join(warningsIn(findings), "\n"); source == "" || !regexp.MustCompile(`\A`+c.warnings+`\z`).MatchString(got) {
			t.Fatalf("%s\ngot %v, want %s", c.text, findings, c.warnings)
		}

		flags := Lines(mustWrap(t, source, bare()), bare())[0].Flags
		if flags.Last("attempts") != c.attempts || flags.Last("slots") != c.slots {
			t.Errorf("%s\ngot the options %v", c.text, flags)
		}
		if flags["trust-exit-code"] != nil || flags["descendants"] != nil {
			t.Errorf("%s\ngot the options %v, which hosts on 1.7 may reject", c.text, flags)
		}
		if again, _ := Adopt(source, bare()); again != source && !strings.Contains(c.text, options.Program) {
			t.Errorf("%s\nadopting again gives\n%s", c.text, again)
		}
	}
}

func TestAdoptKeepsMeaningOfFlockClose(t *testing.T) {
	for command, want := range map[string]string{
		"flock -o /run/a.lock ./job":                            "leave",
		"cd /srv && /usr/bin/flock -xno a.lock ./job >log 2>&1": "leave",
		"nice flock -w 5 --close /run/a.lock -c './a && ./b'":   "leave",
		"timeout -s KILL 1h flock -n -o /run/a.lock ./job":      "leave",
		"sh -c 'flock -o /run/a.lock ./job'":                    "leave",

		"flock -o /run/a.lock ./job &":                             "",
		"flock -o /run/a.lock -c './a & ./b'":                      "",
		"flock -o /run/a.lock -c './a & ./b & wait'":               "",
		"flock -n /run/a.lock ./job -o out":                        "",
		"flock -n /run/a.lock bash -o errexit job":                 "",
		"flock --nonblock /run/a.lock ./job":                       "",
		"ssh db flock -o /run/a.lock ./job":                        "",
		"flock -o /run/a.lock ./job # lockrun: --descendants wait": "wait",
	} {
		source, findings := Adopt("# lockrun: defaults -b prod --prefix shop/\n@daily "+command, bare())
		got := Lines(mustWrap(t, source, bare()), bare())[0].Flags.Last("descendants")

		if isReported := strings.Contains(reportOf(findings), "added --descendants leave"); got != want || isReported != (want == "leave") {
			t.Errorf("%s\ngot %q and %v, want %q", command, got, findings, want)
		}
	}
}
