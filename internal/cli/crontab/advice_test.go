package crontab

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

const (
	adviceSkip = `write "# lockrun: skip" in place of any key`
	adviceTest = "if the test picks one host, or every host needs the job, " + adviceSkip
	adviceDate = "could skip the work and record a success, or do the work for the wrong date; see docs/choosing.md#a-month-end-job"
	adviceTick = `tick=$(date -d "${LOCKRUN_RUN_ID:-now}" +\%FT\%T) || exit;`
)

// adviceCase is a crontab that draws a warning, and the result of following that warning literally.
type adviceCase struct {
	host          Host
	before        string
	advice        string // a part of the warning
	after         string // "" if each key is replaced with "skip"
	failsWithWork bool   // the last line of after must exit non-zero if, and only if, "work" fails
}

// keyed returns a daily job as --adopt writes it.
func keyed(command string) string { return "# lockrun: --key k\n@daily " + command }

func adviceCases(t *testing.T) []adviceCase {
	const (
		bash, ok = "SHELL=/bin/bash\n", " # lockrun: ok"
		byHand   = "@daily lockrun -b prod -k k --schedule @daily "
		pair     = "0 1 * * * a # lockrun: -k a\n0 1 * * * b # lockrun: -k b"
	)
	debian, busyBox := hostWith(t, "cron"), Host{Cron: BusyBox}

	cases := []adviceCase{
		{debian, byHand + "-- a", "full path", strings.Replace(byHand, "lockrun", "/usr/local/bin/lockrun", 1) + "-- a", false},
		{debian, keyed("backup /bin/a"), "add --system", "", false},
		{debian, keyed("a $(date +%F)"), `unquoted \%`, keyed(`a $(date +\%F)`), false},
		{busyBox, "0 2 * * * curl http://h/#top", "into a script", "0 2 * * * ./script", false},
		{busyBox, "0 2 */10 * * a", "list the days", "0 2 1,11,21 * * a", false},
		{debian, "CRON_TZ=Asia/Tokyo\n@daily a", "remove CRON_TZ", "@daily a", false},
		{busyBox, "LOCKRUN_TTL=5m\n@daily a", "use command-line options", "@daily a # lockrun: --ttl 5m", false},
		{debian, "RANDOM_DELAY=45\n@daily a", "use --splay", "@daily a # lockrun: --splay 45m", false},
		{debian, "SHELL=/usr/bin/php\n@daily a", "set SHELL=/bin/sh", "SHELL=/bin/sh\n@daily php a", false},
		{debian, keyed("work &>>out"), ">>FILE 2>&1 for &>>", keyed("work >>out 2>&1"), true},
		{debian, keyed("source ./env; a"), "set SHELL=/bin/bash if every host has bash", bash + keyed("source ./env; a"), false},

		{debian, keyed("logrotate c"), "only if any one host can do all of the work", keyed("logrotate c") + ok, false},
		{debian, keyed("pgrep -f worker || worker"), adviceTest, "", false},
		{debian, keyed("pgrep -f bill.py || bill.py"), "move the whole command into a script", keyed("./nightly"), false},
		{debian, "# lockrun: --key bill\n" + `@daily [ -n "$(ps ax | grep bill | grep -v grep)" ] || bill`,
			"a script name, key and prefix that the search does not match", keyed("./nightly"), false},
		{debian, "# lockrun: skip\n" + byHand + "-c a", "on this line only", "# lockrun: skip\n@daily a", false},
		{debian, byHand + "-c 'logrotate c'", "edit the source file", "# lockrun: skip\n@daily logrotate c", false},
		{debian, "@daily lockrun -k k --schedule @daily -- a", "add -b NAME", byHand + "-- a", false},
		{debian, "@daily lockrun -b prod -k k -- a", "add --schedule '@daily', unless another line has the same key and times", byHand + "-- a", false},
		{debian, "# lockrun: defaults -b prod\n@daily lockrun -k k -- a", `replace the lockrun call with the job's command, without the quotes that -c needed, and write "# lockrun: --key k"`,
			"# lockrun: defaults -b prod\n" + keyed("a"), false},
		{debian, "# lockrun: defaults -b prod\n@daily test -e /etc/primary && lockrun -k k -- a", "again; add --schedule '@daily'",
			"@daily test -e /etc/primary && lockrun -k k -b prod --schedule '@daily' -- a", false},
		{debian, "@daily ./leads && lockrun -b prod -k k --schedule @daily -- a", "keep any test that picks the host in front of lockrun",
			"# lockrun: skip\n@daily ./leads && lockrun -b prod -k k --schedule @daily -- a", false},
		{debian, byHand + "-- a >out", "pass the whole command line", byHand + "-c 'a >out'", false},
		{debian, byHand + "-- work || echo failed", `first read "hides the job's failure"`,
			byHand + "-c '{ work; rc=$?; (exit $rc); } || echo failed; exit $rc'", false},
		{debian, keyed("php artisan schedule:run"), "--slots 60", keyed("php artisan schedule:run # lockrun: --slots 60"), false},

		{debian, "@daily flock l a\n@daily flock l b", "--with NAME --wait 1h",
			"@daily flock l a # lockrun: --with l --wait 1h\n@daily flock l b # lockrun: --with l --wait 1h", false},
		{debian, "0 1 * * * work >./d.sql\n0 2 * * * wc ./d.sql", "join the two commands with &&", "0 1 * * * work >./d.sql && wc ./d.sql", true},
		{debian, "@daily a # lockrun: -k k\n@daily b # lockrun: -k k", "change the key", pair, false},
		{debian, byHand + "-- a\n" + byHand + "-- b", "give one of them its own --key",
			byHand + "-- a\n@daily lockrun -b prod -k b --schedule @daily -- b", false},
		{debian, byHand + "--catch-up 7d -- a\n" + byHand + "-- b", "docs/catch-up.md#catch-up-after-a-reboot",
			byHand + "--catch-up 7d -- a\n@daily lockrun -b prod -k b --schedule @daily -- b", false},
		{debian, "# lockrun: defaults --prefix eu/\n" + pair + " --with a", `write "eu/a", and add "# lockrun: --wait 1h" to both jobs`,
			"# lockrun: defaults --prefix eu/\n0 1 * * * a # lockrun: -k a --wait 1h\n0 1 * * * b # lockrun: -k b --with eu/a --wait 1h", false},
		{debian, "# lockrun: defaults --with db\n" + pair, `add "# lockrun: --wait 1h"`,
			"# lockrun: defaults --with db\n" + strings.ReplaceAll(pair, "0 1 *", "# lockrun: --wait 1h\n0 1 *"), false},
		{debian, "* * * * * flock -n l a\n@daily flock l b",
			`add "# lockrun: --with NAME --wait 2m" to this job and "# lockrun: --with NAME --wait 1h" to line 2, where`,
			"* * * * * flock -n l a # lockrun: --with l --wait 2m\n@daily flock l b # lockrun: --with l --wait 1h", false},
		{debian, "# lockrun: defaults --prefix eu/\n*/5 * * * * a # lockrun: -k a\n@daily b # lockrun: -k b --with a",
			`write "eu/a", and add "# lockrun: --wait 1h" to this job and "# lockrun: --wait 10m" to line 2`,
			"# lockrun: defaults --prefix eu/\n*/5 * * * * a # lockrun: -k a --wait 10m\n@daily b # lockrun: -k b --with eu/a --wait 1h", false},
		{debian, "@daily a # lockrun: --with db,cdn", "repeat the option", "@daily a # lockrun: --with db --with cdn", false},

		{debian, keyed("work && grep ERROR /dev/null"), `write "{ grep ... || test $? = 1; }"`, keyed("work && { grep ERROR /dev/null || test $? = 1; }"), true},
		{debian, keyed("work | grep -v fine"), `other commands must still be able to fail, so if every host has bash, set SHELL=/bin/bash, and start the command with "set -o pipefail;"`,
			bash + keyed("set -o pipefail; work | { grep -v fine || test $? = 1; }"), true},
		{debian, keyed("work && [ -s dump ] && upload"), `add "# lockrun: ok"; then, unless a false condition is a real failure`, keyed("work && [ -s dump ] && upload") + ok, false},
		{debian, keyed("test -s /etc/passwd && work"), `add "# lockrun: ok"; then, unless a false condition is a real failure`, keyed("test -s /etc/passwd && work") + ok, true},
		{debian, keyed("grep -q root /etc/passwd && work"), `real failure, write "if TEST; then COMMAND; fi"`,
			keyed("if grep -q root /etc/passwd; then work; fi") + ok, true},
		{debian, keyed("work | grep -q new && upload"), `out=$(PROGRAM) && if echo "$out" | TEST; then COMMAND; fi`,
			keyed(`out=$(work) && if echo "$out" | grep -q new; then upload; fi`) + ok, true},
		{debian, "ON=1\n" + keyed(`[ $ON = 1 ] && a`), `if not, write "if TEST`, "ON=1\n" + keyed(`if [ $ON = 1 ]; then a; fi`), false},
		{debian, keyed(`[ $(date +\%d -d tomorrow) = 01 ] && work`), adviceDate,
			keyed(adviceTick + ` if [ $(date +\%d -d "+1 day $tick") = 01 ]; then work; fi`), true},
		{debian, keyed(`if [ $(date +\%u) = 6 ]; then work; fi`), adviceDate, keyed(adviceTick + ` if [ $(date -d "$tick" +\%u) = 7 ]; then work; fi`), true},
		{debian, keyed("work &"), "remove the &", keyed("work"), true},
		{debian, keyed("screen -dmS a work"), "run it in the foreground", keyed("work"), true},
		{debian, keyed("work | gzip >f"), "set -o pipefail;", bash + keyed("set -o pipefail; work | gzip >f"), true},
		{debian, keyed("sh -c 'work | gzip >f'"), "bash -o pipefail -c", keyed("bash -o pipefail -c 'work | gzip >f'"), true},
		{debian, keyed("work | grep -v fine | cat"), "where it writes to a pipe",
			bash + keyed("set -o pipefail; work | { grep -v fine || test $? = 1; } | cat"), true},

		{debian, "@daily a # lockrun: --standby 1h --timeout 1h", "use --standby 2h", "@daily a # lockrun: --standby 2h --timeout 1h", false},
		{Host{Cron: Supercronic}, "@daily a # lockrun: --standby 1h", "lockrun pause --host", "@daily a # lockrun: --standby 1h" + ok, false},
		{debian, "@daily cd /releases/1 && a", "--key NAME", keyed("cd /releases/1 && a"), false},
		{debian, "@daily a --node web-1", "if every host needs the job, " + adviceSkip, "# lockrun: skip\n@daily a --node web-1", false},
		{debian, "@daily a\n@daily a", "a key of its own", "@daily a # lockrun: --key a\n@daily a # lockrun: --key b", false},
		{debian, "APP_ENV=staging\n@daily /a", "add --prefix NAME/", "# lockrun: defaults --prefix staging/\nAPP_ENV=staging\n@daily /a", false},
		{debian, "#Ansible: a\n@daily a", "in that tool's configuration", "#Ansible: a\n" + byHand + "-- a", false},
		{debian, "#Ansible: a\n# lockrun: skip\n@daily a", "to the end of the task's", "#Ansible: a\n@daily a # lockrun: skip", false},
		{debian, "# lockrun: skip\n" + keyed("a"), "remove it", keyed("a"), false},
		{debian, "@daily a\u00a0# lockrun: skip", "an ASCII space", "@daily a # lockrun: skip", false},
		{debian, byHand + "-c 'a # lockrun: ok'", "move it to a line of its own", "# lockrun: ok\n" + byHand + "-c a", false},
		{debian, byHand + "-- a # lockrun: --timeout 1h", "edit the line", byHand + "--timeout 1h -- a # lockrun: --timeout 1h", false},
		{debian, "LOCKRUN_TTL=soon\n@daily a", "LOCKRUN_TTL", "LOCKRUN_TTL=5m\n@daily a", false},
		{debian, keyed("work " + strings.Repeat("x", 900)), "move the command into a script, and keep its key", keyed("./script"), false},
		{debian, "@daily a # lockrun: -b other", "define it", "@daily a # lockrun: -b redis://h", false},
		{debian, "@daily a # lockrun: --ping https://u:p@h/a", `under [jobs."KEY"]`, "@daily a", false},
		{debian, "# lockrun: defaults --ping https://h/a\n" + pair, "its own", "# lockrun: defaults --ping https://h/a\n" + pair + " --ping https://h/b", false},
		{debian, "MAILTO=\"\"\n@daily a", "--hook unavailable=", "MAILTO=\"\"\n@daily a # lockrun: --hook unavailable=page", false},
		{debian, byHand + "-- a 2>/dev/null", "into -c", byHand + "-c 'a 2>/dev/null'", false},
		{debian, "@reboot a # lockrun: -k k", "remove the comment", "@reboot lockrun -k k -- a", false},
		{debian, "@daily a\n# lockrun: skip", "or remove it", "@daily a", false},
		{debian, keyed("dump >d.sql 2>/a.log # lockrun: --keep-output 1KB"), "redirections of data into a script",
			keyed("./script >>/a.log 2>&1 # lockrun: --keep-output 1KB --live-output"), false},

		{debian, keyed("tar czf /b/etc.tgz /etc"), adviceSkip, "", false},
		{debian, keyed("restic backup /mnt"), "only if the files are on shared storage", keyed("restic backup /mnt") + ok, false},
		{debian, keyed("ssh db a # lockrun: --attempts 2"), `add "# lockrun: --attempts 1"`, keyed("ssh db a # lockrun: --attempts 1"), false},
		{debian, keyed("docker exec web a # lockrun: --attempts 2"), "(with -b, --key and --schedule; for ssh, quote the whole remote command; see docs/containers.md) and " + adviceSkip,
			"# lockrun: skip\n@daily docker exec web lockrun -b prod --key k --schedule @daily -- a", false},
	}

	for _, options := range []string{"", "--name x "} {
		cases = append(cases, adviceCase{debian, keyed("docker run " + options + "-d a"), `or else add "# lockrun: --attempts 1"`,
			keyed("docker run " + options + "a # lockrun: --attempts 1"), false})
	}

	// Each of these tests is an ordinary way to pick a host or to protect data, so it must stay.
	for _, command := range []string{
		"if [ $(hostname) = db1 ]; then a; fi", "grep -q master /etc/role && a", "if [ -d data/live ]; then rsync -a --delete data/live/ copy/; fi",
		"test -e /etc/standby || a", "[ $(psql -Atc 'select pg_is_in_recovery()') = f ] && a", "if [ $(role) = primary ]; then a; fi",
		"if is-leader; then certbot renew; fi", "command -v a >/dev/null && a || true", `[ $(date +\%u) = 1 ] && is-leader && a`,
	} {
		cases = append(cases, adviceCase{debian, keyed(command), adviceTest, "", false})
	}
	return cases
}

// adviceFor returns all that --adopt, --apply and --check report about text, and text's plans.
func adviceFor(text string, o Options) (advice string, plans []*plan) {
	converted, findings := Wrap(text, o)
	findings = append(findings, Check(converted, o)...)

	o.Prefix = "shop/"
	if !strings.Contains(text, "--prefix") && !strings.Contains(text, " lockrun -") {
		_, adopted := Adopt(text, o)
		findings = append(findings, adopted...)
	}
	for _, f := range findings {
		advice += f.Text + "\n"
	}

	o.Prefix = ""
	c := &converter{Options: o}
	_, jobs := c.parse(text)
	return advice, c.plan(jobs)
}

func TestFollowingAdvice(t *testing.T) {
	drawn := make([]bool, len(lintRules))

	for _, c := range adviceCases(t) {
		o := optionsFor(c.host)
		o.ForThisHost = c.advice == "define it"
		o.PathLacksLockrun = func(string) bool { return c.advice == "full path" }
		if o.ForThisHost || strings.Contains(c.before, " lockrun -") {
			o.Jobs.Flags = nil
		}

		advice, plans := adviceFor(c.before, o)
		if !strings.Contains(advice, c.advice) || strings.Contains(advice, "remove the test") {
			t.Errorf("%s\ngot  %swant %s", c.before, advice, c.advice)
		}
		for i, rule := range lintRules {
			drawn[i] = drawn[i] || slices.ContainsFunc(plans, func(p *plan) bool {
				return rule.appliesTo&p.kind() != 0 && rule.check(p, newJobIndex(plans)) != ""
			})
		}

		switch o.System = c.advice == "add --system"; {
		case o.System:
			c.after = c.before
		case c.after == "":
			c.after = strings.ReplaceAll(c.before, "--key k", "skip")
		}
		if advice, _ := adviceFor(c.after, o); advice != "" {
			t.Errorf("%s\nfollows the advice, but draws %s", c.after, advice)
		}

		if c.failsWithWork {
			_, command := cutTimes(c.after[strings.LastIndex(c.after, "\n")+1:])
			if healthy, failing := runsWell(t, command, "work", "true"), runsWell(t, command, "work", "exit 1"); !healthy || failing {
				t.Errorf("%s\nsucceeds: %v if the work succeeds, and %v if it fails", command, healthy, failing)
			}
		}
	}

	if i := slices.Index(drawn, false); i >= 0 {
		t.Errorf("no case follows the advice of lintRules[%d]", i)
	}
}

// runsWell reports whether a crontab command exits 0 when it is retried for 00:30 on Sunday,
// 31 March 2024 in Berlin. program is replaced with script.
func runsWell(t *testing.T, command, program, script string, env ...string) bool {
	if exec.Command("date", "-d", "tomorrow").Run() != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal("needs GNU date")
		}
		t.Skip("needs GNU date")
	}

	dir := t.TempDir()
	testutil.WriteFile(t, filepath.Join(dir, program), "#!/bin/sh\n"+script+"\n", 0o755)

	cmd := exec.Command("bash", "-c", unescape(command))
	cmd.Dir = dir
	cmd.Env = append([]string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TZ=Europe/Berlin", "LOCKRUN_RUN_ID=2024-03-30T23:30:00Z"}, env...)
	return cmd.Run() == nil
}

// An if statement would record a success for a job whose input is missing.
func TestAdviceMentionsRealFailuresBeforeARewrite(t *testing.T) {
	for condition, mayBeFailure := range map[string]bool{
		`test -s input`:                                      true,
		`grep -q ready input`:                                true,
		`[ $ON = 1 ]`:                                        true,
		`test -s input-$(date +\%F)`:                         true,
		`grep -q $(date +\%F) input`:                         true,
		`[ "$(tail -1 input)" = $(date +\%F) ]`:              true,
		`[ $(date -r input +\%F) = $(date +\%F) ]`:           true,
		`[ $(date +\%u) = 1 ] && test -s input`:              true,
		`[ $(date +\%u) = 1 ] && grep -q $(date +\%F) input`: true,

		`[ $(date +\%u) = 1 ]`:                          false,
		`cd /app && [ $(date +\%u) = 1 ]`:               false,
		`[ $(date +\%u) = 1 ] && [ $(date +\%H) = 02 ]`: false,
		`[ $(expr $(date +\%W) \% 2) = 0 ]`:             false,
		`date +\%u | grep -q 1`:                         false,
		adviceTick + ` [ $(date -d "$tick" +\%u) = 1 ]`: false,
	} {
		advice, _ := adviceFor("ON=1\n"+keyed(condition+" && work"), optionsFor(hostWith(t, "cron")))
		before, _, rewrites := strings.Cut(advice, "; then COMMAND; fi")
		// For a test of the clock alone, the if statement would only make a late retry succeed.
		needsRecipe := !mayBeFailure && !strings.Contains(condition, adviceTick)
		if rewrites == needsRecipe || (needsRecipe && !strings.Contains(advice, adviceDate)) || strings.Contains(before, "is a real failure") != mayBeFailure {
			t.Errorf("%s: a real failure is possible: %v, but the advice is %s", condition, mayBeFailure, advice)
		}
	}
}

// If each host has its own input, accepting the line would silently drop the other hosts' work.
func TestAdviceOffersToSkipBeforeAccepting(t *testing.T) {
	for _, command := range []string{"test -s /data/export && upload", "work && [ -s dump ] && upload"} {
		advice, _ := adviceFor(keyed(command), optionsFor(hostWith(t, "cron")))
		if before, _, _ := strings.Cut(advice, "# lockrun: ok"); !strings.Contains(before, "# lockrun: skip") {
			t.Errorf("%s: %s", command, advice)
		}
	}
}

// Accepting a line silences all its warnings, so a user who keeps the test must also be told that a
// backfill would read today's input.
func TestDateAdviceDoesNotDependOnTheRewrite(t *testing.T) {
	for _, command := range []string{`[ -s /in/$(date +\%F) ] && work`, `work && [ $(date +\%u) = 1 ] && upload`} {
		advice, _ := adviceFor(keyed(command), optionsFor(hostWith(t, "cron")))
		if !strings.Contains(advice, "with or without the if, ") || !strings.Contains(advice, adviceDate) || strings.Contains(advice, "tick=") {
			t.Errorf("%s: %s", command, advice)
		}
	}
}

func TestDateAdvice(t *testing.T) {
	const isMonthEnd = adviceTick + ` [ $(date -d "+1 day $tick" +\%d) = 01 ]`

	// In Berlin, 31 March 2024 had only 23 hours.
	for runID, want := range map[string]bool{"2024-03-30T22:55:00Z": false, "2024-03-31T21:55:00Z": true, "2024-03-31T22:05:00Z": false} {
		if got := runsWell(t, isMonthEnd, "unused", "", "LOCKRUN_RUN_ID="+runID); got != want {
			t.Errorf("%s counts as a month end: %v", runID, got)
		}
	}

	// The tick is at 19:30 in New York.
	const inNewYork = "TZ=America/New_York date"
	if !runsWell(t, strings.ReplaceAll(adviceTick+` [ $(date -d "$tick" +\%H) = 19 ]`, "date", inNewYork), "unused", "") {
		t.Error("the advice does not preserve a test of another time zone")
	}

	if runsWell(t, adviceTick+` if [ "$(date -d "$tick" +\%d)" = 01 ]; then true; fi`, "date", "exit 1") {
		t.Error("the job succeeds although date rejects the run id, as BusyBox's does")
	}
}

// A line holds its keys while it sleeps, so per-minute runs would join the queue faster than they
// leave it.
func TestSharedKeyIsNotAdvisedForFrequentSleepers(t *testing.T) {
	const hazard = `see "Script's own lock" in docs/crontab.md#jobs-that-need-extra-care`

	for other, sleeps := range map[string]bool{
		"* * * * * sleep 25; flock -n l b":               true,
		"*/1 * * * * (/bin/sleep 25 && flock -n l b)":    true,
		"* 9-17 * * 1-5 flock -n l sh -c 'sleep 25; b'":  true,
		"* * * * * flock -n l b":                         false,
		"* * * * * flock -n l b --mode sleep # sleep 25": false,
		"*/5 * * * * sleep 25; flock -n l b":             false,
		"@daily sleep $(shuf -i 1-600 -n 1); flock l b":  false,
	} {
		_, findings := Wrap("* * * * * flock -n l a\n"+other, options)
		if len(findings) != 2 {
			t.Fatalf("%s: got %v, want a warning for each line", other, findings)
		}

		for _, f := range findings {
			if strings.Contains(f.Text, hazard) != sleeps || strings.Contains(f.Text, "--with NAME") == sleeps {
				t.Errorf("%s: got %s", other, f.Text)
			}
		}
	}

	if !strings.Contains(testutil.ReadFile(t, "../../../docs/crontab.md"), "**Script's own lock,**") {
		t.Error("docs/crontab.md lacks the row that the warning cites")
	}
}
