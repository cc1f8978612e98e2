package crontab

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
)

// bare returns options without flags, as when a source file is applied.
func bare() Options {
	o := options
	o.Jobs.Flags = nil
	return o
}

func mustWrap(t *testing.T, text string, o Options) string {
	t.Helper()
	out, findings := Wrap(text, o)
	if out == "" && text != "" {
		t.Fatalf("%s: %v", text, findings)
	}
	return out
}

func TestDefaults(t *testing.T) {
	const text = "@daily above\n# lockrun: defaults -b a --ttl 2m --timeout 1m --prefix eu/\n" +
		"@daily a # lockrun: --key a\n@daily b # lockrun: --key b --timeout 3m --prefix us/\n" +
		"# lockrun: defaults --ttl 5m\n@daily c # lockrun: --key c\n"

	o := bare()
	o.Jobs.Flags = config.Flags{"timeout": {"2m"}}

	var got []string
	for _, l := range Lines(mustWrap(t, text, o), o) {
		got = append(got, strings.Join([]string{l.Key, l.Flags.Last("backend"), l.Flags.Last("ttl"), l.Flags.Last("timeout")}, " "))
	}

	want := []string{keysIn(t, "@daily above")[0] + "   2m", "eu/a a 2m 2m", "us/b a 2m 3m", "eu/c a 5m 2m"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBadDefaults(t *testing.T) {
	for comment, want := range map[string]string{
		"# lockrun: defaults":                 "has no options",
		"# lockrun: defaults --key a":         "--key is specific to one job",
		"# lockrun: defaults --ttl soon":      "not a duration",
		"# lockrun: defaults --rerun":         "cannot contain --rerun",
		"# lockrun: default -b a":             "unrecognised",
		"# lockrun defaults -b a":             "malformed",
		"@daily z # lockrun: defaults -b new": "on a line of its own",
	} {
		out, findings := Wrap(comment+"\n@daily a\n@daily b # lockrun: --key b", options)
		if out != "" || len(findings) != 1 || findings[0].Line != 1 || !strings.Contains(findings[0].Text, want) {
			t.Errorf("%s: got %q, %v", comment, out, findings)
		}
	}
}

func TestAdoptedKeys(t *testing.T) {
	for command, want := range map[string]string{
		"cd /srv/shop && venv/bin/python manage.py send_invoices": "send_invoices",
		"python3.11 /srv/manage.py clearsessions --days 3":        "clearsessions",
		"php /srv/artisan schedule:run":                           "schedule-run --slots 60",
		"bash -lc 'bundle exec rake reports:send'":                "reports-send",
		"cd ~/bot && npm run digest":                              "npm-digest",
		"restic backup /srv/shared":                               "restic-backup",
		"/usr/local/bin/Backup.sh --full":                         "backup-full",
		"/opt/crm/run.sh":                                         "crm-run",
		"mkdir -p out && java -jar /opt/reports.jar":              "reports",
		"bash -o pipefail -c 'pg_dump shop | gzip'":               "pg_dump",
		">file": "job",

		"mysqldump -p hunter shop":                              "mysqldump",
		"cd /srv/hunter2 && ./run.sh hunter":                    "run",
		"curl https://me:hunter@shop.example/cron.php?k=hunter": "shop-example-cron",
		"wget -qO- https://ping.example/hunter":                 "ping-example",
	} {
		if source, _ := Adopt("@daily "+command, bare()); !strings.HasSuffix(source, "\n# lockrun: --key "+want+"\n@daily "+command+"\n") {
			t.Errorf("got %q, want the key %s", source, want)
		}
	}
}

func TestAdopt(t *testing.T) {
	old := mustWrap(t, "@daily a 'x y' %in\n@hourly b # lockrun: --attempts 1", optionsWith(t, "--timeout", "10m"))
	a, b := keysIn(t, "@daily a 'x y' %in")[0], keysIn(t, "@hourly b")[0]
	prefixed := options
	prefixed.Prefix = "eu/"

	const kept = "@reboot up\n@daily tidy # lockrun: skip\n@daily lockrun -b prod -k dump -- mine\n" +
		"@daily lockrun -b prod -k far --schedule 'CRON_TZ=Asia/Tokyo @daily' -c far\n"

	for name, c := range map[string]struct {
		o          Options
		text, want string
	}{
		"plain jobs": {
			optionsWith(t, "--hook", "failed=mail -s 'it'"), kept + "@daily dump a\n# lockrun: --key dump-3\n@daily c\n@daily dump b",
			`# lockrun: defaults -b prod --hook 'failed=mail -s '\''it'\'''` + "\n\n" + kept +
				"# lockrun: --key dump-2\n@daily dump a\n# lockrun: --key dump-3\n@daily c\n# lockrun: --key dump-4\n@daily dump b\n",
		},
		"converted jobs": {
			bare(), old,
			"# lockrun: defaults -b prod --timeout 10m\n\n# lockrun: --key " + a + "\n@daily a 'x y' %in\n" +
				"# lockrun: --key " + b + "\n@hourly b # lockrun: --attempts 1\n",
		},
		"both, with other options": {
			optionsWith(t, "--timeout", "1h"), old + "@daily c",
			"# lockrun: defaults -b prod --timeout 1h\n\n# lockrun: --key " + a + " --timeout 10m\n@daily a 'x y' %in\n" +
				"# lockrun: --key " + b + " --timeout 10m\n@hourly b # lockrun: --attempts 1\n# lockrun: --key c\n@daily c\n",
		},
		"a new prefix": {
			prefixed, mustWrap(t, "@hourly b", options) + "@daily c",
			"# lockrun: defaults --prefix eu/ -b prod\n\n# lockrun: --key " + b + " --prefix ''\n@hourly b\n# lockrun: --key c\n@daily c\n",
		},
		"existing defaults": {
			options, "# lockrun: defaults -b test --ttl 5m\n@daily c",
			"# lockrun: defaults -b prod --ttl 5m --standby 15m\n# lockrun: --key c\n@daily c\n",
		},
	} {
		source, findings := Adopt(c.text, c.o)
		if source != c.want {
			t.Errorf("%s: got %v and\n%s\nwant\n%s", name, findings, source, c.want)
		}

		// No locked job may change, and adopting the installed crontab must reproduce the source.
		next := mustWrap(t, source, bare())
		changes, findings := Compare(c.text, next, bare())
		for _, change := range changes {
			if !strings.HasPrefix(change.Detail, "gets a lock") || len(findings) > 0 {
				t.Errorf("%s: %+v, %v", name, change, findings)
			}
		}
		for _, o := range []Options{bare(), c.o} {
			if again, _ := Adopt(next, o); again != source {
				t.Errorf("%s: adopting again gives a different source:\n%s", name, again)
			}
		}
	}
}

func TestAdoptAddsTTLAndStandby(t *testing.T) {
	for _, c := range []struct{ options, text, want string }{
		{"", "@daily a", "--ttl 10m --standby 30m"},
		{"--timeout 1h", "@daily a", "--ttl 10m --timeout 1h --standby 2h"},
		{"--timeout 1h", "@daily a\n@daily b # lockrun: --timeout 5h --ttl 1m", "--ttl 10m --timeout 1h --standby 10h"},
		{"--timeout 1m --ttl 1h", "@daily a", "--ttl 1h --timeout 1m --standby 3h"},
		{"--standby 3h", "@daily a", "--ttl 10m --standby 3h"},
		{"--replace", "@daily a", "--ttl 10m --replace"},
		{"", "LOCKRUN_TTL=2m\n@daily a", "--standby 6m"},
		{"", mustWrap(t, "@daily a", options) + "@daily b", ""},
	} {
		o := optionsWith(t, strings.Fields(c.options)...)
		o.Prefix = "shop/"

		source, findings := Adopt(c.text, o)
		if want := strings.TrimSpace("# lockrun: defaults --prefix shop/ -b prod "+c.want) + "\n"; !strings.HasPrefix(source, want) || len(findings) > 0 {
			t.Errorf("%s with %q: got %v and\n%s", c.text, c.options, findings, source)
		}
	}
}

func TestAdoptionWarnsOfNewKeysWithoutAPrefix(t *testing.T) {
	_, findings := Adopt("@daily /srv/shop/bin/backup.sh\n@daily report", options)
	if got := warningsIn(findings); len(got) != 1 || !strings.HasPrefix(got[0], `4: unprefixed keys like "backup" may collide`) {
		t.Errorf("got %v", findings)
	}

	if _, findings := Adopt(mustWrap(t, "@daily report", options), options); len(findings) > 0 {
		t.Errorf("got %v, want no findings for a converted job, whose key must not change", findings)
	}
}

func TestChanges(t *testing.T) {
	old := mustWrap(t, "A=1\nB=1\n@reboot up\n@daily a # lockrun: -k a\n@daily b 1 # lockrun: -k b\n@daily c # lockrun: -k c\n"+
		"@daily d # lockrun: -k d\n", options) + "@daily e\n@weekly by-hand hunter2\n"
	next := mustWrap(t, "A=hunter2\n@daily a # lockrun: -k a\n@daily b 2 # lockrun: -k b --ttl 5m\n@hourly c # lockrun: -k c\n"+
		"@daily e # lockrun: -k e\n@hourly f # lockrun: -k f\n", options)

	var got []string
	changes, findings := Compare(old, next, options)
	for _, c := range changes {
		got = append(got, fmt.Sprint(c.Kind, " ", c.Name, ": ", c.Detail))
	}

	want := []string{
		"changed b: command, --ttl", "changed c: times, now @hourly", "changed e: gets a lock", "new f: @hourly",
		"gone up: @reboot, without a lock", "gone d: @daily", "gone by-hand: @weekly, without a lock",
		"changed A: environment variable", "gone B: environment variable",
	}
	if !slices.Equal(got, want) || len(findings) > 0 {
		t.Errorf("got %q, %v", got, findings)
	}
}

func TestCompareDetectsKeyAndStoreChanges(t *testing.T) {
	const job, named = "@daily manage.py send --days 1\n", "# lockrun: --key send\n"
	hashed := `write "# lockrun: --key ` + keysIn(t, job)[0] + `" above`

	for _, c := range []struct{ old, next, finding string }{
		{job, "@daily manage.py send --days 2", hashed},
		{job, "@hourly manage.py send --days 2", hashed},
		{job, "@daily wrapper manage.py send --days 1", hashed},
		{job, job + "@hourly manage.py send --days 1", hashed},
		{job, named + job, hashed},
		{"DB=a\n@daily dump $DB", "DB=b\n@daily dump $DB", "--key dump-"},
		{named + job, job, `--key send"`},
		{named + job, "# lockrun: --key other\n@daily manage.py send --days 2", `--key send"`},
		{named + job, named + "@hourly inserted\n" + job, `--key send"`},
		{named + job, "# lockrun: defaults --prefix eu/\n" + named + job, `--key send --prefix ''"`},
		{"# lockrun: defaults --prefix eu/\n" + named + job, "# lockrun: defaults --prefix eu/\n" + job, `--key send"`},
		{"@daily lockrun -b prod -k send -- manage.py send --days 1", job, `--key send"`},
		{named + job, "# lockrun: --key send -b other\n" + job, "moves the job to another store"},

		{named + job, named + "@hourly manage.py send --days 2", ""},
		{named + job, "# lockrun: --key send -b prod -b other\n" + job, ""},
		{named + job, named + job + "# lockrun: --key more\n@hourly manage.py send --days 1", ""},
		{named + job, "# lockrun: --key clean\n@daily manage.py clean --days 1", ""},
		{job, "@hourly manage.py send --days 1", ""},
		{job, "@hourly manage.py clean", ""},
		{job, "@daily backup", ""},
	} {
		_, findings := Compare(mustWrap(t, c.old, options), mustWrap(t, c.next, options), options)
		if (len(findings) == 0) != (c.finding == "") || !strings.Contains(fmt.Sprint(findings), c.finding) {
			t.Errorf("from\n%s\nto\n%s\ngot %v, want %s", c.old, c.next, findings, c.finding)
		}
	}
}
