package testscripts

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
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
	second := time.Now().Unix()
	h.await("the next second begins", func() bool { return time.Now().Unix() > second })
	runAndPrint(1) // evicts the last old failure

	for i, count := range []int{3, 3, 2, 1, 1} {
		if want := fmt.Sprintf(`lockrun_runs_total{key="k",outcome="failed"} %d`, count); !strings.Contains(printed[i], want) {
			t.Fatalf("metrics output %d lacks %s", i, want)
		}
	}

	// Each output is scraped for 15 minutes. The alert must fire for the failures in the first
	// output, and then only for the new failure in the last.
	type object = map[string]any
	failed := func(at string, samples ...object) object {
		return object{"eval_time": at, "expr": `count(ALERTS{alertname="LockrunFailed"})`, "exp_samples": samples}
	}
	firing := object{"labels": "{}", "value": 1}

	cases, err := json.Marshal(object{"rule_files": []string{filepath.Join(repo, rulesFile)}, "tests": []object{{
		"interval": "1m", "input_series": seriesOf(printed, 15),
		"promql_expr_test": []object{failed("2m", firing), failed("17m"), failed("32m"), failed("47m"), failed("62m", firing)},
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
