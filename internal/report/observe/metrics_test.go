package observe

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/metrics"
	"github.com/lockrun/lockrun/internal/testkit/testserver"
	"github.com/lockrun/lockrun/internal/testkit/tier"
	"github.com/lockrun/lockrun/internal/ui"
)

func success(key string) backends.Record {
	start := time.Unix(4_000_000_000, 0)
	return backends.Record{
		Key: key, Host: "web-1", Token: 1, Outcome: backends.Succeeded, ExitCode: new(0),
		StartedAt: start, EndedAt: start.Add(2 * time.Second),
	}
}

// measure reports one run to the observers, and returns the warnings that they print.
func measure(t *testing.T, cfg config.Config, rec backends.Record, defaultStore string) string {
	cfg.HookTimeout = ample
	return captured(t, func(f *os.File) {
		o := New(&cfg, ui.New(f, ui.Options{}), nil)
		o.Measured(rec, metrics.Measures{}, defaultStore)
		<-o.measured
		o.ui.Flush()
	})
}

func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains("\n"+text, "\n"+line+"\n") {
			t.Errorf("%s is missing", line)
		}
	}
}

func TestPushgatewayGetsTheTotalsOfEachKey(t *testing.T) {
	tier.Only(t, tier.Tools)
	t.Parallel()
	gateway := testserver.StartPushgateway(t)
	cfg := config.Config{Pushgateway: "http://" + gateway.Addr()}
	store := filepath.Join(t.TempDir(), "state", "lockrun.db")

	// This run is counted, although its push fails.
	output := measure(t, config.Config{Pushgateway: cfg.Pushgateway + "/secret"}, success("k"), store)
	if !strings.Contains(output, "404") || strings.Contains(output, "secret") {
		t.Errorf("got warning %q, want a 404 without the URL's path", output)
	}

	var all sync.WaitGroup
	for _, key := range []string{"k", "k2", "..", "a/b \"} 1\n\\ü"} {
		for range 5 {
			all.Go(func() {
				if output := measure(t, cfg, success(key), store); output != "" {
					t.Error(output)
				}
			})
		}
	}
	all.Wait()

	text, err := gateway.Metrics()
	if err != nil {
		t.Fatal(err)
	}
	const start = `lockrun_runs_total{instance="web-1",job="lockrun",`
	wantLines(t, text,
		start+`key="k",outcome="succeeded"} 6`,
		start+`key="k2",outcome="succeeded"} 5`,
		start+`key="..",outcome="succeeded"} 5`,
		start+`key="a/b \"} 1\n\\ü",outcome="succeeded"} 5`)
}
