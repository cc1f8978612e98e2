package crontab

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// These tests take a remedy from a warning or the recipe that it cites, and adapt it to other lines.

// remedyFor returns the part of the advice for command that the group in expr matches.
func remedyFor(t *testing.T, command, expr string) string {
	t.Helper()
	advice, _ := adviceFor(keyed(command), options)
	found := regexp.MustCompile(expr).FindStringSubmatch(advice)
	if found == nil {
		t.Fatalf("%s\ngot  %swant %s", command, advice, expr)
	}
	return found[1]
}

func wantNoAdvice(t *testing.T, text string) {
	t.Helper()
	if advice, _ := adviceFor(text, options); advice != "" {
		t.Errorf("%s\nfollows the advice, but draws %s", text, advice)
	}
}

func TestDateAdviceWithOtherOffsets(t *testing.T) {
	const test = `if [ $(date -d "%s" +\%%F) = %s ]; then work; fi`
	manual := testutil.ReadFile(t, "../../../docs/choosing.md")
	example := regexp.MustCompile(regexp.QuoteMeta(adviceTick) + ` if .*?date -d "([^"]+)"`).FindStringSubmatch(manual)[1]

	for offset, day := range map[string]string{
		"tomorrow": "2024-04-01", "+1 day": "2024-04-01", "+7 days": "2024-04-07", "-1 day": "2024-03-30",
		"2 days ago": "2024-03-29", "next week": "2024-04-07", "-2 months": "2024-01-31",
	} {
		remedyFor(t, fmt.Sprintf(test, offset, day), "("+adviceDate+")")
		adapted := strings.Replace(example, strings.TrimSpace(strings.Replace(example, "$tick", "", 1)), offset, 1)
		command := adviceTick + " " + fmt.Sprintf(test, adapted, day)

		wantNoAdvice(t, keyed(command))
		for _, runID := range []string{"2024-03-30T23:00:00Z", "2024-03-31T21:55:00Z"} {
			if runsWell(t, command, "work", "exit 1", "LOCKRUN_RUN_ID="+runID) {
				t.Errorf("%s\nskips the work of %s", command, runID)
			}
		}
	}
}

func TestFileAdviceForOneHost(t *testing.T) {
	for _, command := range []string{
		"rsync -a --delete uploads/ shared/", "cd . && rsync -a --delete uploads/ shared/", "mkdir shared; rsync -a uploads/ shared/",
		"rsync -a uploads/ shared/ && touch heartbeat", // another rule's warning replaces the one about files
	} {
		test := remedyFor(t, command, `must not overwrite one destination.* start the command with '(.*?)'`)

		for name, want := range map[string]bool{"$(uname -n)": true, "another-host": false} {
			followed := strings.Replace(test, "NAME", name, 1) + " " + command
			wantNoAdvice(t, "# lockrun: skip\n@daily "+followed)
			if copies := !runsWell(t, followed, "rsync", "exit 1"); copies != want {
				t.Errorf("%s\ncopies the files: %v", followed, copies)
			}
		}
	}

	remedyFor(t, "dump >./d.sql\n@daily upload ./d.sql", `(must not overwrite one destination)`)
}

func TestPipefailAdviceWithHead(t *testing.T) {
	const long = "seq 200000" // more than a pipe holds

	follow := func(command, work string) {
		command = "set -o pipefail; " + command
		wantNoAdvice(t, "SHELL=/bin/bash\n"+keyed(command))
		if !runsWell(t, command, "work", work) || runsWell(t, command, "work", work+"; exit 1") {
			t.Errorf("%s\ndoes not report the result of the work", command)
		}
	}

	for command, head := range map[string]string{
		"work | head -1": "head -1", "work | sort | head -n 5 >top": "head -n 5", "work 2>&1 | head -c 100 | gzip >f": "head -c 100",
	} {
		remedy := remedyFor(t, command, `"(\{ head .*?)"`)
		follow(strings.Replace(command, head, strings.Replace(remedy, "head ...", head, 1), 1), long)
	}

	endless := remedyFor(t, "work | head -1", `"(\{ COMMAND .*?)"`)
	follow(strings.Replace(endless, "COMMAND", "work", 1)+" | head -1", "yes")
}

// Each job uses the file that it tests, and no name looks like a path, so only the operator of the
// test shows that hosts may get different answers.
func TestFileTestIsNotUniform(t *testing.T) {
	for operator := range strings.FieldsSeq("-e -f -h -L -r -s -S -w") {
		remedyFor(t, "if [ "+operator+" orders.csv ]; then import orders.csv; fi", `(a test decides)`)
	}
}
