package crontab

import "testing"

// A generated key starts with the line's first program, or with its first word if the parser
// rejects the line. A parser that accepts different lines therefore changes keys, and hosts with
// different releases would each run such a job. These keys are those of release 1.3.0, and they
// differ with mvdan.cc/sh 3.15.0.
func TestKeysDoNotChangeWithTheShellParser(t *testing.T) {
	for command, want := range map[string]string{
		"TZ=UTC export A=1 && ./report": "export-3256d2e5",
		"let a&&b||c":                   "job-93b7f690",
		"local {a,b}_c=1":               "local-ce3b9351", // also differs with 3.13.1
		"<<EOF":                         "eof-bdc87936",
	} {
		if got := keysIn(t, "0 1 * * * "+command)[0]; got != want {
			t.Errorf("%s: got the key %s, want %s", command, got, want)
		}
	}
}
