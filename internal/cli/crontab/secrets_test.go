package crontab

import (
	"strings"
	"testing"
)

func TestRefusalOmitsSecrets(t *testing.T) {
	const url = "redis://:hunter2@h"
	o := configured(t)

	for text, want := range map[string]string{
		"STORE=hunter2\n@daily lockrun -k a --wait 1m --on-unavailable $STORE -- job": "",
		"P=hunter2\n@daily lockrun -k a -p$P -- job":                                  "unknown option ...; ",
		"S=hunter2\n@daily lockrun -k a --schedule $S -- job":                         `--schedule "..." is not a cron expression`,

		"@daily lockrun -k a --wait --record=" + url + " -- job":                                     `--wait "..." is not a duration`,
		"@daily lockrun -k a -b" + url + " -- job":                                                   "unknown option ...; ",
		"@reboot lockrun -k a -b" + url + " -- job":                                                  "unknown option ...; ",
		"@daily lockrun " + url:                                                                      `unknown command "..."`,
		"@daily lockrun -k a -b " + url + " -b " + url + " -- job":                                   "--backend names ... twice",
		"@daily lockrun -k a --ping " + url + " -- job":                                              "--ping is not a URL like https://host/path",
		"# lockrun: --wait --record=" + url + "\n@daily job":                                         `--wait "..." is not a duration`,
		"LOCKRUN_TTL=10m LOCKRUN_BACKEND=" + url + "\n@daily job":                                    `LOCKRUN_TTL "..." is not a duration`,
		"LOCKRUN_TTL=10m LOCKRUN_BACKEND=" + url + "\n@daily lockrun -k a -- job":                    `LOCKRUN_TTL "..." is not a duration`,
		"LOCKRUN_TTL=10m LOCKRUN_BACKEND=" + url + "\n@daily lockrun -k a --schedule @daily -c job":  `LOCKRUN_TTL "..." is not a duration`,
		"LOCKRUN_TTL=10m TOKEN=hunter2" + strings.Repeat("x", 60) + " B=" + url + "\n@daily job":     `LOCKRUN_TTL "..." is not a duration`,
		"LOCKRUN_SCHEDULE=0 2 * * * LOCKRUN_BACKEND=" + url + "\n0 2 * * * lockrun -k a -- job":      `LOCKRUN_SCHEDULE "..." is not a cron expression`,
		"LOCKRUN_SCHEDULE=0 2 * * * LOCKRUN_BACKEND=" + url + "\n@reboot nice lockrun -k a -- ./job": `LOCKRUN_SCHEDULE "..." is not a cron expression`,
	} {
		findings := Check(text, o)
		if !strings.Contains(text, "lockrun") { // only the converted line would be refused
			_, findings = Wrap(text, o)
		}
		if report := reportOf(findings); strings.Contains(report, "hunter2") || !strings.Contains(report, want) {
			t.Errorf("%s\ngot  %swant %s", text, report, want)
		}
	}
}

// Each value is a misplaced command, which is recognised only by its blank or its equals sign.
func TestRefusalOmitsMisplacedCommands(t *testing.T) {
	o := configured(t)
	o.ForThisHost = true

	for place, want := range map[string]string{
		"@daily lockrun 'VALUE'":                                     `unknown command "..."; to run it as a job: lockrun --key KEY -- ... (assuming`,
		"@reboot lockrun --ttl 1m 'VALUE'":                           "after your options: --key KEY -- ... (assuming",
		"@daily lockrun backup '/usr/bin/VALUE'":                     `unknown command "backup"; to use it as the key: lockrun --key backup -- ... (assuming`,
		"@daily lockrun 'VALUE' /bin/job":                            "lockrun --key ... -- /bin/job",
		"@daily lockrun -k a --on-unavailable 'VALUE' -- job":        `error: lockrun would not start the job: --on-unavailable "..." is not one of fail, skip`,
		"@daily lockrun -k a --ttl 'VALUE' --schedule @daily -c job": `--ttl "..." is not a duration`,
		"@daily lockrun -k a -b 'VALUE' -- job":                      "backends.",
		"@daily lockrun -k a -c'VALUE'":                              "unknown option ",
		"@reboot lockrun -k a -c'VALUE'":                             "unknown option ",
		"# lockrun: -c'VALUE'\n@daily job":                           "unknown option ",
		"# lockrun: --on-lost 'VALUE'\n@daily job":                   `--on-lost "..." is not one of`,
		"# lockrun: defaults --wait 'VALUE'\n@daily job":             `--wait "..." is not a duration`,
		"LOCKRUN_TTL=10m VALUE\n@daily job":                          `LOCKRUN_TTL "..." is not a duration`,
		"LOCKRUN_TTL=10m VALUE\n@daily lockrun -k a -- job":          `LOCKRUN_TTL "..." is not a duration`,
		"LOCKRUN_SCHEDULE=VALUE\n@daily lockrun -k a -- job":         `LOCKRUN_SCHEDULE "..." is not a cron expression`,
		"LOCKRUN_SCHEDULE=VALUE\n@reboot lockrun -k a -- job":        `LOCKRUN_SCHEDULE "..." is not a cron expression`,

		"@daily lockrun -k a --schedule @daily --run-id 'VALUE' -- job": `"..." `,
	} {
		for _, value := range []string{
			"mysqldump -phunter2 db", "notify --token hunter2", "PGPASSWORD=hunter2", "dump\thunter2", "cd; dump hunter2; echo",
			`dump "hunter2"`, "curl -u admin:hunter2 http://host/", `ssh db '\''dump -u root -phunter2 shop'\''`,
		} {
			text := strings.Replace(place, "VALUE", value, 1)
			_, converting := Wrap(text, o)

			report := reportOf(Check(text, o)) + reportOf(converting)
			if isURL := strings.Contains(text, "-b 'curl"); strings.Contains(report, "hunter2") || (!strings.Contains(report, want) && !isURL) {
				t.Errorf("%s\ngot  %swant %s", text, report, want)
			}
		}
	}
}

func TestInvalidTimesOmitSecrets(t *testing.T) {
	for _, text := range []string{
		"export PGPASSWORD=hunter2",
		"0 3 * * 7z=hunter2 a",
		"@daily mysqldump -u root \\\n  -phunter2 db",
		"redis-cli redis://:hunter2@h save",
		"SHELL=/bin/bash PGPASSWORD=hunter2\n@daily job",
	} {
		_, converting := Wrap(text, configured(t))
		report := reportOf(Check(text, configured(t))) + reportOf(converting)
		if strings.Contains(report, "hunter2") || !strings.Contains(report, `"..."`) {
			t.Errorf("%s\ngot %s", text, report)
		}
	}
}

func TestRefusalKeepsHarmlessValuesAndExamples(t *testing.T) {
	for text, want := range map[string]string{
		"@daily lockrun -k a --ttl 45x -- job":                     `--ttl "45x" is not a duration; use a value such as 90s`,
		"@daily lockrun -k a --schedule '61 * * * *' -- job":       `--schedule "61 * * * *" is not a cron expression`,
		"@reboot lockrun -k a --schedule 'TZ=No 0 * * * *' -- job": `--schedule "TZ=No 0 * * * *" `,
		"LOCKRUN_SCHEDULE=@dayly\n@daily lockrun -k a -- job":      `--schedule "@dayly" is not a cron expression`,
		"@daily lockrun -k a --hook notify -- job":                 `such as failed='mail -s "$LOCKRUN_KEY failed" ops'`,
		"0 25 * * mon-fri job":                                     `"0 25 * * mon-fri" is not a cron expression`,
		"@daily lockrun job":                                       `unknown command "job"; to run it as a job: lockrun --key KEY -- job`,
		"@daily lockrun -k a --tll 1m -- job":                      "unknown option --tll; did you mean --ttl?",
		"@daily lockrun -k a --nonblock -- job":                    "unknown option --nonblock; if you are migrating from flock",
	} {
		if report := reportOf(Check(text, configured(t))); !strings.Contains(report, want) {
			t.Errorf("%s\ngot  %swant %s", text, report, want)
		}
	}
}

func TestMissingUserOmitsAnAssignment(t *testing.T) {
	o := configured(t)
	o.System = true

	for command, want := range map[string]string{
		"PGPASSWORD=hunter2 pg_dump shop": `"PGPASSWORD=..." is not a user name`,
		"/bin/job shop":                   `"/bin/job" is not a user name`,
	} {
		_, converting := Wrap("0 3 * * * "+command, o)
		if report := reportOf(converting); !strings.Contains(report, want) {
			t.Errorf("%s\ngot  %swant %s", command, report, want)
		}
	}
}

func TestRefusalNamesTheVariableWhoseValueItOmits(t *testing.T) {
	o := configured(t)
	o.ForThisHost = true

	for text, want := range map[string]string{
		"CRON_TZ=UTC PGPASSWORD=hunter2\n@daily job":                              "the value of CRON_TZ is not a time zone",
		"TZ=UTC PGPASSWORD=hunter2\n@daily lockrun -k a --schedule @daily -- job": "the value of TZ is not a time zone",
		"CRON_TZ=Europe/Paris # hunter2\n0 3 * * * job":                           "the value of CRON_TZ is not a time zone",
		"TZ=Europe/Paris # hunter2\n@daily lockrun -k a --schedule @daily -- job": "the value of TZ is not a time zone",
		"LOCKRUN_SCHEDULE=0 3 * * * # hunter2\n0 3 * * * lockrun -k a -- job":     `LOCKRUN_SCHEDULE "..." is not a cron expression`,
		"LOCKRUN_BACKEND=prod # hunter2\n0 3 * * * job":                           "the value of LOCKRUN_BACKEND is neither a URL nor",
		"LOCKRUN_BACKEND=prod P=hunter2\n0 3 * * * job":                           "the value of LOCKRUN_BACKEND is neither a URL nor",
		"LOCKRUN_RECORD=prod # hunter2\n0 3 * * * lockrun -k a -- job":            "the value of LOCKRUN_RECORD is neither a URL nor",
		"CRON_TZ=Europe/Paris # hunter2\n0 25 * * * job":                          `"0 25 * * *" is not a cron expression`,
		"TZ=Europe/Paris # hunter2\n@daily lockrun -k a --schedule @dayly -- job": `--schedule "@dayly" is not a cron expression`,
	} {
		_, converting := Wrap(text, o)
		if report := reportOf(Check(text, o)) + reportOf(converting); strings.Contains(report, "hunter2") || !strings.Contains(report, want) {
			t.Errorf("%s\ngot  %swant %s", text, report, want)
		}
	}
}
