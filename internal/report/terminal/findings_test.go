package terminal

import (
	"strings"
	"testing"

	"github.com/lockrun/lockrun/backends"
)

func TestFindings(t *testing.T) {
	checks := []backends.Check{
		{Backend: "host", Check: "ntp", OK: true, Cause: "off", Remedy: strings.Repeat("long words ", 20)},
		{Backend: "job", Check: "ttl", Cause: "wrong\x1b[2J"},
	}
	lines := strings.Split(printed(Page{width: 40}, func(p *Page) { Findings(p, checks) }), "\n")
	if len(lines) != 4 || strings.Count(lines[1], "long") != 20 || lines[2] != `FAILED  job    ttl    wrong\x1b[2J` {
		t.Errorf("got lines %q, want a header and two untruncated, escaped rows", lines)
	}
}
