package crontab

import (
	"regexp"
	"strings"
	"testing"
)

func TestAdoptAdvisesOnce(t *testing.T) {
	const defaults = "# lockrun: defaults -b prod --prefix shop/ --keep-output 16KB\n"
	o := bare()
	o.Host.NoMailer = true

	for text, want := range map[string]string{
		"@daily curl https://app.example/a\n@hourly curl https://app.example/b\n@weekly curl https://app.example/c": `5: .*"shop/app-example-2".* \(also line 7\)`,

		"@daily a >>a.log 2>&1\n@daily b >>b.log 2>&1":     `3: --keep-output .* use --live-output.* \(also line 5\)`,
		"@daily cd app && a >>a.log 2>&1":                  `3: --keep-output .* a single command.*`,
		"@daily a >>a.log 2>&1 # lockrun: --keep-output 0": "",
		"@daily a >>a.log 2>&1 # lockrun: --live-output":   "",

		"@daily a >>a.log":                              `3: --keep-output .* use --live-output.* a single command.*`,
		"@daily bash -l -c 'a >>a.log 2>&1'":            `3: --keep-output .* use --live-output.* a single command.*`,
		"@daily a >>a.log # lockrun: --live-output":     `3: --live-output cannot [^-]* a single command.*`,
		"@daily a >a.log 2>&1 # lockrun: --live-output": `3: --live-output cannot [^-]* a single command.*`,

		"@daily a >>data.csv":                               "",
		"@daily step-2 >dump.sql\n@daily b >/dev/null 2>&1": "",
	} {
		source, findings := Adopt(defaults+text, o)
		if got := strings.Join(warningsIn(findings), "\n"); source == "" || !regexp.MustCompile(`\A`+want+`\z`).MatchString(got) {
			t.Errorf("%s: got %v, want %s", text, findings, want)
		}
		if _, findings := Wrap(source, o); len(findings) > 0 {
			t.Errorf("%s: applying the source file warns: %v", text, findings)
		}
	}
}
