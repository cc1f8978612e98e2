package output

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/ui"
)

func TestCaptureOfALog(t *testing.T) {
	needLinux(t)
	const appends = os.O_WRONLY | os.O_APPEND

	// The first character of each step selects an action: "2" writes to lockrun's stderr, "+"
	// appends through another descriptor, ">" truncates and writes, and "?" checks the result of
	// SoFar.
	for name, c := range map[string]struct {
		follow, reopened bool
		steps, want      string
	}{
		"appended text":                {true, true, "? +one ?one +two ?onetwo +!", "onetwo!"},
		"only the end":                 {true, true, "+abcdefghij +klmnop ?efghijklmnop", "efghijklmnop"},
		"truncation ends the capture":  {true, true, "+one ?one > +x ?one 2warning", "one"},
		"truncated and grown again":    {true, true, "+one ?one >longer-than-it-was-before", "one"},
		"truncated before any read":    {true, true, "+one >longer-than-it-was-before", ""},
		"an unnamed log is truncated":  {true, false, "+one ?one >x", "one"},
		"the job's own stderr rotates": {true, false, "2one ?one > 2two ?two", "two"},

		"not followed":                    {false, true, "+private", ""},
		"not followed, and rotated":       {false, true, "+private > +theirs", ""},
		"not followed, and lockrun warns": {false, true, "+private 2warning", ""},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "log")
			testutil.Must(open(t, path, appends|os.O_CREATE).WriteString("earlier runs\n"))
			out, errs := open(t, path+".mail", os.O_RDWR|os.O_CREATE), open(t, path, appends)

			tail := Tail{Follow: c.follow}
			if c.reopened {
				tail.Log = path
			}
			if _, stderr := tail.Capture(12, out, errs, ui.New(nil, ui.Options{})); c.follow && stderr != errs {
				t.Fatal("the job does not get the file itself")
			}
			tail.Started()

			for step := range strings.FieldsSeq(c.steps) {
				switch text := step[1:]; step[0] {
				case '2':
					testutil.Must(errs.WriteString(text))
				case '+':
					testutil.Must(open(t, path, appends).WriteString(text))
				case '>':
					testutil.Must(open(t, path, os.O_WRONLY|os.O_TRUNC).WriteString(text))
				case '?':
					if got := tail.SoFar(); got != text {
						t.Errorf("SoFar = %q, want %q", got, text)
					}
				}
			}

			tail.Collect()
			if tail.String() != c.want || tail.SoFar() != c.want {
				t.Errorf("String = %q, SoFar = %q, want %q", tail.String(), tail.SoFar(), c.want)
			}
		})
	}
}

func TestOnlyTheJobsOwnLogIsFollowed(t *testing.T) {
	needLinux(t)
	const appends = os.O_WRONLY | os.O_APPEND | os.O_CREATE
	own, shared := filepath.Join(t.TempDir(), "job.log"), filepath.Join(t.TempDir(), "errors.log")

	tail := Tail{Follow: true, Log: own}
	tail.Capture(100, open(t, own, appends), open(t, shared, appends), ui.New(nil, ui.Options{}))
	testutil.Must(open(t, own, appends).WriteString("ours"))
	testutil.Must(open(t, shared, appends).WriteString("theirs"))

	tail.Collect()
	if got := tail.String(); got != "ours" {
		t.Errorf("kept %q", got)
	}
}
