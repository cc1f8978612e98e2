package crontab

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
)

var options = Options{Zone: "Europe/Berlin", Program: "/opt/lockrun"}

// optionsWith returns the default test options with the run flags in words added.
func optionsWith(t *testing.T, words ...string) Options {
	flags, err := config.ParseFlags(words)
	if err != nil {
		t.Fatal(err)
	}

	o := options
	o.Jobs.Flags = flags.Over(o.Jobs.Flags)
	return o
}

func optionsFor(h Host) Options {
	o := options
	o.Host = h
	return o
}

func withoutWarnings(findings []Finding) []Finding {
	return slices.DeleteFunc(findings, func(f Finding) bool { return f.Severity == Warning })
}

func keysIn(t *testing.T, text string) (keys []string) {
	t.Helper()
	out, findings := Wrap(text, options)
	if len(withoutWarnings(findings)) > 0 {
		t.Fatalf("%s: %v", text, findings)
	}

	for _, m := range regexp.MustCompile(`--key (\S+)`).FindAllStringSubmatch(out, -1) {
		keys = append(keys, m[1])
	}
	return keys
}

func TestWrap(t *testing.T) {
	const kept = "# comment\n\nTZ = 'Asia/Tokyo'\n@reboot start\n0 0 31 2 * never\n# lockrun: skip\n# why\n0~5 * * * * local\n" +
		"L=/usr/bin/lockrun -b prod --wait 1h\n@daily $L -k a -- x\n@daily runitor -- lockrun -k b --wait 1h -- x\n" +
		"@daily bash -lc 'cd /srv && lockrun -k c --wait 1h -- x'\n"
	const job = " 0  2 * * *\tbackup.sh 'a b' \\%F >out%in%put"
	const want = " 0  2 * * *\t/opt/lockrun --key backup-4f526202 -b prod --about backup.sh --wait 30s --standby 30s " +
		`--schedule 'CRON_TZ=Europe/Berlin 0 2 * * *' -c 'backup.sh '\''a b'\'' \%F >out'%in%put` + "\n"

	for _, text := range []string{kept + job, kept + want, "\ufeff" + strings.ReplaceAll(kept+job+"\n", "\n", "\r\n")} {
		if got, findings := Wrap(text, options); got != kept+want || len(findings) > 0 {
			t.Errorf("got %v and\n%s", findings, got)
		}
	}
}

func TestDirectiveEndsAtCommentedOutJob(t *testing.T) {
	for comment, wrapped := range map[string]int{
		"#0 3 * * * clean":          1,
		"## @daily clean":           1,
		"# 1 file a day, each host": 0,
		"# @ops: on each host":      0,
		"# 0 3 * * *":               0,
		"#":                         0,
	} {
		if keys := keysIn(t, "# lockrun: skip\n"+comment+"\n@daily backup\n"); len(keys) != wrapped {
			t.Errorf("below %q: got the keys %q", comment, keys)
		}
	}
}

func TestKeysNameTheProgram(t *testing.T) {
	for command, want := range map[string]string{
		"cd /srv && MODE=full nice -n 10 ./Report.py":   "report",
		"flock -n /run/x.lock timeout 5m rsync a b":     "rsync",
		"sudo -u app php /srv/artisan schedule:run":     "artisan",
		"mysqldump -psecret db | gzip >$(date).gz":      "mysqldump",
		"env 'PASS=a secret' job":                       "env",
		"bash -c 'test -e x && sync-all'":               "sync-all",
		"find /var/lib/lockrun -mtime +7":               "find",
		"lockrun check a --succeeded-within 1h && load": "load",
		">file": "job",
	} {
		keys := keysIn(t, "@daily "+command)
		if len(keys) != 1 || !regexp.MustCompile("^"+want+"-[0-9a-f]{8}$").MatchString(keys[0]) {
			t.Errorf("%s: got %q, want %s", command, keys, want)
		}
	}
}

func TestKeysDifferForDifferentJobs(t *testing.T) {
	wrapped, _ := Wrap("@daily b", options)
	keys := keysIn(t, wrapped+"@daily b\n@daily a\n@hourly a\n@hourly a")
	for _, text := range []string{"@daily a 1", "@daily a 2", "@daily a 2%x", "D=1\n@daily a $D", "D=2\n@daily a $D"} {
		keys = append(keys, keysIn(t, text)...)
	}

	slices.Sort(keys)
	if len(slices.Compact(keys)) != 10 {
		t.Errorf("got %q", keys)
	}
}

func TestKeysAgreeAcrossHosts(t *testing.T) {
	one := keysIn(t, "@daily a\n@daily b\n@hourly b")
	other := keysIn(t, "MAILTO=web-2\n@hourly b\n@daily b\n5 0 * * *  a ")

	slices.Reverse(other)
	if !slices.Equal(one, other) {
		t.Errorf("keys differ between hosts: %q and %q", one, other)
	}
}

func TestInvalidLinesAreFatal(t *testing.T) {
	for line, want := range map[string]string{
		"61 * * * * x":                       "minute",
		"* * * * x y":                        "day of the week",
		"* * * * *":                          "no command",
		"0 0 1 * * ? x":                      "more than five",
		"0 0 * * 5#2 x":                      "each week",
		"0~30 2 * * * x":                     "each host picks a different random time.*skip",
		"@daily root x":                      "--system",
		"@daily " + strings.Repeat("x", 950): "too long for cron",
	} {
		out, findings := Wrap("@daily fine\n"+line, options)
		if out != "" || len(findings) != 1 || findings[0].Line != 2 || !regexp.MustCompile(want).MatchString(findings[0].Text) {
			t.Errorf("%.40s: got %q, %v", line, out, findings)
		}
	}
}

func TestCronTZIsAppliedWithWarning(t *testing.T) {
	out, findings := Wrap("CRON_TZ=Asia/Tokyo\n@daily a\n@daily b", options)
	if strings.Count(out, "'CRON_TZ=Asia/Tokyo @daily'") != 2 || len(findings) != 1 {
		t.Errorf("got %v and\n%s", findings, out)
	}
}

func TestSystemLineWithoutUserIsFatal(t *testing.T) {
	system := options
	system.System = true

	for _, command := range []string{"cd /srv && ./tick", "[ -x a ] && a", "(cd /srv; a)", "if a; then b; fi", "backup && upload"} {
		if out, findings := Wrap("@daily "+command, system); out != "" || !strings.Contains(fmt.Sprint(findings), "is not a user") {
			t.Errorf("%s: got %q, %v", command, out, findings)
		}
	}
}

// supercronic applies one set of variables to the whole file, and reports every non-zero exit code
// as a failure.
func TestSupercronic(t *testing.T) {
	const text = "DB=a\n28 19 * * * dump $DB\nCRON_TZ=Asia/Tokyo\nDB=b\n"
	supercronic := optionsFor(Host{Cron: Supercronic})

	out, findings := Wrap(text, supercronic)
	for _, want := range []string{"'CRON_TZ=Asia/Tokyo 28 19 * * *'", "--exit-code skipped=0 --exit-code done=0", "--key " + keysIn(t, text)[0]} {
		if !strings.Contains(out, want) {
			t.Errorf("%s lacks %s", out, want)
		}
	}
	if findings = append(findings, Check(out, supercronic)...); len(findings) > 0 {
		t.Errorf("got %v", findings)
	}

	forDebian, _ := Wrap(text, options)
	if got := fmt.Sprint(Check(forDebian, supercronic)); !strings.Contains(got, "cron uses Asia/Tokyo") {
		t.Errorf("Check returned %s, want a time zone finding", got)
	}

	if own, _ := Wrap("@daily a # lockrun: --exit-code done=9", supercronic); strings.Contains(own, "done=0") {
		t.Errorf("got %s", own)
	}
}

func TestCheck(t *testing.T) {
	const run = "0 0 * * * lockrun -b prod -k k --wait 1h "
	for text, want := range map[string]string{
		run + "--schedule @daily -- a $(date) >>log 2>&1":          "",
		run + "-c 'a | b >file' >/dev/null || true":                "",
		"LOCKRUN_CATCH_UP=7d\n" + run + "--schedule @weekly -- a":  "",
		"@daily cd /srv && . ./env && lockrun -k k --wait 1h -- a": "",
		"@daily t=$(lockrun acquire -k k) && a":                    "",

		"@daily a":                                  "no lock",
		run + "-- a | gzip >file":                   `"gzip" runs outside`,
		run + "-- a; b":                             `"b" runs outside`,
		run + "-- a && b":                           `"b" runs outside`,
		run + "-- a || b":                           `"b" runs outside`,
		run + "-- a >file":                          `truncates "file"`,
		run + "-- MODE=x a":                         "a shell builtin or a variable assignment",
		run + "-- (a; b)":                           "cannot parse the shell command",
		run + "-c 'date +%F'":                       `escape each one as \%`,
		run + "--lockfile=x -- a":                   "an unrelated tool",
		run + "--schedule @hourly -- a":             "differs from the line's time fields",
		"TZ=UTC\n" + run + "--schedule @daily -- a": "uses the time zone UTC",
	} {
		got := Check(text, options)
		if len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%s: got %v, want %q", text, got, want)
		}
	}
}

// FuzzQuoting unescapes a converted line as each cron implementation would, and checks how a real
// shell parses the result.
func FuzzQuoting(f *testing.F) {
	for _, s := range []string{`a`, `'a' "$b" #c`, `\%`, `\\%in`, `\\\%`, `\'`, `\\'\\`, `a\`, "`a` \xe9", `%'%\%`,
		`a  # it's%in`, `a\  #c`, `\\" #"`, "`a #c`", `a -c b`} {
		f.Add(s)
	}

	f.Fuzz(func(t *testing.T, s string) {
		hook := "failed=x" + s
		o := Options{Zone: "UTC", Program: "lockrun", Commands: options.Commands, Jobs: config.Jobs{Flags: config.Flags{"hook": {hook}}}}
		onlyPercent := strings.NewReplacer(`\\`, `\\`, `\%`, `%`).Replace

		for cron, toShell := range map[Cron]func(string) string{Vixie: unescape, Cronie: onlyPercent, Supercronic: strings.Clone} {
			o.Host.Cron = cron
			out, _ := Wrap("@daily x "+s, o)
			if strings.ContainsAny(s, "\r\n") || strings.Contains(strings.ToLower(s), "lock") || !strings.HasPrefix(out, "@daily lockrun") {
				return
			}

			before, after := "x "+s, out[len("@daily "):len(out)-1]
			var inputBefore, inputAfter string
			if !cron.literal() {
				before, inputBefore = cutInput(before)
				after, inputAfter = cutInput(after)
			}
			code, _ := cutComment(before)

			printed, err := exec.Command("sh", "-c", `lockrun() { printf '%s\n' "$@"; }; `+toShell(after)).Output()
			words := strings.Split(string(printed), "\n")
			if err != nil || !slices.Contains(words, hook) || words[len(words)-2] != toShell(code) || inputAfter != inputBefore {
				t.Errorf("%s: %s gives %q, %v", cron, out, words, err)
			}

			if undone, _ := Undo(out, o); undone != "@daily x "+s+"\n" {
				t.Errorf("%s: %s is undone to %q", cron, out, undone)
			}
		}
	})
}

func FuzzCrontab(f *testing.F) {
	f.Add("SHELL=/bin/bash\n*/5 1-3 * * mon a | b >c%in\n# lockrun: skip\n@daily d\r\n", false)
	f.Add("A=sh -c $A\nCRON_TZ=UTC\n@daily root $A ${B:-x}\n@daily app lockrun -k k --schedule @daily -- 'x", true)

	f.Add("#Ansible: a\n# lockrun: --key k\n@daily flock l sh -c 'a >f &' # lockrun: ok\n@daily su -c 'b f' 2>>log", false)

	f.Add("# lockrun: defaults -b a --prefix p/\n@daily if a; then b; fi | c\n@daily lockrun -k k --schedule @daily -c d", false)

	f.Add("0\u00a02 * * * a b\n0 2 *\u3000* * c d\n@daily\u202fe\n\u2028\n0\v2\f* * *\u0085f g h", false)
	f.Add("0 \u200b2 * * * root\u00a0a\n\ufeff@daily b\u2060 c\n#\u00a0lockrun:\u00adskip\nA\u00a0=\xa0b\n0 \u00a02 * * * d e", true)
	f.Add("@daily python3 1.py --token a | bash -s Qx7LmZp4Vt9Kd2abc\n@daily nice sh -c a://b:c@d # lockrun: --key k", false)

	f.Fuzz(func(t *testing.T, text string, system bool) {
		o := options
		o.System = system

		Undo(text, o)

		Lines(text, o)
		Adopt(text, o)

		once, _ := Wrap(text, o)
		Compare(text, once, o)
		if twice, findings := Wrap(once, o); twice != once {
			t.Errorf("converting %q again gives %q, %v", once, twice, findings)
		}
		if before, after := withoutWarnings(Check(text, o)), withoutWarnings(Check(once, o)); len(after) > len(before) {
			t.Errorf("conversion to %q added findings: %v", once, after)
		}
	})
}
