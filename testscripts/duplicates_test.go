package testscripts

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// TestFlushedRedis clears the store under three jobs with the README's options. Another host starts
// two of them again.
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
		`lockrun_job_healthy{key="long"} 0`, `lockrun_job_healthy{key="short"} 0`, `lockrun_job_healthy{key="alone"} 1`} {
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
}
