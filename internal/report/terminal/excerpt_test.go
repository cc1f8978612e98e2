package terminal

import (
	"strings"
	"testing"
)

const javaTrace = "java.lang.RuntimeException: import failed\n\tat Main.main(Main.java:5)\n" +
	"Caused by: java.io.IOException: disk full\n\tat a\n\tat b\n\tat c\n\tat d\n\t... 2 more\n"

func TestSummaryAndExcerpt(t *testing.T) {
	for _, c := range []struct{ output, summary, excerpt string }{
		{"", "", ""},
		{" \n\t\r\n", "", ""},
		{"1\n2\n\n3\n4\n", "4", "2|3|4"},
		{" 1\n 2\n 3\n 4", "4", " 2| 3| 4"},
		{"1\n2\n 3\n 4", "2", "2| 3| 4"},
		{"copying\r\n10%\r20%\r", "20%", "copying|10%|20%"},
		{javaTrace, "Caused by: java.io.IOException: disk full", "Caused by: java.io.IOException: disk full|…|\t... 2 more"},
	} {
		if got := Summary(c.output); got != c.summary {
			t.Errorf("Summary(%q) = %q, want %q", c.output, got, c.summary)
		}
		if got := strings.Join(Excerpt(c.output, 3), "|"); got != c.excerpt {
			t.Errorf("Excerpt(%q) = %q, want %q", c.output, got, c.excerpt)
		}
	}
}

func TestCheckQuotesTheException(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		if got := strings.Join(quoted(javaTrace, "it printed", "lockrun logs", terminal), "\n"); !strings.Contains(got, "disk full") {
			t.Errorf("terminal=%v: got quote %q, want it to include the exception", terminal, got)
		}
	}
}
