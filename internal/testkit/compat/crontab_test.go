package compat

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

var convertedKey = regexp.MustCompile(`--key[ =](\S+)`)

var convertedAbout = regexp.MustCompile(`--about ('[^']*'|\S+)`)

// withUsers converts a user's crontab to the system format by adding a user field.
func withUsers(jobs string) string {
	return regexp.MustCompile(`(?m)^(@\w+|[\d*]\S*(\s+\S+){4})\s`).ReplaceAllString(jobs, "$0 root ")
}

// A host that converts its crontab with the current build must get the same keys as the hosts that
// used an earlier release. It must also be able to undo their conversion.
func TestKeysOfConvertedCrontabs(t *testing.T) {
	t.Parallel()
	jobs := testutil.ReadFile(t, "testdata/crontab")

	for _, r := range releases.Since("0.3.0") {
		old, today := hosts(t, r, sqliteURL(t))
		for _, c := range []struct{ line, text string }{
			{line: "crontab", text: jobs},
			{line: "crontab --prefix team/ --standby 1h", text: jobs},
			{line: "crontab --system", text: withUsers(jobs) + "0 3 * * * www /usr/local/bin/backup.sh\n"},
		} {
			convert := func(h host, text string) (converted string, keys []string) {
				h.write("jobs", text)
				converted = h.exits(0, c.line+" jobs").stdout + "\n"
				return converted, convertedKey.FindAllString(converted, -1)
			}

			converted, want := convert(old, c.text)
			if len(want) < 25 {
				t.Fatalf("%s converted too few lines:\n%s", old.name, converted)
			}
			if _, got := convert(today, c.text); !slices.Equal(got, want) {
				t.Errorf("%s: got the keys\n%q\nbut %s gave\n%q", c.line, got, old.name, want)
			}
			if again, got := convert(today, converted); !slices.Equal(got, want) {
				t.Errorf("%s changes the keys in the result of %s:\n%s", c.line, old.name, strings.TrimSpace(again))
			}

			plain := strings.Replace(c.text, "lockrun --key mine -- ", "", 1)
			undo := strings.Replace(c.line, "crontab", "crontab --undo", 1)
			today.write("jobs", converted)
			if got := today.exits(0, undo+" jobs").stdout + "\n"; got != plain {
				t.Errorf("%s does not restore what %s has converted:\n%s", undo, old.name, got)
			}
		}
	}
}

// A new host recognises a moved job by its description, and hosts warn of a clash if theirs differ.
func TestDescriptionsAreThoseOfThePreviousRelease(t *testing.T) {
	t.Parallel()
	old, today := hosts(t, releases.Latest(), sqliteURL(t))

	for _, file := range []string{"testdata/crontab", "../../cli/crontab/testdata/ordinary"} {
		old.write("jobs", strings.ReplaceAll(testutil.ReadFile(t, file), "\n-", "\n")) // only cronie accepts a leading -
		names := func(h host) []string {
			converted := h.exits(0, "crontab jobs").stdout
			return append(convertedAbout.FindAllString(converted, -1), keysOfJobs(converted)...)
		}

		if got, want := names(today), names(old); len(want) < 50 || !slices.Equal(got, want) {
			t.Errorf("%s: got\n%q\nbut %s gave\n%q", file, got, old.name, want)
		}
	}
}
