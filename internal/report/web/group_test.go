package web

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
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

func TestAGroupCountsItsPausedMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newFlaky()
		o.Groups = []string{"batch/"}
		for i := range 11 {
			run(t, store, fmt.Sprint("batch/", i), backends.Succeeded)
		}
		testutil.Check(t, store.Pause(t.Context(), "batch/3", backends.Pause{By: "maria"}))
		page := func(path string) string { return text(get(t, New(t.Context(), o), path).Body.String()) }

		wants(t, "the overview", page("/"), "1 job is healthy, 1 group member is paused", "11 keys, 1 paused Paused: batch/3")

		for i := range 45 {
			run(t, store, fmt.Sprint("a", i), backends.Succeeded)
		}
		wants(t, "a long overview", page("/"), "11 keys, 1 paused")
		wants(t, "the search", page("/?q=paused"), "11 keys, 1 paused")

		time.Sleep(time.Second)
		run(t, store, "batch/5", backends.Failed)
		wants(t, "the overview", page("/"), "batch/* needs attention, 1 group member is paused", "11 keys, 1 unhealthy, 1 paused batch/5 is failing")
	})
}
