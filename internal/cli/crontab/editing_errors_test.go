package crontab

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func risksIn(findings []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return f.Severity != Risk })
}

func TestConflictingDirectives(t *testing.T) {
	for text, want := range map[string]string{
		"# lockrun: skip\n# lockrun: --key pay\n@daily pay":                          "has lock options but is also marked",
		"# lockrun: skip\n#DISABLED 0 3 * * * tidy\n@daily pay # lockrun: ok -k pay": "has lock options but is also marked",
		"# lockrun: skip --key pay\n@daily pay":                                      "has lock options but is also marked",
		"# lockrun: --key tidy\n# lockrun: --key pay\n@daily pay":                    `only "pay" is used`,
		"# lockrun: --key tidy --key pay\n@daily pay":                                `only "pay" is used`,

		"# lockrun: --key pay\n@daily pay # lockrun: --key pay --attempts 1": "",
		"# lockrun: ok\n# lockrun: skip - each host has logs\n@daily tidy":   "",
	} {
		if _, findings := Wrap(text, options); len(findings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(findings), want) {
			t.Errorf("%s: got %v", text, findings)
		}
	}
}

func TestCompareDetectsAccidentalSkip(t *testing.T) {
	const skip, tidy, named, pay = "# lockrun: skip\n", "0 3 * * * tidy\n", "# lockrun: --key pay\n", "0 2 * * * pay\n"

	for _, c := range []struct {
		old, next string
		risks     int
	}{
		{skip + tidy + named + pay, skip + named + pay, 1},
		{skip + tidy + named + pay, skip + named + "0 2 * * * pay --all", 1},
		{skip + tidy + pay, skip + pay, 1},
		{skip + tidy + named + pay, skip + tidy + skip + pay, 0},
		{skip + named + pay, skip + named + pay, 0},
	} {
		_, findings := Compare(mustWrap(t, c.old, options), mustWrap(t, c.next, options), options)
		if len(risksIn(findings)) != c.risks {
			t.Errorf("from\n%s\nto\n%s\ngot %v", c.old, c.next, findings)
		}
	}
}

func TestLookalikeDirectives(t *testing.T) {
	for comment, want := range map[string]string{
		"#\u00a0lockrun: skip":               "non-ASCII space U+00A0",
		"#\u3000lockrun: defaults -b a":      "non-ASCII space U+3000",
		"# lockrun\uff1a skip":               "U+FF1A",
		"# lock\u200brun: skip":              "invisible character U+200B",
		"# lockrun:\u00a0--attempts 1":       "U+00A0",
		"# lockrun: \u2013attempts 1":        "U+2013",
		"# lockrun: --about \u201ca b\u201d": "U+201C",
		"# l\u043e\u0441krun: skip":          "malformed",
		"# l\u00f6ckrun: skip":               "malformed",
		"# lockrn: skip":                     "malformed",
		"# lockrunn: --attempts 1":           "malformed",
		"# 1ockrun: skip":                    "malformed",
		"# lokcrun: skip":                    "malformed",
	} {
		for _, text := range []string{comment + "\n@daily a", "@daily a " + comment} {
			if out, findings := Wrap(text, options); out != "" || len(findings) != 1 || !strings.Contains(findings[0].Text, want) {
				t.Errorf("%+q: got %q, %v", text, out, findings)
			}
		}
	}

	for _, comment := range []string{"# lockdown: none", "# locked: no", "# rerun: never", "#\u00a0Größe: 5\u00a0MB", "# lockrun: --about 'a \u2013 b'"} {
		for _, text := range []string{comment + "\n@daily a", "@daily a " + comment} {
			if out, findings := Wrap(text, options); out == "" || len(findings) > 0 {
				t.Errorf("%+q: got %v", text, findings)
			}
		}
	}
}

func TestLinesThatCronRejects(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("Vixie cron is treated as Debian's cron only on Linux")
	}

	const all, most = "debian cronie busybox", "debian cronie"
	for line, want := range map[string]struct{ rejectedBy, warnedFor string }{
		"0 0 L * * a":  {rejectedBy: all},
		"0 0 ? * 1 a":  {rejectedBy: all},
		"@DAILY a":     {rejectedBy: all},
		"-0 0 * * * a": {rejectedBy: "debian busybox"},
		`A="b" c`:      {rejectedBy: most},
		`A='b`:         {rejectedBy: most},

		"@reboot " + strings.Repeat("a", 1000): {rejectedBy: "debian"},

		// BusyBox runs these jobs anyway.
		"0 0 * * 5L a":                  {most, "busybox"},
		"0 0 15W * * a":                 {most, "busybox"},
		"5/10 * * * * a":                {most, "busybox"},
		"0 0 * * monday a":              {most, "busybox"},
		"61 * * * * a # lockrun: skip":  {most, "busybox"},
		"*/0 * * * * a # lockrun: skip": {most, "busybox"},
		"0 0 * * 1-7 a":                 {warnedFor: "busybox"},
		"0~5 * * * * a # lockrun: skip": {warnedFor: "busybox"},
		"5/10 0 L * * a":                {rejectedBy: all},

		// BusyBox wraps a range around the end of the week.
		"0 0 * * mon-sun a":   {"debian", "cronie"},
		"0 0 * * 3,5-0/2 a":   {"debian", "cronie"},
		"0 0 * * 7-2 a":       {"debian", "cronie busybox"},
		"0 0 * * sun-tue a":   {},
		"0 0 * * 0-0,1-6/2 a": {},

		"A=": {warnedFor: "debian"},

		"*/5 1-3,07 1-31/2 JAN-mar Mon a": {}, `A = "b 'c'"`: {}, `A=""`: {}, `A=b "c`: {}, "@reboot a": {},
	} {
		for name, cron := range map[string]Cron{"debian": Vixie, "cronie": Cronie, "busybox": BusyBox, "supercronic": Supercronic, "none": ""} {
			out, findings := Wrap(line, optionsFor(Host{Cron: cron}))

			warnings := strings.Join(warningsIn(findings), " ")
			refused, warned := len(risksIn(findings)) == 1, strings.Contains(warnings, "misreads") || strings.Contains(warnings, " accept")
			if out == "" || refused != among(want.rejectedBy, name) || warned != among(want.warnedFor, name) {
				t.Errorf("%.40s under %s: got %v", line, name, findings)
			}
		}
	}

	system := optionsFor(Host{Cron: Vixie})
	system.System = true
	if _, findings := Wrap("A=", system); len(risksIn(findings)) != 1 {
		t.Errorf("got %v, want one risky finding, because crontab(1) does not validate system crontabs", findings)
	}
}

func TestOnlyKeysOfTheSamePrefixAreRetired(t *testing.T) {
	const shop, wiki = "# lockrun: defaults --prefix shop/\n", "# lockrun: defaults --prefix wiki/\n"
	const a, b = "@daily a # lockrun: --key a\n", "@hourly b # lockrun: --key b\n"

	flagged := options
	flagged.Prefix = "wiki/"

	for _, c := range []struct {
		o               Options
		old, next, want string
	}{
		{options, shop + a + b, shop + a, "shop/b"},
		{options, shop + a + "@hourly b # lockrun: --key b --prefix ''", shop + a, "b"},
		{options, shop + a + b, "", "shop/a shop/b"},
		{options, shop + a + b, wiki + a, ""},
		{options, a + b, wiki + a, ""},
		{options, shop + a + b, a, ""},
		{flagged, shop + a + b, a, ""},
	} {
		var retired []string
		changes, _ := Compare(mustWrap(t, c.old, options), mustWrap(t, c.next, c.o), c.o)
		for _, change := range changes {
			if change.Retired {
				retired = append(retired, change.Key)
			}
		}

		if strings.Join(retired, " ") != c.want {
			t.Errorf("from\n%s\nto\n%s\ngot retired keys %q", c.old, c.next, retired)
		}
	}
}

func TestCompareDetectsChangedEnvironment(t *testing.T) {
	const a, b = "@daily a # lockrun: -k a\n", "@daily b # lockrun: -k b\n"

	changes, _ := Compare(mustWrap(t, "X=1\n"+a+"X=2\n"+b, options), mustWrap(t, "X=1\nX=2\n"+b+a, options), options)
	if len(changes) != 1 || changes[0].Name != "a" {
		t.Errorf("got %+v", changes)
	}
}
