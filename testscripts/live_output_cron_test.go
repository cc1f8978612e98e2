package testscripts

import (
	"regexp"
	"strings"
	"testing"

	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// loggingJobs is a crontab whose jobs append to logs on their own host's disk.
const loggingJobs = `0 2 * * * /usr/local/bin/report >>/var/lib/report.log 2>&1
0 2 * * * /usr/local/bin/import >>/var/lib/import.log 2>&1
0 2 * * * /usr/local/bin/pay >>/var/lib/pay.log 2>&1
`

// withLoggingJobs installs the programs of loggingJobs, and a log from an earlier day.
func (f fleet) withLoggingJobs() fleet {
	for _, h := range f.hosts {
		h.program("bin/report", "echo sent 214 reports")
		h.program("bin/import", "echo waiting for the orders table >&2; exec sleep 600")
		h.program("bin/pay", "hostname >>ran; echo charged card 7; exec sleep 600")
		testutil.WriteFile(h.t, h.file("lib/report.log"), "yesterday\n", 0o644)
	}
	return f
}

// wantsOutputOn checks that reader, a host that runs no jobs, can read the output of a successful,
// a hung and a crashed run of loggingJobs.
func (f fleet) wantsOutputOn(t *testing.T, reader *cronHost) {
	await := func(line, pattern string) {
		t.Helper()

		var out []byte
		matches := func() bool {
			out, _ = reader.inside("sleep 0.2; " + line).CombinedOutput() // the sleep only limits the polling rate
			return regexp.MustCompile(pattern).Match(out)
		}
		if !eventually(waitLimit, matches) {
			t.Fatalf("%s printed %q, want %s", line, out, pattern)
		}
		t.Logf("$ %s\n%s", line, out)
	}

	const logs = "lockrun logs -b prod --latest shop/"
	await(logs+"report", `\Asent 214 reports\nlockrun: .* on web-. and succeeded; captured`)
	await(logs+"import", `\Awaiting for the orders table\nlockrun: .* is still running; captured`)
	await(logs+"pay", `\Acharged card 7\n`)

	payer, reports := f.ran()[0], ""
	for _, h := range f.hosts {
		reports += h.read(h.file("lib/report.log"))
		if mail := h.read(h.file("mail")); mail != "" {
			t.Errorf("cron on %s mailed %q", h.name, mail)
		}
		if h.name == payer {
			h.powerOff()
		}
	}
	if strings.Count(reports, "sent 214 reports\n") != 1 {
		t.Errorf("the logs contain %q, want one report", reports)
	}

	await(logs+"pay", `\Acharged card 7\nlockrun: .* on `+payer+` and crashed; captured`)
	await("lockrun check -b prod --prefix shop/pay", `output as of \S+: charged card 7\n`)
}
