package commands

import (
	"context"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/web"
)

var metricsRow = &config.Command{
	Name: "metrics",
	Help: "print Prometheus metrics for all jobs",
	Long: "The counters are computed from the history, so they decrease when the store deletes old runs. " +
		"A running lockrun serve keeps cumulative counts instead.",

	Access:  config.Reads,
	Options: "prefix group listen allow-host",
	Variants: map[string]config.Variant{
		"listen": {Help: "keep serving the metrics at http://ADDR/metrics", Default: "print them once"},
	},
	Check: checkMetrics,
}

func checkMetrics(in *config.Input) {
	if in.Listen != "" && !in.Flagged("listen") { // the setting may be meant for lockrun serve
		in.WarnSerious("%s sets a listen address, so lockrun metrics starts a server instead of printing the metrics once; "+
			"remove that setting, and pass --listen when you want a server", in.Source("listen"))
	}
}

// doMetrics prints the metrics that lockrun serve exposes at /metrics. With --listen, it serves
// only that endpoint.
func doMetrics(inv *invocation.Invocation) error {
	page := pageOptions(inv)
	page.MetricsOnly = true
	if inv.Cfg.Listen != "" {
		return serveUntilStopped(inv, page)
	}

	p := newPage(inv)
	if err := web.WriteMetrics(context.Background(), page, p.Untrusted()); err != nil {
		return err
	}

	return inv.Printed(p.Flush(), nil)
}
