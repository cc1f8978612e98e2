package compat

import (
	"regexp"
	"slices"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

var (
	fieldNames    = regexp.MustCompile(`"\w+":`)
	checkNames    = regexp.MustCompile(`"backend":"sqlite:[^"]*",("check":"[^"]*")`)
	variableNames = regexp.MustCompile(`(?m)^LOCKRUN_\w+=`)
	seriesNames   = regexp.MustCompile(`(?m)^(# TYPE .*|lockrun_\w+\{key=[^}]*\})`)
	alertNames    = regexp.MustCompile(`alert: \w+`)
)

// keepsNames checks that every name that pattern matches in released also occurs in today.
func keepsNames(t *testing.T, what string, pattern *regexp.Regexp, released, today string) {
	t.Helper()
	names := func(text string) (all []string) {
		for _, match := range pattern.FindAllStringSubmatch(text, -1) {
			all = append(all, match[len(match)-1])
		}
		return all
	}

	want, got := names(released), names(today)
	if len(want) == 0 {
		t.Errorf("%s: found no names in %q", what, released)
	}
	lost := slices.DeleteFunc(want, func(name string) bool { return slices.Contains(got, name) })
	if len(lost) > 0 {
		t.Errorf("%s no longer has %v", what, lost)
	}
}

// TestNamesInOutput checks the names that other programs depend on: JSON fields, environment
// variables, metrics and alerts.
func TestNamesInOutput(t *testing.T) {
	t.Parallel()
	tr := newTrial(t)
	printed := func(pattern *regexp.Regexp, line string) {
		old, today := tr.old.exits(0, line), tr.today.exits(0, line)
		keepsNames(t, line, pattern, old.stdout+old.stderr, today.stdout+today.stderr)
	}
	written := func(pattern *regexp.Regexp, variable, file string) {
		tr.old.with(variable+file).exits(0, "-k k -- true")
		tr.today.with(variable+file).exits(0, "-k k -- true")
		keepsNames(t, variable, pattern, testutil.ReadFile(t, tr.old.dir, file), testutil.ReadFile(t, tr.today.dir, file))
	}

	printed(fieldNames, "status --json")
	printed(fieldNames, "history --json")
	printed(fieldNames, "doctor --json")
	printed(fieldNames, "-k k -v --log-format json -- true")
	printed(checkNames, "doctor --json")
	printed(variableNames, "-k k --run-id 1 -- env")
	printed(seriesNames, "metrics")

	written(fieldNames, "LOCKRUN_RESULT_FILE=", "result.json")
	written(variableNames, "LOCKRUN_HOOK=succeeded=env >", "hook.env")
	written(seriesNames, "LOCKRUN_METRICS_FILE=", "lockrun.prom")

	const rules = "examples/prometheus/lockrun.rules.yml"
	keepsNames(t, rules, alertNames, testutil.ReadFile(t, built(t, releases.Latest()).Source, rules), testutil.ReadFile(t, "../../..", rules))
}
