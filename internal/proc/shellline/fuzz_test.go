package shellline

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/fuzztest"
)

// FuzzLine checks the inspection of a shell command line. It never starts a shell.
func FuzzLine(f *testing.F) {
	f.Add(`PATH=~/bin:"$PATH" exec "$HOME/job" --all >log 2>&1`)
	f.Add(`PATH=$(pwd) ${JOB:-job} $((1+2)) <(date)`)
	f.Add("cd / && nice setsid -w job <<EOF\n`date`\nEOF")

	f.Fuzz(func(t *testing.T, line string) {
		var c command
		var simple bool
		fuzztest.LimitMemory(t, len(line), func() {
			DetachesImmediately("sh", []string{"sh", "-c", line})
			if c, simple = parse(line); simple {
				c.guess([]string{"HOME=/home/user"})
			}
		})

		if simple && (c.program == "" || !strings.Contains(line, c.program) || !strings.Contains(line, c.path)) {
			t.Errorf("%+v is not part of the line %q", c, line)
		}
	})
}
