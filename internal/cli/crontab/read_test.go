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
