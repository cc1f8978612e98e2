package testserver

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
)

// PrometheusConfig specifies the targets to scrape and the rules to evaluate.
type PrometheusConfig struct {
	Targets map[string]string // job name to host:port, whose /metrics is scraped five times a second
	Rules   []string          // rule files, evaluated five times a second
	Text    string            // a configuration file without intervals, in place of Targets and Rules
}

// Prometheus is one Prometheus server.
type Prometheus struct{ *Process }

// StartPrometheus starts one server.
func StartPrometheus(t TB, config PrometheusConfig) *Prometheus {
	t.Helper()
	Need(t, "prometheus")
	p := &Prometheus{prepare(t, "prometheus")}
	file := p.write("prometheus.yml", config.text())
	p.program = program{
		argv:  []string{find("prometheus"), "--config.file", file, "--storage.tsdb.path", p.data(), "--web.listen-address", p.Addr()},
		ready: func() error { _, err := get(p.Addr(), "/-/ready"); return err },
	}
	run(p.Process)
	return p
}

func (c PrometheusConfig) text() string {
	var b strings.Builder
	b.WriteString("global: {scrape_interval: 200ms, scrape_timeout: 200ms, evaluation_interval: 200ms}\n")
	if c.Text != "" {
		return b.String() + c.Text
	}
	b.WriteString("rule_files:\n")
	for _, r := range c.Rules {
		fmt.Fprintf(&b, "  - %q\n", r)
	}
	b.WriteString("scrape_configs:\n")
	for job, target := range c.Targets {
		fmt.Fprintf(&b, "  - {job_name: %q, static_configs: [{targets: [%q]}]}\n", job, target)
	}
	return b.String()
}

// Sample is one series of a query's result, at one moment.
type Sample struct {
	Metric map[string]string
	Value  [2]any // Unix time in seconds, and the value as a string
}

// Query evaluates a PromQL expression at the current time.
func (p *Prometheus) Query(expr string) ([]Sample, error) {
	var response struct{ Data struct{ Result []Sample } }
	body, err := get(p.Addr(), "/api/v1/query?query="+url.QueryEscape(expr))
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	return response.Data.Result, err
}
