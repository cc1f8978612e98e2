package crontab

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func TestTooManyLinesAreRejectedBeforeParsing(t *testing.T) {
	if out, findings := Wrap(strings.Repeat("\n", MaxLines), options); out == "" {
		t.Errorf("got %v", findings)
	}

	out, findings := Wrap("bad"+strings.Repeat("\r", MaxLines+1), options)
	if out != "" || len(findings) != 1 || !strings.Contains(findings[0].Text, "more than 100000 lines") {
		t.Errorf("got %.200v", fmt.Sprint(findings))
	}
}

func TestTooManyJobsAreRejectedBeforeParsing(t *testing.T) {
	const others = "# lockrun: defaults --ttl 1m\nA=1\n\n"

	if out, findings := Wrap(others+strings.Repeat("@reboot a\n", 10_000), options); out == "" {
		t.Errorf("got %v", findings)
	}

	out, findings := Wrap(others+strings.Repeat("bad\n", 10_001), options)
	if out != "" || len(findings) != 1 || !strings.Contains(findings[0].Text, "more than 10000 jobs") {
		t.Errorf("got %.200v", fmt.Sprint(findings))
	}
}

// The test measures allocations because, unlike time, they do not depend on the machine's load.
func TestAllocationsGrowLinearly(t *testing.T) {
	allocated := func(line string, n int) float64 {
		var text strings.Builder
		for i := range n {
			text.WriteString(strings.ReplaceAll(line, "N", fmt.Sprint(i)))
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		source, _ := Adopt(text.String(), options)
		Compare(mustWrap(t, text.String(), options), mustWrap(t, source, options), options)
		runtime.ReadMemStats(&after)

		return float64(after.TotalAlloc - before.TotalAlloc)
	}

	for line, n := range map[string]int{"VN=N\n": 300, "AN=1\nBN=1\nCN=1\nDN=1\nKEYN=N\n@daily a\n": 30} {
		allocated(line, 1) // warm up: compile the regular expressions

		if ratio := allocated(line, 10*n) / allocated(line, n); ratio > 15 {
			t.Errorf("%q costs %.0f times as much", line, ratio)
		}
	}
}

// Additional keys accumulate, so without a limit each directive would cost more than the previous
// one.
func TestDirectivesLimitAdditionalKeys(t *testing.T) {
	for _, comment := range []string{"# lockrun: --with k%d\n", "# lockrun: defaults --with-slot k%d=2\n"} {
		var text strings.Builder
		for i := range 17 {
			fmt.Fprintf(&text, comment, i)
		}

		if _, findings := Wrap(text.String(), options); !strings.Contains(fmt.Sprint(findings), "more than 16 additional keys") {
			t.Errorf("%q: got %v", comment, findings)
		}
	}
}
