package web

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestAGroupIsOneJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newFlaky()
		o.Prefix, o.Groups = "order", []string{"order-eu-", "order-"}
		for _, key := range []string{"order-1", "order-3", "order-eu-1", "orders", "backup"} {
			run(t, store, key, backends.Succeeded)
		}
		time.Sleep(time.Second)
		run(t, store, "order-2", backends.Failed)

		h := New(t.Context(), o)
		body := func(path string) string { return get(t, h, path).Body.String() }

		wants(t, "the overview", text(body("/")), "order-* needs attention The other 2 jobs are healthy",
			"3 keys, 1 unhealthy order-2 is failing", "order-eu-* 1 key")
		wants(t, "the run", text(body("/"+newestRun(t, body("/job?key=order-*")))), "order-2 failed")
		wants(t, "/metrics", body("/metrics"), `lockrun_job_healthy{key="order-*"} 0`)
		if status := body("/api/status"); strings.Count(status, "\n") != 3 {
			t.Errorf("want 3 lines from /api/status, got:\n%s", status)
		}

		time.Sleep(time.Second)
		run(t, store, "order-2", backends.Succeeded)
		for range 15 {
			time.Sleep(time.Minute)
			wants(t, "/metrics", body("/metrics"), `lockrun_job_healthy{key="order-*"} 1`,
				`lockrun_runs_total{key="order-*",outcome="succeeded"} 3`, `lockrun_runs_total{key="order-*",outcome="failed"} 1`)
		}
	})
}
