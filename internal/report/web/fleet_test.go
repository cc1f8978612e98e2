package web

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func TestSilentAndDrainedHostsAreShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, o := newFlaky()
		h := New(t.Context(), o)
		body := func(path string) string { return get(t, h, path).Body.String() }

		ticks := func(n int, holders ...string) {
			for range n {
				tick := time.Now().Truncate(time.Minute).Add(time.Minute)
				time.Sleep(time.Until(tick))

				for _, holder := range holders {
					r := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: holder, TTL: time.Minute, Slots: 1, Last: true,
						Schedule: "* * * * *", Zone: "UTC", RunID: tick.UTC().Format(time.RFC3339)}
					if l, err := store.Acquire(t.Context(), r); err == nil {
						_ = l.Release(t.Context(), backends.End{Outcome: backends.Succeeded})
					}
				}
			}
			time.Sleep(55 * time.Second)
		}

		ticks(3, "web-1", "web-2", "web-3")
		wants(t, "/metrics", body("/metrics"), `lockrun_job_hosts{key="k"} 3`)
		wants(t, "the job", text(body("/job?key=k")), "Hosts: web-1, web-2, web-3.")

		drain := backends.Pause{By: "maria", Reason: "new disks"}
		if err := store.Backend.(core.RulePauser).SetPauseRule(t.Context(), backends.HostScope("web-3"), drain); err != nil {
			t.Fatal(err)
		}
		ticks(4, "web-1")

		wants(t, "the overview", text(body("/")), "k is healthy, 1 host is silent Silent: web-2. Drained: web-3.")
		wants(t, "the hosts", text(body("/?by=host")), "web-2 No longer trying to run k Last seen at 00:03", "web-3 Drained by maria Since 00:03: new disks")
		wants(t, "the job", text(body("/job?key=k")), "Hosts: web-1, web-2 (silent), web-3 (drained).")

		// Only web-1 has ever won the job.
		grouped := o
		grouped.Groups = []string{"k"}
		for _, h := range []http.Handler{h, New(t.Context(), grouped)} {
			for query, want := range map[string]string{"k": "web-2 web-1", "other": ""} {
				if got := strings.Join(rowNames(get(t, h, "/?by=host&q="+query).Body.String()), " "); got != want {
					t.Errorf("%q finds the hosts %q, want %q", query, got, want)
				}
			}
		}

		var once strings.Builder
		if err := WriteMetrics(t.Context(), o, &once); err != nil {
			t.Fatal(err)
		}
		for _, metrics := range []string{body("/metrics"), once.String()} {
			wants(t, "the metrics", metrics, `lockrun_job_hosts{key="k"} 1`)
		}
	})
}

func TestAuditEntriesAreListedOnRequest(t *testing.T) {
	store, o := newFlaky()
	run(t, store, "db-1", backends.Succeeded)
	for _, act := range []backends.Record{
		{Outcome: backends.WasPaused, Scope: backends.PrefixScope("db-"), Holder: "maria", Reason: "new disks"},
		{Outcome: backends.Forgotten, Key: "other", Holder: "noor"},
	} {
		act.Owner = backends.NewOwner()
		if err := core.Of(store.Backend).RecordAct(t.Context(), act); err != nil {
			t.Fatal(err)
		}
	}

	h := New(t.Context(), o)
	body := func(path string) string { return get(t, h, path).Body.String() }

	job := body("/job?key=db-1")
	wants(t, "the job", text(job), "paused maria new disks")
	wants(t, "the audit entry", text(body("/"+newestRun(t, job))), "db-1 was paused", "by maria")
	wants(t, "the API", body("/api/history?outcome=paused,forgotten"), `"key":"db-*"`, `"key":"other"`)
	wants(t, "the API", body("/api/history?outcome=paused&key=db-1"), `"key":"db-1"`)
	if strings.Contains(job, "noor") || strings.Contains(body("/api/history"), "maria") {
		t.Error("an audit entry is listed that the request did not select")
	}
}
