package web

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// pagesWithOutput returns the overview, the job's page and the run's page of a failed run.
func pagesWithOutput(t *testing.T, output string) (overview, job, run string) {
	s := newLargeShop(0, 0)
	s.run("k", "web-1", morning.Add(-time.Hour), time.Second, backends.Failed).Output = output
	s.sort()

	h := New(t.Context(), optionsFor(s))
	job = get(t, h, "/job?key=k").Body.String()
	return get(t, h, "/").Body.String(), job, get(t, h, "/"+newestRun(t, job)).Body.String()
}

func TestOutputIsShownAsPlainText(t *testing.T) {
	for output, want := range map[string]string{
		"\x1b[1;31merror\x1b[0m\x1b(B":                        "error",
		"10%\r50%\r\x1b[K100%\r":                              "100%",
		"first\r\nsecond\r\n":                                 "first\nsecond\n",
		"\x1b]8;;https://example.com\x1b\\link\x1b]8;;\x1b\\": "link",
		"\x1b]0;title\atext":                                  "text",
		"a\x1b]0;unterminated\nnext":                          "a\nnext",
		"cut short\x1b[3":                                     "cut short",
		"\bwait |\b/\bü\b":                                    "wait ü",
		"<\x1b[0mb>":                                          "&lt;b&gt;",
	} {
		overview, job, run := pagesWithOutput(t, output)
		lines := strings.Split(strings.TrimSpace(want), "\n")

		wants(t, "the overview", overview, `"why">`+lines[len(lines)-1]+"</p>")
		wants(t, "the job", job, ">"+strings.TrimSpace(want)+"</pre>", `"why">`+lines[len(lines)-1]+"\n")
		wants(t, "the run", run, ">"+want+"</pre>")
	}
}

func TestOutputWithoutAVisibleCharacterIsDescribed(t *testing.T) {
	for output, isVisible := range map[string]bool{
		"\n": false, " \t\r\n\n": false, "\x1b[2J\x1b[0m": false, "\a\u00a0\u200b\n": false, "x\b ": false,
		"\n.\n": true, "\x1b[31m\xff": true, "\ue0b0": true,
	} {
		_, job, run := pagesWithOutput(t, output)
		withPayments(t, func(p payments) {
			p.crash(output)
			unresolved := p.html("")
			p.start(output)

			for name, page := range map[string]string{"job": job, "run": run, "unresolved": unresolved, "live": p.html("")} {
				if strings.Contains(page, `<pre class="output">`) != isVisible || strings.Contains(page, "no visible characters") == isVisible {
					p.t.Errorf("%q is wrongly shown on the %s page:\n%s", output, name, text(page))
				}
			}
		})
	}
}

func TestAnExcerptLinksToTheRest(t *testing.T) {
	if _, job, _ := pagesWithOutput(t, strings.Repeat("line\n", 8)); strings.Contains(job, "excerpt") {
		t.Errorf("complete output is called an excerpt:\n%s", job)
	}

	_, job, _ := pagesWithOutput(t, strings.Repeat("line\n", 9))
	wants(t, "the job", job, `This is an excerpt. <a href="run?key=k&amp;at=`, "Show all 9 stored lines")
}
