package web

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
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
		wants(t, "the search", page("/?q=paused"), "1 of 11 keys matches batch/3 is paused")

		time.Sleep(time.Second)
		run(t, store, "batch/5", backends.Failed)
		wants(t, "the overview", page("/"), "batch/* needs attention, 1 group member is paused", "11 keys, 1 unhealthy, 1 paused batch/5 is failing")
	})
}

func TestASearchMatchesTheStatesOfAGroupsMembers(t *testing.T) {
	withPayments(t, func(p payments) {
		p.end(p.start(""), time.Second, success)
		time.Sleep(time.Hour) // "k" is now late
		backend := core.Public(p.Backend)
		run(p.t, backend, "k1", backends.TimedOut)
		time.Sleep(time.Second)
		run(p.t, backend, "k2", backends.Failed)
		run(p.t, backend, "other", backends.Failed)

		options := optionsFor(p.snapshotStore)
		options.Groups = []string{"k", "o"}
		h := New(p.t.Context(), options)

		for query, want := range map[string]string{
			"late": "k*", "lat": "k*", "missed": "k*", "timeout": "k*", "out of time": "k*", "succeeded": "k*",
			"failing": "k* o*", "slow": "", "crashed": "", "paused": "", "running": "", "healthy": "",
		} {
			rows := rowNames(get(p.t, h, "/?q="+url.QueryEscape(query)).Body.String())
			if got := strings.Join(slices.Sorted(slices.Values(rows)), " "); got != want {
				p.t.Errorf("%q finds %q, want %q", query, got, want)
			}
		}
	})
}

// linkTo returns the target of the page's link with the given HTML text.
func linkTo(t *testing.T, page, text string) string {
	t.Helper()
	link := regexp.MustCompile(`<a href="([^"]*)">(?:<svg[^>]*><use[^>]*></svg>)?` + regexp.QuoteMeta(text) + `</a>`).FindStringSubmatch(page)
	if link == nil {
		t.Fatalf("no link to %q:\n%s", text, page)
	}
	return html.UnescapeString(link[1])
}

func TestAGroupsPageLinksEachPausedMemberToItsResumeCommands(t *testing.T) {
	const neverRan = "batch/<b>&a:#1"

	store, o := newFlaky()
	o.Groups = []string{"batch/"}
	run(t, store, "batch/ran", backends.Succeeded)
	run(t, store, "batch/working", backends.Succeeded)
	testutil.Check(t, store.Pause(t.Context(), "batch/ran", backends.Pause{By: "maria", Reason: "<i>audit"}))
	testutil.Check(t, store.Pause(t.Context(), neverRan, backends.Pause{By: "anna"}))
	testutil.Check(t, core.Of(store.Backend).SetPauseRule(t.Context(), backends.PrefixScope("batch/r"), backends.Pause{By: "noor"}))

	h := New(t.Context(), o)
	body := func(query string) string { return get(t, h, "/job"+query).Body.String() }
	group, escaped := body("?key=batch/*"), html.EscapeString(neverRan)

	wantsInOrder(t, text(group), escaped+" Paused by anna since", "batch/ran Paused by maria since", "&lt;i&gt;audit", "Paused by noor since")
	wantsInOrder(t, text(body(linkTo(t, group, "batch/ran"))), "Several pauses", "lockrun resume batch/ran", "lockrun resume --prefix batch/r")
	wantsInOrder(t, text(body(linkTo(t, group, escaped))), "lockrun resume &#39;"+escaped+"&#39;")

	for _, page := range []string{group, body("?key=batch/*&member=batch/working")} {
		if strings.Contains(page, "lockrun resume") || strings.Contains(text(page), "batch/working Paused") {
			t.Errorf("want no resume command, and only the paused keys:\n%s", page)
		}
	}
}

func TestAGroupsPageFoldsALongListOfPausedMembers(t *testing.T) {
	store, o := newFlaky()
	o.Groups = []string{"batch/"}
	for i := range 25 {
		testutil.Check(t, store.Pause(t.Context(), fmt.Sprintf("batch/%02d", i), backends.Pause{By: "maria"}))
	}

	h := New(t.Context(), o)
	body := func(query string) string { return get(t, h, "/job"+query).Body.String() }
	folded := body("?key=batch/*")
	if n := strings.Count(text(folded), "Paused by maria"); n != 10 {
		t.Errorf("the page lists %d keys, want 10", n)
	}

	all := body(linkTo(t, folded, "Show all 25 paused keys"))
	wantsInOrder(t, text(body(linkTo(t, all, "batch/24"))), "lockrun resume batch/24", "batch/00 Paused", "batch/23 Paused")
}
