package crontab

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/proc/shellscript"
)

// flagsOfLine converts text and returns the last line's options up to --schedule, without the
// store, the default description and the key's hash.
func flagsOfLine(t *testing.T, text string, o Options) string {
	t.Helper()
	out, findings := Wrap(text, o)

	m := regexp.MustCompile(`/lockrun (.*) --schedule .*\n$`).FindStringSubmatch(out)
	if m == nil {
		t.Fatalf("%s gives %q, %v", text, out, findings)
	}
	return regexp.MustCompile(`( -b prod| --about a|-[0-9a-f]{8})`).ReplaceAllString(m[1], "")
}

func TestDefaultWaitAndStandby(t *testing.T) {
	for flags, want := range map[string]string{
		"":             "--wait 30s --standby 30s",
		"--standby 1h": "--wait 30s --standby 1h",
		"--attempts 3": "--wait 30s --attempts 3",
		"--wait 10m":   "--wait 10m --standby 30s",
		"--wait 0":     "--wait 0 --standby 30s",
		"--replace":    "--replace",
	} {
		if got := flagsOfLine(t, "* * * * * a", optionsWith(t, strings.Fields(flags)...)); !sameWords(strings.Fields(got), strings.Fields(want+" --key a")) {
			t.Errorf("with %q: got %s", flags, got)
		}
	}

	if got := flagsOfLine(t, "LOCKRUN_WAIT=5m\n* * * * * a", options); got != "--key a --standby 30s" {
		t.Errorf("got %s, want no --wait, which would override LOCKRUN_WAIT", got)
	}
}

func TestDirectivesSetOptions(t *testing.T) {
	o := optionsWith(t, "--standby", "1h", "--wait", "0", "--hook", "failed=x", "--hook", "lost=y")
	const hooks = "--hook failed=x --hook lost=y"

	for text, want := range map[string]string{
		"# lockrun: --key invoices --attempts 1\n@daily a":            "--wait 0 --standby 1h --attempts 1 " + hooks + " --key invoices",
		"@daily a # lockrun: -k=invoices":                             "--wait 0 --standby 1h " + hooks + " --key invoices",
		"#LOCKRUN:ok -b other # why\n\nA=1\n@daily a":                 "-b other --wait 0 --standby 1h " + hooks + " --key a",
		"# lockrun: --wait 1m\n@daily a # why # lockrun: --wait 2m":   "--wait 2m --standby 1h " + hooks + " --key a",
		"# lockrun: --replace --hook 'failed=z $A 5%'\n@daily a":      `--wait 0 --replace --hook 'failed=z $A 5'\%'' --hook lost=y --key a`,
		"# lockrun: --about \"it's a \\ b\"\n@daily a":                `--wait 0 --standby 1h --about 'it'\''s a \'' b' ` + hooks + " --key a",
		"# lockrun: --key b\n@daily b\n@daily a '# lockrun: --key c'": "--wait 0 --standby 1h " + hooks + " --key a",
		"# lockrun: --key b\n#@daily b\n# lockrun is great\n@daily a": "--wait 0 --standby 1h " + hooks + " --key a",
		"# lockrun --key b -- b\n# lockrun --wait is nice\n@daily a":  "--wait 0 --standby 1h " + hooks + " --key a",
		"@daily a%input # lockrun: --key b":                           "--wait 0 --standby 1h " + hooks + " --key b",
	} {
		got := strings.Fields(flagsOfLine(t, text, o))
		if !sameWords(got, strings.Fields(want)) {
			t.Errorf("%s\ngot  %s\nwant %s", text, got, want)
		}

		once, _ := Wrap(text, o)
		if twice, findings := Wrap(once, o); twice != once || strings.Contains(fmt.Sprint(findings), "changes to its options") {
			t.Errorf("%s: converting again gives %v", text, findings)
		}
	}

	o.Prefix = "eu/"
	if got := flagsOfLine(t, "@daily a # lockrun: --key b", o); !strings.HasPrefix(got, "--key eu/b ") {
		t.Errorf("with a prefix: %s", got)
	}
}

// sameWords compares a and b regardless of order, because a converted line lists its options in the
// order of the help.
func sameWords(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func TestDirectivesDoNotChangeGeneratedKeys(t *testing.T) {
	want := keysIn(t, "@daily a # why\n@daily b\n@hourly b")
	got := keysIn(t, "@daily a # why  # lockrun: ok\n@daily b # lockrun: --ttl 5m\n# lockrun: --wait 0\n@hourly b")

	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestTrailingSkipDirective(t *testing.T) {
	for _, line := range []string{
		"@daily tidy # lockrun: skip", "0~30 * * * * tidy #lockrun:skip, each host", "@daily tidy;# lockrun: skip",
		"@daily date +%F # lockrun: skip", "@daily for f (*) rm $f # lockrun: skip",
	} {
		if out, findings := Wrap(line, options); out != line+"\n" || len(findings)+len(Check(line, options)) > 0 {
			t.Errorf("%s: got %q, %v", line, out, findings)
		}
	}
}

func TestInvalidDirectives(t *testing.T) {
	for comment, want := range map[string]string{
		"# lockrun skip":                      "malformed",
		"# lockrun - ok":                      "malformed",
		"## lockrun: skip":                    "malformed",
		"# lock-run : skip":                   "malformed",
		"# lockrun --key a":                   "malformed",
		"# lockrun:":                          "unrecognised",
		"# lockrun: okay":                     "unrecognised",
		"# lockrun: key=crm-backup":           "unrecognised",
		"# lockrun: --kye a":                  "unknown option --kye",
		"# lockrun: --key":                    "needs a value",
		"# lockrun: --key a hunter2":          "not an option",
		"# lockrun: --key $HOST":              "single quotes",
		"# lockrun: --about 'hunter2":         "unclosed quote",
		"# lockrun: --ttl soon":               "not a duration",
		"# lockrun: --schedule @hourly":       "cannot contain --schedule",
		"# lockrun: --attempts 1 --retries 2": "--retries",
	} {
		for _, text := range []string{comment + "\n@daily a", "@daily a " + comment} {
			out, findings := Wrap(text, options)
			messages := fmt.Sprint(findings)

			if out != "" || len(findings) != 1 || findings[0].Line != 1 || !strings.Contains(messages, want) || strings.Contains(messages, "hunter2") {
				t.Errorf("%s: got %q, %v", text, out, findings)
			}
		}
	}

	if out, findings := Wrap("@daily a # lockrun: --ping https://h/a%20b", options); out != "" {
		t.Errorf("a directive that cron would truncate was accepted: %v", findings)
	}
}

func TestAbout(t *testing.T) {
	for command, want := range map[string]string{
		"cd /srv/shop && venv/bin/python manage.py send_digest": "manage.py send_digest in /srv/shop",
		"python3.11 /srv/manage.py drop_sessions --days 3":      "python3.11 manage.py drop_sessions",
		"sudo -u app php /srv/artisan schedule:run >/dev/null":  "/srv/artisan schedule:run",
		"bash -lc 'bundle exec rake reports:send'":              "bundle exec rake reports:send",
		"docker exec -u www cloud php occ files:scan":           "docker exec occ files:scan",
		"su app -c '/usr/local/bin/backup.sh weekly'":           "backup.sh weekly",
		"test -x c && perl -e 'sleep 9' && certbot -q renew":    "certbot",
		"/opt/crm/run.sh $(date)":                               "/opt/crm/run.sh",
		"wp --path=/srv/blog cron event run":                    "wp cron",
		"backup.sh -q --full":                                   "backup.sh --full",
		"./run.sh hunter":                                       "run.sh",
		">file":                                                 "",

		"mysqldump -u root -p hunter shop | gzip >shop.gz":      "mysqldump, gzip",
		"PGPASSWORD=hunter psql -c 'select hunter'":             "psql",
		"env TOKEN=hunter sync-crm hunter":                      "sync-crm",
		"notify hunter_two user:hunter":                         "notify",
		"sshpass -p hunter ssh host":                            "sshpass",
		"echo hunter | login":                                   "echo, login",
		"manage.py changepassword hunter":                       "manage.py changepassword",
		"manage.py $WORD":                                       "manage.py",
		"manage.py secrets":                                     "manage.py",
		"php -r hunter":                                         "",
		"curl https://me:hunter@shop.example/cron.php?k=hunter": "curl shop.example/cron.php",
		"curl https://hunter:hun/ter@shop.example/":             "curl",
		"wget -qO- https://ping.example/hunter":                 "wget ping.example",
	} {
		vars := assignmentsIn([]string{"WORD=hunter", "API_TOKEN=ecre"}).last()
		if got := about(shellscript.Read(command, vars.get), vars); got != want {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestWhatStaysOutsideTheQuotes(t *testing.T) {
	for _, c := range []struct {
		host       Host
		text, want string
	}{
		{text: "@daily a b  # why", want: "'a b'  # why"},
		{text: "@daily date +%F >f; b", want: "'date +'%F >f; b"},
		{host: Host{Cron: BusyBox}, text: "@daily date +%F >f; b # 5%", want: "'date +%F >f; b' # 5%"},
		{host: Host{Cron: Supercronic}, text: "@daily a $(date +%F)", want: "'a $(date +%F)'"},

		{text: "@daily a >>a.log 2>&1", want: "'a >>a.log 2>&1'"},
		{text: "MAILTO=\n@daily a >>a.log 2>&1", want: "'a >>a.log 2>&1' 2>>a.log"},
		{host: Host{NoMailer: true}, text: "@daily cd d && a &>~/a.log", want: "'cd d && a &>~/a.log' 2>>~/a.log"},
		{host: Host{NoMailer: true}, text: "@daily cd d && a 2>a.log", want: "'cd d && a 2>a.log'"},
		{host: Host{NoMailer: true}, text: "@daily mkdir /d; a 2>/d/a.log", want: "'mkdir /d; a 2>/d/a.log'"},
		{host: Host{NoMailer: true}, text: "@daily a 2>&1 >a.log", want: "'a 2>&1 >a.log'"},
		{host: Host{NoMailer: true}, text: "@daily a >dump 2>&1", want: "'a >dump 2>&1'"},
	} {
		out, _ := Wrap(c.text, optionsFor(c.host))
		if !strings.HasSuffix(out, " -c "+c.want+"\n") {
			t.Errorf("%s: got %s", c.text, out)
		}
		if undone, _ := Undo(out, options); undone != c.text+"\n" {
			t.Errorf("%s is undone to %s", out, undone)
		}
		if here, there := convertedKey.FindString(out), keysIn(t, c.text)[0]; here != "--key "+there {
			t.Errorf("%s: got %s, and %s on another host", c.text, here, there)
		}
	}
}

var convertedKey = regexp.MustCompile(`--key \S+`)

func TestLongLineOmitsExtras(t *testing.T) {
	out, findings := Wrap("@daily a "+strings.Repeat("x", 900), options)
	if out == "" || strings.Contains(out, "--about") {
		t.Errorf("got %q, %v", out, findings)
	}
}

func TestUndo(t *testing.T) {
	const newKey = "would change its key"

	for _, c := range []struct{ text, want, finding string }{
		{text: "@daily lockrun -k k --schedule @daily -- a 'b c' | d", want: "@daily a 'b c' | d", finding: newKey},
		{text: "@daily cd x && nice lockrun -k k ./a -- b%in", want: "@daily cd x && nice ./a -- b%in", finding: newKey},
		{text: "L=lockrun -b x\n@daily $L -k a -- a; $L -k b -- b", want: "L=lockrun -b x\n@daily a; b", finding: newKey},
		{text: `@daily lockrun -c "a $B" -k k >>log`, want: `@daily /bin/sh -c "a $B" >>log`, finding: newKey},
		{text: "@daily lockrun -k mine -c 'a | b'", want: "@daily a | b", finding: newKey},
		{text: "@daily lockrun -k mine -c a # lockrun: --key mine", want: "@daily a # lockrun: --key mine"},
		{text: "# lockrun skip\n0~5 * * * * a\n@daily b"},
		{text: "@daily t=$(lockrun acquire -k k) && a", finding: "lockrun was not removed"},
		{text: "@daily sh -c 'lockrun -k k -- a'", finding: "lockrun was not removed"},
	} {
		got, findings := Undo(c.text, options)
		if got != cmp.Or(c.want, c.text)+"\n" || len(findings) != min(len(c.finding), 1) || !strings.Contains(fmt.Sprint(findings), c.finding) {
			t.Errorf("%s: got %q, %v", c.text, got, findings)
		}
	}
}
