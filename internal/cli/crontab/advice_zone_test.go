package crontab

import (
	"fmt"
	"strings"
	"testing"
)

const (
	belowTokyo    = "CRON_TZ=Asia/Tokyo\n"
	officeHours   = "0 9-17 * * * lockrun -b prod -k j "
	ignoredCronTZ = "the schedule follows CRON_TZ=Asia/Tokyo, but cron on Debian, Ubuntu and BusyBox ignores that variable"
	writeBerlin   = "--schedule 'CRON_TZ=Europe/Berlin 0 9-17 * * *'"
	writeTokyo    = "--schedule 'CRON_TZ=Asia/Tokyo 0 9-17 * * *'"
)

// zoneReport returns what Check reports about a crontab on a host in Berlin, and whether it fails.
func zoneReport(text string, h Host) (report string, fails bool) {
	o := withoutFlags()
	o.Host = h

	findings := Check(text, o)
	report = fmt.Sprint(findings)
	return report, len(withoutWarnings(findings)) > 0
}

func TestNoRemedyNamesAnIgnoredZone(t *testing.T) {
	for _, c := range []struct {
		options       string
		warns, fails  bool
		advisesBerlin bool
	}{
		{options: "--schedule '0 9-17 * * *'", warns: true},
		{options: writeTokyo, warns: true},
		{options: "", warns: true, advisesBerlin: true},
		{options: "--schedule '0 9 * * *'", fails: true, advisesBerlin: true},
		{options: "--schedule 'CRON_TZ=UTC 0 9-17 * * *'", fails: true, advisesBerlin: true},

		// These lines do not depend on the variable.
		{options: writeBerlin},
		{options: "--wait 1h"},
		{options: `--schedule "$TIMES"`},
	} {
		for _, cron := range []Cron{Vixie, BusyBox, ""} {
			for _, command := range []string{" -- job", " -c job"} {
				text := belowTokyo + officeHours + c.options + command
				report, fails := zoneReport(text, Host{Cron: cron})

				namesTokyo := strings.Contains(strings.ReplaceAll(report, ignoredCronTZ, ""), "Tokyo")
				if strings.Contains(report, ignoredCronTZ) != c.warns || fails != c.fails || strings.Contains(report, writeBerlin) != c.advisesBerlin || namesTokyo {
					t.Errorf("%q, %s\ngot %s, want %+v", cron, text, report, c)
				}
			}
		}
	}
}

func TestObeyedZoneKeepsItsAdvice(t *testing.T) {
	for options, want := range map[string]string{
		"--schedule '0 9-17 * * *'": "but cron uses Asia/Tokyo; write " + writeTokyo,
		writeBerlin:                 "but cron uses Asia/Tokyo; write " + writeTokyo,
		"--schedule '0 9 * * *'":    "write " + writeTokyo,
		"":                          "add " + writeTokyo,
		writeTokyo:                  "[]",
	} {
		for _, cron := range []Cron{Cronie, Supercronic} {
			report, fails := zoneReport(belowTokyo+officeHours+options+" -- job", Host{Cron: cron})
			if !strings.Contains(report, want) || fails != strings.Contains(want, "write") || strings.Contains(report, ignoredCronTZ) {
				t.Errorf("%s, %s: got %s, want %s", cron, options, report, want)
			}
		}
	}
}

func TestCronTZThatEqualsTheHostsZone(t *testing.T) {
	for options, wantsFailure := range map[string]bool{"--schedule '0 9-17 * * *'": false, writeBerlin: false, writeTokyo: true} {
		report, fails := zoneReport("CRON_TZ=Europe/Paris\n"+officeHours+options+" -- job", Host{Cron: Vixie})
		if fails != wantsFailure || (report == "[]") == wantsFailure {
			t.Errorf("%s: got %s", options, report)
		}
	}
}

// The check may run in a shell with its own TZ, or on a CI machine.
func TestLocalZoneIsOnlyAnAssumption(t *testing.T) {
	const condition = " (only if cron's time zone is Europe/Berlin on every host)"

	for tz, source := range map[string]string{"": "this machine's time zone is", "Europe/Berlin": "TZ in your environment is"} {
		t.Setenv("TZ", tz)
		h := ThisHost("")
		h.Cron = Vixie

		for text, want := range map[string]string{
			officeHours + writeTokyo + " -- job":                             "but " + source + " Europe/Berlin; write " + writeBerlin + condition,
			belowTokyo + officeHours + "--schedule '0 9 * * *' -- job":       condition,
			officeHours + "--schedule '0 9 * * *' -- job":                    "write --schedule '0 9-17 * * *'; if you are moving a daily job",
			officeHours + "--schedule 'CRON_TZ=Asia/Tokyo 0 9 * * *' -- job": "write " + writeTokyo,
			"TZ=UTC\n" + officeHours + "-- job":                              condition,
		} {
			if report, _ := zoneReport(text, h); !strings.Contains(report, want) || strings.Contains(report, "cron uses") {
				t.Errorf("TZ=%s, %s\ngot  %s\nwant %s", tz, text, report, want)
			}
		}
	}
}
