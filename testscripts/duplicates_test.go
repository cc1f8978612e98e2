package testscripts

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// TestFlushedRedis clears the store under three jobs with a long TTL. Another host starts two
// of them again.
func TestFlushedRedis(t *testing.T) {
	t.Parallel()
	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	one, two := newHost(t, redis.URL(), ""), newHost(t, redis.URL(), "")

	options := func(key string) []string {
		hook := `=echo "$LOCKRUN_EVENT $LOCKRUN_OUTCOME $LOCKRUN_REASON" >>` + one.file(key+".alerts")
		return []string{"--ttl", "45m", "--hook", "problem" + hook, "--hook", "recovered" + hook}
	}
	wantAlerts := func(key string, want ...string) {
		t.Helper()
		text, _ := os.ReadFile(one.file(key + ".alerts")) // the file is missing if no hook has run
		lines := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
		for i := range max(len(lines), len(want)) {
			if len(lines) != len(want) || !strings.HasPrefix(lines[i], want[i]) || strings.Contains(lines[i], "duplicate") != (i == 0) {
				t.Fatalf("the hooks of %s received %q, want %q", key, lines, want)
			}
		}
	}

	alone, short, long := one.hold("alone", 0, options("alone")...), one.hold("short", 0, options("short")...), one.hold("long", 0, options("long")...)
	redis.Must("FLUSHDB")
	shortRival, longRival := two.hold("short", 0, options("short")...), two.hold("long", 0, options("long")...)
	overlapBegan := time.Now()

	short.release().wants(0).wantsMessage(`lockrun: warning: "short": duplicate: another run started`)
	shortRival.release().wants(0).silent()
	wantAlerts("short", "problem succeeded")

	long.slow().wants(79).within(time.Minute, overlapBegan)
	longRival.release().wants(0).silent()
	wantAlerts("long", "problem lost")

	alone.release().wants(0)
	wantAlerts("alone")

	report, metrics := one.lockrun(1, "check").stdout(), one.lockrun(0, "metrics").stdout()
	for _, want := range []string{"long had a duplicate: outcome lost", "short had a duplicate: outcome succeeded", "lockrun history long",
		`lockrun_job_healthy{key="long"} 0`, `lockrun_job_healthy{key="short"} 0`, `lockrun_job_healthy{key="alone"} 1`,
		`lockrun_last_duplicate_timestamp_seconds{key="short"} 1`} {
		if !strings.Contains(report+metrics, want) {
			t.Errorf("%q is missing from:\n%s%s", want, report, metrics)
		}
	}
	if strings.Contains(report, "again") || strings.Contains(report, "alone") {
		t.Errorf("check advises another run, or reports the job that had no duplicate:\n%s", report)
	}

	for _, key := range []string{"short", "long"} {
		two.lockrun(0, append(append([]string{"--key", key}, options(key)...), "--", "true")...).silent()
	}
	wantAlerts("long", "problem lost", "recovered succeeded")
	one.lockrun(0, "check").silent()

	metrics = one.lockrun(0, "metrics").stdout()
	if !strings.Contains(metrics, `duplicate_timestamp_seconds{key="short"}`) || strings.Contains(metrics, `duplicate_timestamp_seconds{key="alone"}`) {
		t.Errorf("after a later success, the metrics do not show exactly the jobs that had a duplicate:\n%s", metrics)
	}
}

// suggested returns the arguments of the command that report suggests with this beginning, or nil.
func suggested(report, begin string) []string {
	return strings.Fields(strings.TrimPrefix(regexp.MustCompile(`(?m)lockrun `+begin+`.*$`).FindString(report), "lockrun"))
}

func TestAcknowledgeADuplicate(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		options       []string
		first, second int // the exit codes of the two copies
	}{
		"without a run id":    {},
		"with a run id":       {options: []string{"--run-id", "dec", "--attempts", "1"}},
		"the first failed":    {options: []string{"--run-id", "dec"}, first: 3},
		"the second failed":   {options: []string{"--run-id", "dec", "--attempts", "1"}, second: 3},
		"both of them failed": {first: 3, second: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redis := testserver.StartRedis(t, testserver.RedisConfig{})
			one, two := newHost(t, redis.URL(), ""), newHost(t, redis.URL(), "")
			options := append([]string{"--ttl", "45m", "--hook", "recovered=touch " + one.file("recovered")}, c.options...)

			first := one.hold("pay", c.first, options...)
			redis.Must("FLUSHDB")
			two.hold("pay", c.second, options...).release().wants(c.second)
			first.release().wants(c.first)

			done := suggested(one.lockrun(1, "check").stdout(), "done")
			if incomplete := c.first != 0 && c.second != 0; incomplete {
				one.lockrun(0, "done", "pay")
				if report := one.lockrun(1, "check").stdout(); len(done) > 0 || strings.Contains(report, "COMMAND") {
					t.Errorf("check suggests %q, and then:\n%s", done, report)
				}
				return
			}

			if len(c.options) > 0 {
				one.lockrun(64, "done", "pay").wantsMessage("lockrun: no run given")
			}
			before := one.lockrun(0, "history", "pay", "--json").stdout()
			one.lockrun(0, append(done, "--holder", "ops", "--reason", "refunded")...).wantsMessage(`lockrun: acknowledged the duplicate of "pay"`)
			one.lockrun(0, "check").silent()

			const note = "; duplicate acknowledged by ops: refunded"
			if after := one.lockrun(0, "history", "pay", "--json").stdout(); strings.Count(after, note) != 1 || strings.Replace(after, note, "", 1) != before {
				t.Errorf("the history must gain only the note; before:\n%safter:\n%s", before, after)
			}
			one.lockrun(64, "done", "pay")

			one.lockrun(0, "--key", "pay", "--hook", options[3], "--", "true")
			one.touched("recovered")
			one.lockrun(1, "--key", "pay", "--", "false")
			one.lockrun(1, "check")
		})
	}
}

// TestStandbyRemembersALostPayment takes the paying host and the store's data away together.
func TestStandbyRemembersALostPayment(t *testing.T) {
	t.Parallel()
	redis := testserver.StartRedis(t, testserver.RedisConfig{})
	h := newHost(t, redis.URL(), "")

	payment := []string{"--key", "pay", "--run-id", "dec", "--attempts", "1", "--standby", "1h",
		"--hook", "problem=echo $LOCKRUN_OUTCOME >>alerts", "--", "touch", "paid"}
	h.lockrun(0, "acquire", "--key", "pay", "--run-id", "dec", "--attempts", "1", "--holder", "web-1", "--ttl", "10s")
	standby := h.start(payment...)
	h.await("the standby is queued", func() bool { return strings.Contains(h.lockrun(0, "metrics").stdout(), `lockrun_waiters{key="pay"} 1`) })
	redis.Must("FLUSHDB")

	standby.slow().wants(75).wantsMessage("lockrun: warning: not started again", "started on web-1", "may be half done")
	h.lockrun(75, payment...)
	if _, err := os.Stat(h.file("paid")); err == nil || h.read(h.file("alerts")) != "crashed\n" {
		t.Errorf("the payment was repeated, or the hook did not fire once: %q", h.read(h.file("alerts")))
	}

	h.lockrun(0, "--key", "pay", "--run-id", "jan", "--", "true")
	report := h.lockrun(0, "check").stdout()
	if !strings.Contains(report, "pay has an unresolved run: dec") {
		t.Fatalf("check prints:\n%s", report)
	}
	h.lockrun(0, suggested(report, "done")...)
	h.lockrun(0, "check").silent()
}

func TestCheckAfterAFailedAttempt(t *testing.T) {
	t.Parallel()
	h := newHost(t, "sqlite://"+t.TempDir()+"/lockrun.db", "")

	for key, attempts := range map[string]string{"last": "1", "first": "2"} {
		own := []string{"--key", key, "--run-id", "dec", "--attempts", attempts, "--standby", "1h"}
		h.lockrun(3, append(own, "--hook", `problem=echo "[$LOCKRUN_REASON]" >`+key, "--", "sh", "-c", "exit 3")...)

		report := h.lockrun(1, "check", "--prefix", key).stdout()
		if cautions := strings.Contains(report, "no attempt left and may be incomplete"); cautions != (key == "last") {
			t.Errorf("after the %s attempt, check prints:\n%s", key, report)
		}
		if reason := h.read(h.file(key)); strings.Contains(reason, "no attempt left") {
			t.Errorf("the hook receives the reason %s", reason)
		}
		if metrics := h.lockrun(0, "metrics").stdout(); !strings.Contains(metrics, `lockrun_unresolved_runs{key="`+key+`"} 0`) {
			t.Errorf("the failed run is unresolved:\n%s", metrics)
		}

		line := suggested(report, "--key")
		line[len(line)-1] = "true"
		h.lockrun(0, slices.Insert(line, slices.Index(line, "--standby"), own[2:]...)...)
		h.lockrun(0, "check", "--prefix", key).silent()
	}
}
