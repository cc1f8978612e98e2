package web

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestUnresolvedRunStaysOnThePage(t *testing.T) {
	store, options := newFlaky()

	payment := backends.Request{Key: "shop/pay", RunID: "<b>may", Attempts: 1, Owner: backends.NewOwner(), Holder: "web-1", TTL: time.Hour, Slots: 1}
	if _, err := store.Acquire(t.Context(), payment); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Break(t.Context(), payment.Key, 0, "anna"); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		run(t, store, payment.Key, backends.Succeeded)
	}

	for name, groups := range map[string][]string{"shop/pay": nil, "shop/*": {"shop/"}} {
		options.Groups = groups
		h := New(t.Context(), options)
		body := func(path string) string { return get(t, h, path).Body.String() }

		wants(t, "the overview", body("/"), "<h1><span>1 run is unresolved</span> </h1>", "1 unresolved run, started", "bad.svg")
		wants(t, "/metrics", body("/metrics"), `lockrun_unresolved_runs{key="`+name+`"} 1`, `lockrun_job_healthy{key="`+name+`"} 1`)

		job := body("/job?key=shop/pay")
		wants(t, "the job", job, "Unresolved run &lt;b&gt;may", "on web-1", "Run details", "--attempts 2", "lockrun done shop/pay --run-id")
		if strings.Contains(job, "<b>may") {
			t.Error("the run id is not escaped")
		}
	}
}
