package crontab

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// configured returns options for a host whose config file defines the stores prod and prod@eu. The
// password file does not exist.
func configured(t *testing.T) Options {
	file := filepath.Join(t.TempDir(), "config.toml")
	testutil.WriteFile(t, file, `backend = "prod"
[backends.prod]
url = "redis://h"
password_file = "/nonexistent/password"
[backends."prod@eu"]
url = "redis://eu"
[jobs.nightly]
schedule = "@daily"
`, 0o600)

	cfg, problems := config.Read(options.Commands, []string{"crontab"}, []string{"LOCKRUN_CONFIG=" + file}, []config.ExitCode{{Name: "skipped"}})
	if problems != nil {
		t.Fatal(problems)
	}

	o := withoutFlags()
	o.Jobs = cfg.Jobs
	return o
}

// reportOf returns one line for each finding, such as "2 warning: TEXT".
func reportOf(findings []Finding) (report string) {
	for _, f := range findings {
		kind := "error"
		if f.Severity == Warning {
			kind = "warning"
		}
		report += fmt.Sprintf("%d %s: %s\n", f.Line, kind, f.Text)
	}
	return report
}

func TestCheckReportsRefusedLines(t *testing.T) {
	const (
		badTTL     = `error: lockrun would not start the job: --ttl "45x" is not a duration; `
		refused    = `warning: lockrun would not start the job: `
		noSchedule = refused + `--standby needs --schedule or --run-id.* \(assuming this host's configuration\)`
	)
	o := configured(t)

	for want, texts := range map[string][]string{
		`\d ` + badTTL: {
			"@daily lockrun -k a --ttl 45x -- job",
			"@reboot lockrun -k a --ttl 45x -- job",
			"@daily lockrun -k a --ttl 45x -- job # lockrun: ok",
			"@daily /opt/lockrun --key a --ttl 45x --schedule @daily -c job",
			"@daily lockrun -k a --ttl 10m --ttl 45x --config /nonexistent -- job",
			"@daily . ~/.profile; ~/bin/lockrun -k a --ttl 45x -- $HOME/job",
			"@daily sudo -u shop env A=1 lockrun -k a --ttl 45x -- job",
			"@daily bash -lc 'cd /srv && exec lockrun -k a --ttl 45x -- job'",
			`@daily lockrun -k "$KEY" --run-id $(date +\%F) -b redis://[::1]?db=1 --ttl 45x -- job`,
			"L=/usr/bin/lockrun\nSTORE=prod\n@daily $L -b $STORE -k a --ttl 45x -- job",
		},
		`1 error: .*--on-lost "stop" is not one of`:  {"@daily lockrun -k a --on-lost stop -- job"},
		`1 error: .*--ttl 10ms is too short`:         {"@daily lockrun -k a --ttl 10ms -- job"},
		`1 error: .*key: the value is 256 bytes`:     {"@daily lockrun -k " + strings.Repeat("k", 256) + " -- job"},
		`1 error: .*unknown option --tll`:            {"@daily lockrun -k a --tll 1m -- job"},
		`1 ` + refused + `unknown option --tll`:      {"@reboot lockrun -k a --tll 1m -- job"},
		`1 error: .*--schedule "61 .* is not a cron`: {"@daily lockrun -k a --schedule '61 * * * *' -c job", "@reboot lockrun -k a --schedule '61 * * * *' -- job"},

		`1 ` + noSchedule: {
			"@daily lockrun -k a --standby 1h -- job",
			"@reboot lockrun -k a --standby 1h -- job",
			"@daily sleep 20; lockrun -k a --standby 1h -- job",
			"@daily nice lockrun -k a --standby 1h -- job",
			"@daily cd /srv; lockrun -k a --standby 1h -- job",
		},
		`1 ` + refused + `no key given`:                   {"@daily lockrun --ttl 45m -- job"},
		`1 ` + refused + `no command given`:               {"@daily lockrun -k a"},
		`1 ` + refused + `--heartbeat 5m is more than`:    {"@daily lockrun -k a --heartbeat 5m -- job"},
		`1 ` + refused + `--schedule "@daily", .* is not`: {"@daily lockrun -k a --schedule @daily --run-id 2026-12-17T02:03:00Z -c job"},
		`2 ` + refused + `--attempts 1 allows`:            {"LOCKRUN_RETRIES=2\n0 2 * * * lockrun -k a --schedule '0 2 * * *' --attempts 1 -- job"},
		`2 ` + refused + `LOCKRUN_TTL "x" .*\(also lines 3, 4\)`: {
			"LOCKRUN_TTL=x\n@daily lockrun -k a -- a\n@reboot lockrun -k b -- b\n@daily lockrun -k c --schedule @daily -c c",
		},
	} {
		for _, text := range texts {
			out, converting := Wrap(text, o)

			for _, findings := range [][]Finding{Check(text, o), converting} {
				report := reportOf(findings)
				isOnce := strings.Count(report, wouldNotStart) <= 1 && strings.Count(report, "error: ") <= 1
				if !regexp.MustCompile(`^`+want).MatchString(report) || !isOnce || out != text+"\n" {
					t.Errorf("%s\ngot  %swant %s", text, report, want)
				}
			}
		}
	}
}

func TestCheckAcceptsLinesThatMayWork(t *testing.T) {
	o := configured(t)

	for _, text := range []string{
		"@daily lockrun -k a --exit-code skipped=0 -- job",
		"@daily lockrun -k a -b prod@eu -- job",
		"@daily lockrun -k a -b elsewhere -- job",
		"@daily lockrun -k nightly --standby 1h -- job",
		"@daily lockrun -k a --ttl 45x --ttl 10m -- job",
		"@daily lockrun -k a --ttl 45x --help",
		"@daily lockrun -k a job --ttl 45x",
		"@daily lockrun -k a --standby 1h -- job # lockrun: ok",
		"# lockrun: skip\n@reboot lockrun -k a --ttl 45x -- job",

		// Another program rewrites the words.
		`@daily ssh db lockrun -k a --hook "'failed=echo x'" -- job`,
		`@daily eval lockrun -k a --hook "'failed=echo x'" -- job`,
		"@daily xargs -I{} lockrun -k a --timeout '{}' -- job",
		"@daily nice xargs -IT lockrun -k a --timeout T -- job",
		"@daily sudo -i lockrun -k a --ttl '$T' -- job",
		`@daily sh -c "lockrun -k a --ttl 45x $OPTIONS -- job"`,
		"@reboot lockrun() { job; }; lockrun -k a --ttl 45x",
		"SHELL=/usr/bin/fish\n@daily lockrun -k a --ttl 45x -- job",

		// The shell computes a value, or further options.
		"V=1\n@daily lockrun -k a --ttl ${V:+10m} -- job",
		"T=10\n@daily T=${T}m; lockrun -k a --ttl $T -- job",
		"@daily lockrun -k a -b $A -b $B -- job",
		`@daily lockrun -k a -b "$A" -b "$B" -- job`,
		"@daily lockrun -k a --ttl $'10m' -- job",
		"@daily lockrun -k a --ttl 1?m --{wait,timeout}=1h -- job",
		"@reboot lockrun -k a --{wait,timeout}=1h -- job",
		"@daily lockrun -k a --ttl 45x $OPTIONS -- job",
		`@daily lockrun -k a --ttl 45x "$OPTION" -- job`,
		"K=a --ttl 10m\n@daily lockrun --ttl 45x -k $K -- job",
		`@daily lockrun -k "$KEY" --standby 1h -- job`,

		// The run may have other variables or config files.
		"@daily . ~/.profile; lockrun --standby 1h -- job",
		"@daily export LOCKRUN_KEY=a; lockrun -- job",
		"LOCKRUN_KEY=''\n@daily : ${LOCKRUN_KEY:=a}; lockrun -- job",
		"@daily LOCKRUN_KEY=a lockrun -- job",
		"@daily env LOCKRUN_KEY=a lockrun -- job",
		"@daily sudo -u shop lockrun -- job",
		"@daily bash -lc 'lockrun -- job'",
		"@daily lockrun --config /nonexistent -- job",
		"HOME=/srv/shop\n@daily lockrun -- job",
		"SHELL=/bin/bash\nBASH_ENV=/etc/profile\n@daily lockrun -- job",
		"TZ=Pacific/Chatham\n@reboot lockrun -k a --schedule @daily --run-id 2026-12-17T10:15:00Z -- job",
		"LOCKRUN_TTL=x\n@daily unset LOCKRUN_TTL; lockrun -k a -- job",
	} {
		if report := reportOf(Check(text, o)); strings.Contains(report, "would not start") {
			t.Errorf("%s\ngot %s", text, report)
		}
	}
}

func TestInvalidDirectiveIsReportedOnce(t *testing.T) {
	for _, text := range []string{"# lockrun: --ttl 45x\n@daily job", "# lockrun: defaults --ttl 45x\n@daily job"} {
		if report := reportOf(Check(text, options)); strings.Count(report, "45x") != 1 {
			t.Errorf("%s\ngot %s", text, report)
		}
	}
}

func TestAdoptReportsRefusalOnce(t *testing.T) {
	// --rerun keeps the line from becoming a plain line with a directive.
	_, findings := Adopt("@daily lockrun --key a --ttl 45x --rerun --schedule @daily -c job", options)
	if report := reportOf(findings); strings.Count(report, "45x") != 1 {
		t.Errorf("got %s", report)
	}
}

func TestOwnConfigFileDoesNotApplyToOtherUsers(t *testing.T) {
	home := t.TempDir()
	check := func(text string, isSystem bool) string {
		cfg, _ := config.Read(options.Commands, []string{"crontab"}, []string{"XDG_CONFIG_HOME=" + home}, nil)
		o := withoutFlags()
		o.Jobs, o.System = cfg.Jobs, isSystem
		return reportOf(Check(text, o))
	}

	if report := check("@daily no-such-user lockrun -k a --standby 1h -- job", true); !strings.Contains(report, wouldNotStart) {
		t.Errorf("without a config file: got %s", report)
	}

	testutil.Check(t, os.Mkdir(home+"/lockrun", 0o755))
	testutil.WriteFile(t, home+"/lockrun/config.toml", "retries = 2\n", 0o600)
	const call = "lockrun -k a --run-id 1 --attempts 1 -- job"

	if report := check("@daily "+call, false); !strings.Contains(report, wouldNotStart) {
		t.Errorf("the user's own line: got %s", report)
	}
	for _, user := range []string{"nobody", "no-such-user"} {
		if report := check("@daily "+user+" "+call, true); strings.Contains(report, wouldNotStart) {
			t.Errorf("a line of %s: got %s", user, report)
		}
	}
}

func TestRefusalFollowsTheHostsCron(t *testing.T) {
	for text, refusedBy := range map[string]Cron{
		"@daily lockrun -k a --ttl 10m%x -- job":     BusyBox,
		"LOCKRUN_KEY=a\n@daily lockrun -- job":       BusyBox,
		"@daily lockrun -k a -- job\nLOCKRUN_TTL=x":  Supercronic,
		"LOCKRUN_TTL=x\n@reboot lockrun -k a -- job": Vixie,
	} {
		o := configured(t)
		o.Host.Cron = refusedBy
		if report := reportOf(Check(text, o)); !strings.Contains(report, wouldNotStart) {
			t.Errorf("%s\n%s: got %s", text, refusedBy, report)
		}
	}

	o := optionsFor(Host{Cron: BusyBox})
	if report := reportOf(Check("LOCKRUN_TTL=x\n@daily lockrun -k a -- job", o)); strings.Contains(report, wouldNotStart) {
		t.Errorf("BusyBox does not pass the variable, but got %s", report)
	}
}

func TestApplyWarnsOfUndefinedStoreInHandWrittenLine(t *testing.T) {
	o := configured(t)
	o.ForThisHost = true

	for text, want := range map[string]bool{
		"@daily lockrun -k a -b nosuch -- job":               true,
		"@reboot lockrun -k a -b nosuch -- job":              true,
		"@daily lockrun -k a --record nosuch -- job":         true,
		"@daily lockrun -k a -b prod -- job":                 false,
		`@daily lockrun -k a -b "$STORE" -- job`:             false,
		"@daily sudo -u shop lockrun -k a -b nosuch -- job":  false,
		"@daily lockrun -k a -b nosuch -- job # lockrun: ok": false,
	} {
		_, findings := Wrap(text, o)
		if got := strings.HasPrefix(reportOf(findings), "1 warning: no config file on this host defines [backends."); got != want {
			t.Errorf("%s\ngot %s", text, reportOf(findings))
		}
	}
}

func TestRefusalNamesACutAtPercent(t *testing.T) {
	const cut = `lockrun would not start the job: cron ends the command at the first %, so escape each one as \%`

	for text, want := range map[string]string{
		"@daily lockrun -k a -b redis://:oak%23ash@host -- job":                   cut,
		"@reboot lockrun -k a -b redis://:oak%23ash@host -- job":                  cut,
		"@daily lockrun --ping http://h/a%20b -k a -c job":                        cut,
		"@daily lockrun -k a -b redis://:oak%23ash@host --schedule @daily -c job": cut,

		"@daily lockrun -k a --standby 1h -- cat%input":  "--standby needs",
		"@daily lockrun -k a --standby 1h -c cat%input":  "--standby needs",
		"@daily lockrun -k a; lockrun -k b -- cat%input": "no command given",

		`@daily lockrun -k a -b redis://:oak\%23ash@host -- job`: "",
		"@daily lockrun -k a -- cat%input":                       "",
		"@daily lockrun -k a -c cat%input":                       "",
	} {
		report := reportOf(Check(text, configured(t)))
		isRefused, isCut := strings.Contains(report, wouldNotStart), strings.Contains(report, "first %")
		if !strings.Contains(report, want) || isRefused != (want != "") || isCut != (want == cut) || strings.Contains(report, "oak") {
			t.Errorf("%s\ngot  %swant %s", text, report, want)
		}
	}
}

// TestDocumentedLinesAreNotRefused checks each cron line of the manual and the examples, both as
// written and converted.
func TestDocumentedLinesAreNotRefused(t *testing.T) {
	jobLine, count := regexp.MustCompile(`(?m)^(# lockrun: .*\n)?(@[a-z]+|[\d*]\S*( +[\w*,/-]+){4}) +[/.a-z].*`), 0

	for _, glob := range []string{"README.md", "docs/*.md", "examples/*cron*", "examples/*/*cron*"} {
		for _, file := range testutil.Must(filepath.Glob("../../../" + glob)) {
			for _, text := range jobLine.FindAllString(testutil.ReadFile(t, file), -1) {
				count++

				for _, cron := range []Cron{"", Vixie, Cronie, BusyBox, Supercronic} {
					o := optionsFor(Host{Cron: cron})
					converted, _ := Wrap(text, o)
					if report := reportOf(Check(text, o)) + reportOf(Check(converted, o)); strings.Contains(report, wouldNotStart) {
						t.Errorf("%s, under %q: %s\n%s", file, cron, text, report)
					}
				}
			}
		}
	}
	if count < 20 {
		t.Errorf("found only %d lines", count)
	}
}
