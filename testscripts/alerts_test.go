package testscripts

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

// This test evaluates the alert rules on the output of "lockrun metrics" while successes push
// failures out of a short history.
func TestAlertsOnPrintedMetrics(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	testserver.Need(t, "promtool")
	h := exampleHost(t).with("LOCKRUN_HISTORY_KEEP=4")

	var printed []string
	runAndPrint := func(code int) {
		h.lockrun(code, "--key", "k", "-c", fmt.Sprint("exit ", code))
		printed = append(printed, h.lockrun(0, "metrics").stdout())
	}

	h.lockrun(1, "--key", "k", "-c", "exit 1")
	h.lockrun(1, "--key", "k", "-c", "exit 1")
	for _, code := range []int{1, 0, 0, 0} {
		runAndPrint(code)
	}
	h.awaitNextSecond()
	runAndPrint(1) // evicts the last old failure

	for i, count := range []int{3, 3, 2, 1, 1} {
		if want := fmt.Sprintf(`lockrun_runs_total{key="k",outcome="failed"} %d`, count); !strings.Contains(printed[i], want) {
			t.Fatalf("metrics output %d lacks %s", i, want)
		}
	}

	// Each output is scraped for 15 minutes. The alert must fire for the failures in the first
	// output, and then only for the new failure in the last.
	failed := func(at string, fires bool) object { return alertCase("LockrunFailed", at, fires) }
	h.checkAlerts(printed, failed("2m", true), failed("17m", false), failed("32m", false), failed("47m", false), failed("62m", true))
}

// A scheduler ends the job at each tick, and the next run has always taken over by the next scrape.
func TestAlertsFireForAJobThatNeverFinishes(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	testserver.Need(t, "promtool")
	h := exampleHost(t)

	var printed []string
	for range 3 {
		r := h.start("--key", "k", "--schedule", "TZ=UTC * * * * * *", "-c", "echo ready; exec sleep 1000")
		h.await("the job starts", func() bool { return r.stdout() != "" })

		printed = append(printed, h.lockrun(0, "metrics").stdout())
		h.awaitNextSecond()
		h.awaitNextSecond() // the next run is not for the next tick
		r.signal(syscall.SIGTERM)
		r.wants(143)
	}

	h.checkAlerts(printed,
		alertCase("LockrunUnhealthy", "20m", false), alertCase("LockrunFailed", "20m", false),
		alertCase("LockrunUnhealthy", "35m", true), alertCase("LockrunFailed", "35m", true))
}

func TestAlertFiresForATickThatAManualRunBlocked(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	testserver.Need(t, "promtool")
	h := exampleHost(t)

	manual := h.start("--key", "k", "-c", "trap 'exit 0' USR1; echo ready; while sleep 0.1; do :; done")
	h.await("the job starts", func() bool { return manual.stdout() != "" })
	printed := []string{h.lockrun(0, "metrics").stdout()}

	const tick = "2020-01-01T00:00:00Z"
	h.lockrun(75, "--key", "k", "--schedule", "TZ=UTC 0 0 1 1 *", "--run-id", tick, "--", "true")
	manual.signal(syscall.SIGUSR1)
	manual.wants(0)
	printed = append(printed, h.lockrun(0, "metrics").stdout())

	h.lockrun(0, "done", "k", "--run-id", tick)
	printed = append(printed, h.lockrun(0, "metrics").stdout())

	unhealthy := func(at string, fires bool) object { return alertCase("LockrunUnhealthy", at, fires) }
	h.checkAlerts(printed, unhealthy("10m", false), unhealthy("20m", true), unhealthy("35m", false))
}

// awaitNextSecond separates the ends of two runs, which the metrics show in whole seconds.
func (h *host) awaitNextSecond() {
	second := time.Now().Unix()
	h.await("the next second begins", func() bool { return time.Now().Unix() > second })
}

type object = map[string]any

// alertCase returns a promtool test of whether an alert fires at a given time.
func alertCase(name, at string, fires bool) object {
	var samples []object
	if fires {
		samples = []object{{"labels": "{}", "value": 1}}
	}
	return object{"eval_time": at, "expr": fmt.Sprintf(`count(ALERTS{alertname=%q,alertstate="firing"})`, name), "exp_samples": samples}
}

// checkAlerts runs promtool's tests on successive outputs of "lockrun metrics", each of which is
// scraped for 15 minutes.
func (h *host) checkAlerts(printed []string, tests ...object) {
	t := h.t
	t.Helper()

	cases, err := json.Marshal(object{"rule_files": []string{filepath.Join(repo, rulesFile)}, "tests": []object{{
		"interval": "1m", "input_series": seriesOf(printed, 15),
		"promql_expr_test": tests,
	}}})
	testutil.Check(t, err)
	testutil.WriteFile(t, h.file("cases.yml"), string(cases), 0o644)

	if out, err := exec.Command("promtool", "test", "rules", h.file("cases.yml")).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// seriesOf converts successive outputs of "lockrun metrics" to promtool input series, repeating
// each value scrapes times.
func seriesOf(printed []string, scrapes int) (series []map[string]string) {
	values := map[string][]string{}
	for i, text := range printed {
		for line := range strings.Lines(text) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			if name == "#" {
				continue
			}

			if values[name] == nil {
				values[name] = strings.Fields(strings.Repeat("stale ", len(printed)))
			}
			values[name][i] = value
		}
	}

	for name, each := range values {
		var all strings.Builder
		for _, value := range each {
			all.WriteString(strings.Repeat(value+" ", scrapes))
		}
		series = append(series, map[string]string{"series": name, "values": strings.TrimSpace(all.String())})
	}
	return series
}
