package crontab

import (
	"strings"
	"testing"
)

func TestBareLockrunOutsideCronsPath(t *testing.T) {
	const call = "lockrun -b prod -k k --schedule @daily -- job"
	o := options
	o.PathLacksLockrun = func(string) bool { return true }

	for text, want := range map[string]int{
		"@daily " + call:                                       1,
		"@daily cd /srv && " + call:                            1,
		"@daily cd /srv; " + call:                              1,
		"@reboot lockrun -b prod -k k -- job":                  1,
		"@daily lockrun check # lockrun: skip":                 1,
		"@daily " + call + "\nPATH=/usr/local/bin":             1,
		"@daily " + call + "\n@reboot lockrun -k b -- b":       1,
		"@daily lockrun -b prod -k k --schedule @daily -c job": 1,

		"@daily /usr/local/bin/" + call:         0,
		"@daily . ~/.profile; " + call:          0,
		"@daily PATH=/usr/local/bin " + call:    0,
		"@daily bash -lc '" + call + "'":        0,
		"@daily lockrun-report # lockrun: skip": 0,
		"PATH=/usr/local/bin\n@daily " + call:   0,
		"SHELL=/bin/sh\n@daily " + call:         0,
		"SHELL=/bin/zsh\n@daily " + call:        0,
		"BASH_ENV=/etc/profile\n@daily " + call: 0,
	} {
		findings := Check(text, o)
		if got := strings.Count(strings.Join(warningsIn(findings), "\n"), "full path"); got != want || len(withoutWarnings(findings)) > 0 {
			t.Errorf("%q: got %v", text, findings)
		}
	}
}

func TestAdviceForAHandWrittenLineNeedsNoSourceFile(t *testing.T) {
	const line = "@daily /opt/lockrun -b prod -k k --schedule @daily -c 'certbot renew'"

	got := strings.Join(warningsIn(Check(line, options)), "\n")
	if strings.Contains(got, "converted") || !strings.Contains(got, "if --apply installed the line") || !strings.Contains(got, "replace the lockrun call") {
		t.Errorf("got %s", got)
	}
	if findings := Check("# lockrun: skip\n@daily certbot renew", options); len(findings) > 0 {
		t.Errorf("after the advice, got %v", findings)
	}
}

func TestAdviceForALockrunLineMentionsOnlyWhatItAdvises(t *testing.T) {
	for command, want := range map[string]struct{ skip, options bool }{
		"php artisan schedule:run":                {options: true},
		"certbot renew":                           {skip: true},
		"certbot renew; php artisan schedule:run": {skip: true, options: true},
	} {
		got := reportOf(Check("@daily /opt/lockrun -b prod -k k --schedule @daily -c '"+command+"'", options))
		if strings.Contains(got, `"skip" line`) != want.skip || strings.Contains(got, "lockrun directly") != want.options || !strings.Contains(got, "source file") {
			t.Errorf("%s: got %s", command, got)
		}
	}
}
