package testscripts

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/testkit/tier"
)

const rulesFile = "examples/prometheus/lockrun.rules.yml"

// TestPrometheusRules runs the rules' unit tests with promtool, and checks that each alert has a
// case in which it fires and a case in which it does not.
func TestPrometheusRules(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	testserver.Need(t, "promtool")
	for _, args := range [][]string{{"check", "rules", "lockrun.rules.yml"}, {"test", "rules", "lockrun.rules.test.yml"}} {
		cmd := exec.Command("promtool", args...)
		cmd.Dir = filepath.Join(repo, "examples/prometheus")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
	cases := readRepo(t, "examples/prometheus/lockrun.rules.test.yml")
	for _, m := range regexp.MustCompile(`(?m)- alert: (\w+)$`).FindAllStringSubmatch(readRepo(t, rulesFile), -1) {
		if !regexp.MustCompile(`alertname: ` + m[1] + `\n\s+exp_alerts:\n\s+- exp_labels`).MatchString(cases) {
			t.Errorf("%s has no test case in which it fires", m[1])
		}
		if !strings.Contains(cases, "alertname: "+m[1]+", exp_alerts: []}") {
			t.Errorf("%s has no test case in which it does not fire", m[1])
		}
	}
}

func readRepo(t *testing.T, name string) string {
	t.Helper()
	return testutil.ReadFile(t, repo, name)
}

// The example rules and dashboard must query only metrics that lockrun exports, so that renaming a
// metric cannot silently break them. They must also use every metric of a store.
func TestPrometheusExamplesMatchMetrics(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	known := map[string]bool{} // false until an example uses a required metric
	measuredByRuns := regexp.MustCompile(`_acquire_|_failures_|_fallbacks_`)
	for _, f := range metrics.Families {
		known[f.Name] = measuredByRuns.MatchString(f.Name)
	}

	suffix := regexp.MustCompile(`_(bucket|sum|count)$`)
	for _, file := range []string{rulesFile, "examples/prometheus/grafana-dashboard.json"} {
		for _, name := range regexp.MustCompile(`\blockrun_[a-z_]+`).FindAllString(readRepo(t, file), -1) {
			if base := suffix.ReplaceAllString(name, ""); strings.HasSuffix(base, "_duration_seconds") {
				name = base
			}
			if _, ok := known[name]; !ok {
				t.Errorf("%s queries %s, which lockrun does not export", file, name)
			}
			known[name] = true
		}
	}
	for name, used := range known {
		if !used {
			t.Errorf("no example queries %s", name)
		}
	}
}

// TestDashboard checks that every dashboard query returns data from a Prometheus server that
// scrapes "lockrun serve" after real runs.
func TestDashboard(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	testserver.Need(t, "prometheus")
	h := exampleHost(t)
	p := testserver.StartPrometheus(t, testserver.PrometheusConfig{Rules: []string{filepath.Join(repo, rulesFile)}, Targets: map[string]string{
		"lockrun": h.start("serve", "--listen", "127.0.0.1:0", "-v").address(),
	}})
	h.lockrun(3, "--key", "k", "--", "sh", "-c", "exit 3")
	h.hold("k", 0) // held, with a waiter, during the queries
	h.lockrun(75, "--key", "k", "--", "true")
	h.start("--key", "k", "--wait", "forever", "--", "true")
	for range 2 { // increase the counters while Prometheus is scraping
		h.lockrun(0, "--key", "other", "--", "true")
		h.awaitResult(p, `lockrun_runs_total{key="other"}`)
	}
	queries := dashboardQueries(t)
	if len(queries) < 15 {
		t.Errorf("only %d queries were found", len(queries))
	}
	for _, q := range queries {
		h.awaitResult(p, q)
	}
}

// address waits until "lockrun serve" is listening, and returns its address.
func (r *run) address() string {
	r.h.t.Helper()
	url := regexp.MustCompile(`http://([0-9.:]+)/`)
	r.h.await("lockrun serve listens", func() bool { return url.MatchString(r.stderr()) })
	return url.FindStringSubmatch(r.stderr())[1]
}

// awaitResult waits until query returns a result.
func (h *host) awaitResult(p *testserver.Prometheus, query string) {
	h.t.Helper()
	for start := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		found, err := p.Query(query)
		if len(found) > 0 {
			return
		}
		if time.Since(start) > 2*waitLimit || strings.Contains(fmt.Sprint(err), "bad_data") {
			h.t.Fatalf("%s has no result: %v", query, err)
		}
	}
}

// dashboardQueries returns the dashboard's queries as Grafana would send them with every variable
// set to "All".
func dashboardQueries(t *testing.T) []string {
	t.Helper()
	var dashboard struct {
		Templating struct {
			List []struct{ Name, Definition string }
		}
		Annotations struct{ List []struct{ Expr string } }
		Panels      []struct {
			Title   string
			GridPos struct{ X, Y, W, H int }
			Targets []struct{ Expr string }
		}
	}
	testutil.Check(t, json.Unmarshal([]byte(readRepo(t, "examples/prometheus/grafana-dashboard.json")), &dashboard))
	all := strings.NewReplacer("$job", ".*", "$key", ".*", "$__rate_interval", "1m", "$__range", "5m")
	var queries []string
	for _, v := range dashboard.Templating.List {
		if m := regexp.MustCompile(`^label_values\((.*), \w+\)$`).FindStringSubmatch(v.Definition); m != nil {
			queries = append(queries, all.Replace(m[1]))
		}
	}
	for _, p := range dashboard.Panels {
		if p.Title == "" || len(p.Targets) == 0 || p.GridPos.X+p.GridPos.W > 24 {
			t.Errorf("a panel has no title or query, or is too wide: %+v", p)
		}
		for _, target := range p.Targets {
			queries = append(queries, all.Replace(target.Expr))
		}
	}
	for _, q := range queries {
		if strings.Contains(q, "$") {
			t.Errorf("a query has an unexpanded Grafana variable: %s", q)
		}
	}
	return queries
}

// TestDocsListEveryAlert compares the table of docs/monitoring.md with the rules.
func TestDocsListEveryAlert(t *testing.T) {
	const file = "docs/monitoring.md"
	documented := map[string]bool{}
	for _, name := range regexp.MustCompile("`(Lockrun[A-Za-z]+)`").FindAllStringSubmatch(readRepo(t, file), -1) {
		documented[name[1]] = true
	}
	for _, m := range regexp.MustCompile(`(?m)- alert: (\w+)$`).FindAllStringSubmatch(readRepo(t, rulesFile), -1) {
		if !documented[m[1]] {
			t.Errorf("%s does not mention %s", file, m[1])
		}
		delete(documented, m[1])
	}
	for name := range documented {
		t.Errorf("%s mentions %s, which is not an alert", file, name)
	}
}
