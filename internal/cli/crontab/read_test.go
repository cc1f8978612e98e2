package crontab

import (
	"strings"
	"testing"
)

func TestMissingTimeFieldIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"0 2 * * /srv/hunter2 --all":   "only 4 of the 5 time fields, because field 5 is not a day of the week",
		"0 2 * jan monitor hunter2":    "only 4 of the 5 time fields",
		"0 2 * * TOKEN=hunter2 job":    "only 4 of the 5 time fields",
		"0 3 * mysqldump -phunter2 db": "only 3 of the 5 time fields",
		"*/5 * * ./job hunter2 now":    "only 3 of the 5 time fields, because field 4 is not a month",

		"0 2 * * 8 job":    "between 0 and 7",
		"61 2 * * mon job": "between 0 and 59",
		"0 2 * jna * job":  `"jna"`,
		"@dayly job":       `"@dayly"`,
	} {
		out, findings := Wrap(line, options)
		if report := reportOf(findings); out != "" || !strings.Contains(report, want) || strings.Contains(report, "hunter2") {
			t.Errorf("%s\ngot  %swant %s", line, report, want)
		}
	}
}

func TestUnusualCharacterInTheTimeFieldsIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"0\u00a02 * * * job --password hunter2":  "the non-ASCII space U+00A0",
		"0 2\u00a0*\u00a0*\u00a0* job a hunter2": "the non-ASCII space U+00A0",
		"0 2 * * *\u00a0~/job hunter2":           "the non-ASCII space U+00A0",
		"0\u30002 * * * job a":                   "the non-ASCII space U+3000",
		"\u00a0":                                 "the non-ASCII space U+00A0",
		"@daily\u202fjob":                        "the non-ASCII space U+202F",
		"0 2 * * \u200b* job":                    "the invisible character U+200B",
		"\ufeff0 2 * * * job":                    "the invisible character U+FEFF",
		"0\v2 * * * job hunter2":                 "the invisible character U+000B",
		"0 2 * * 1\u20135 job":                   "the character \u2013 (U+2013)",
		"0 2 * * \u043f\u043d job":               "the character \u043f (U+043F)",
		"0 2 * * /home/jos\u00e9/job hunter2":    "the character \u00e9 (U+00E9); the line seems to have only 4 of the 5 time fields, because field 5 is not a day of the week",
		"0\xa02 * * * job hunter2":               "the non-ASCII byte 0xA0",
	} {
		text := "@daily first\n" + line + "\n"
		out, findings := Wrap(text, options)
		if out != "" || len(findings) != 1 || !strings.HasPrefix(findings[0].String(), "line 2: the time fields contain "+want+";") {
			t.Errorf("%+q: got %v", line, findings)
		}

		// An installed crontab may have such a line, which must not prevent its replacement.
		if undone, _ := Undo(text, options); undone != text {
			t.Errorf("%+q: undoing gives %q", line, undone)
		}
	}
}

func TestNoBreakSpaceNextToASpaceIsReportedIfCronRejectsIt(t *testing.T) {
	for line, isRejected := range map[string]bool{"0 \u00a02 * * * job": true, "\u00a00 2 * * * job": true, "0 2 * * *\u00a0 job": false} {
		_, findings := Wrap(line, optionsFor(hostWith(t, "cron")))
		if reported := len(findings) == 1 && strings.Contains(findings[0].Text, "U+00A0"); reported != isRejected {
			t.Errorf("%+q: got %v", line, findings)
		}
	}
}

func TestFieldThatIsOnlyANoBreakSpaceIsRejected(t *testing.T) {
	for _, cron := range []Cron{Vixie, Cronie, BusyBox} {
		o := optionsFor(Host{Cron: cron})
		o.System = true

		_, findings := Wrap("# lockrun: skip\n0 \u00a0 * * * root job", o)
		if len(findings) != 1 || findings[0].Severity != Risk || !strings.Contains(findings[0].Text, "U+00A0") {
			t.Errorf("%s: got %v", cron, findings)
		}
	}
}

func TestOnlyCronieRejectsANoBreakSpaceAfterAField(t *testing.T) {
	for _, cron := range []Cron{Vixie, Cronie, BusyBox} {
		lines := []string{"*\u00a0 * * * * job", "0 2 * * mon\u00a0 job # lockrun: skip"}
		if cron == Cronie {
			lines = append(lines, "0~5\u00a0 * * * * job # lockrun: skip")
		}

		for _, line := range lines {
			_, findings := Wrap(line, optionsFor(Host{Cron: cron}))
			isRejected := len(findings) == 1 && findings[0].Severity == Risk && strings.Contains(findings[0].Text, "U+00A0")
			if (cron == Cronie && !isRejected) || (cron != Cronie && len(findings) > 0) {
				t.Errorf("%s, %+q: got %v", cron, line, findings)
			}
		}
	}
}
