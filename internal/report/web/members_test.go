package web

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// acquireAs starts a run for an hour. r needs only the fields that matter to the test.
func (p payments) acquireAs(r backends.Request) backends.Lease {
	r.Owner, r.TTL, r.Slots = backends.NewOwner(), time.Hour, 1
	if r.Holder == "" {
		r.Holder = "web-1"
	}

	l, err := p.Acquire(p.t.Context(), core.Plain(r))
	testutil.Check(p.t, err)
	return l
}

func (p payments) fail(r backends.Request, output string) {
	p.end(p.acquireAs(r), 0, backends.End{Outcome: backends.Failed, ExitCode: new(3), Tries: 1, Output: output})
}

func (p payments) succeed(r backends.Request) { p.end(p.acquireAs(r), 0, success) }

// serve returns a function that gets the pages of a new server.
func (p payments) serve(groups ...string) func(path string) string {
	options := optionsFor(p.snapshotStore)
	options.Groups = groups
	h := New(p.t.Context(), options)

	return func(path string) string {
		w := get(p.t, h, "/"+path)
		if w.Code != http.StatusOK {
			p.t.Errorf("%s has the status %d", path, w.Code)
		}
		return w.Body.String()
	}
}

// linksCalled returns the targets of the page's links with the given text.
func linksCalled(page, text string) (all []string) {
	for _, m := range regexp.MustCompile(`<a href="([^"]*)">`+text+`</a>`).FindAllStringSubmatch(page, -1) {
		all = append(all, html.UnescapeString(m[1]))
	}
	return all
}

func TestASearchFindsAMemberByWhateverFindsAJob(t *testing.T) {
	withPayments(t, func(p payments) {
		p.succeed(backends.Request{Key: "a/late", Schedule: "* * * * *", Zone: "UTC", RunID: "2000-01-01T00:00:00Z"})
		p.acquireAs(backends.Request{Key: "b/crashed", RunID: "payroll-May", Attempts: 1})
		time.Sleep(2 * time.Hour)
		p.succeed(backends.Request{Key: "c/php-0123abcd", About: "Send Invoices in /srv/shop"})
		p.fail(backends.Request{Key: "d/failed"}, "")
		for range 2 {
			p.end(p.acquireAs(backends.Request{Key: "e/absent"}), 0, backends.End{Outcome: backends.NotStarted})
		}
		p.acquireAs(backends.Request{Key: "f/busy"})
		testutil.Check(p.t, p.Pause(p.t.Context(), "g/resting", backends.Pause{By: "maria"}))
		expected := core.InstalledJob{Key: "h/new", Schedule: "0 23 * * *", Zone: "UTC"}
		testutil.Check(p.t, p.Expect(p.t.Context(), []core.InstalledJob{expected}))

		// Each group has a second member, which is newer and healthy.
		groups := strings.Fields("a/ b/ c/ d/ e/ f/ g/ h/")
		for _, prefix := range groups {
			p.succeed(backends.Request{Key: prefix + "z"})
		}

		alone, grouped := p.serve(), p.serve(groups...)
		found := func(page, attribute string) (keys []string) {
			for _, m := range regexp.MustCompile(attribute+`="(./[^"]*)"`).FindAllStringSubmatch(page, -1) {
				keys = append(keys, m[1])
			}
			return slices.Sorted(slices.Values(keys))
		}

		for query := range strings.SplitSeq("send inv,/srv/shop,0123abcd,has not run,has not started,late,missed,payroll-m,unresolved,crashed,"+
			"failed with exit code 3,failing,unable to start,could not,running,held,free,paused,ok,unknown,healthy,unhealthy,succeeded,attention", ",") {
			path := "?q=" + url.QueryEscape(query)
			want, got := found(alone(path), "<tr [^>]*data-key"), found(grouped(path), "<p [^>]*data-key")
			if len(want) == 0 || !slices.Equal(got, want) {
				p.t.Errorf("%q finds the members %q, but the jobs %q", query, got, want)
			}
		}
	})
}

func TestASearchDescribesOnlyTheMembersThatMatch(t *testing.T) {
	withPayments(t, func(p payments) {
		for i := range 6 {
			p.succeed(backends.Request{Key: fmt.Sprint("shop/order-", i)})
		}
		p.succeed(backends.Request{Key: "shop/php-0123abcd", About: "<b>mail"})
		p.fail(backends.Request{Key: "shop/order-9"}, "declined")
		page := p.serve("shop/")

		healthy := page("?q=order-3")
		wants(p.t, "the row", text(healthy), "shop/* 1 of 8 keys matches shop/order-3 is healthy", "Of the jobs that the search hides, 1 needs attention")
		lacks(p.t, "the row", healthy, "order-9", `<tr class="failing`, `<rect class="bad" x=`, `class="since"`)

		wants(p.t, "a description", text(page("?q=mail")), "&lt;b&gt;mail (shop/php-0123abcd) is healthy")
		wants(p.t, "many matches", text(page("?q=order")), "7 of 8 keys match shop/order-9 is failing shop/order-0 is healthy", "and 2 more")
		wants(p.t, "the group's name", text(page("?q=shop/*")), "8 keys, 1 unhealthy shop/order-9 is failing")

		runs := text(page(linkTo(p.t, healthy, "shop/order-3")))
		_, runs, _ = strings.Cut(runs, "Output or reason")
		if strings.Count(runs, "shop/") != 1 || !strings.Contains(runs, "shop/order-3") {
			p.t.Errorf("want only the member's run in the table: %s", runs)
		}
	})
}

func TestAGroupsPageListsItsUnhealthyMembers(t *testing.T) {
	withPayments(t, func(p payments) {
		p.succeed(backends.Request{Key: "shop/late", Schedule: "0 * * * *", Zone: "UTC", RunID: "2000-01-01T00:00:00Z"})
		time.Sleep(90 * time.Minute)
		for i := range 11 {
			p.fail(backends.Request{Key: fmt.Sprintf("shop/%02d", i)}, fmt.Sprintf("<i>error %02d", i))
		}
		p.succeed(backends.Request{Key: "shop/fine"})
		page := p.serve("shop/")

		group := page("job?key=shop/*")
		wants(p.t, "the group", text(group), "Unhealthy keys shop/10 Failed with exit code 3 at 01:30. On web-1.",
			"Output of the run that failed with exit code 3 &lt;i&gt;error 10 The run of shop/10")
		lacks(p.t, "the group", group, "<i>", "COMMAND", "Has not started")

		all := page("job" + linkTo(p.t, group, "Show more of the 12 unhealthy keys"))
		for i, link := range linksCalled(all, "Run details")[:11] {
			wants(p.t, "the run", text(page(link)), fmt.Sprintf("shop/%02d failed", 10-i), fmt.Sprintf("error %02d", 10-i))
		}

		failure := page(linksCalled(all, "Run details")[0])
		wants(p.t, "the way back", text(page(linkTo(p.t, failure, "All runs of shop/10"))), "only the cached runs of shop/10")

		wants(p.t, "a late member", text(page("job"+linkTo(p.t, all, "shop/late"))),
			"Has not started, expected at 01:00", "lockrun retry shop/late --run-id 2000-01-01T01:00:00Z")
		wants(p.t, "a failed member", text(page("job"+linkTo(p.t, all, "shop/04"))), "--key shop/04", "error 04 The run of shop/04")
	})
}

func TestAnUnhealthyMembersOutputIsHiddenFromOtherUsers(t *testing.T) {
	withPayments(t, func(p payments) {
		p.fail(backends.Request{Key: "shop/a"}, "private")
		options := optionsFor(p.snapshotStore)
		options.Groups, options.Viewers = []string{"shop/"}, Viewers{}

		page := get(p.t, New(p.t.Context(), options), "/job?key=shop/*&member=shop/a").Body.String()
		wants(p.t, "the group", text(page), "Unhealthy keys shop/a Failed", "output is hidden")
		lacks(p.t, "the group", page, "private")
	})
}

func TestALargeGroupLinksToAFailureThatIsNoLongerCached(t *testing.T) {
	s := newLargeShop(0, 0)
	s.run("shop/old", "web-1", morning.Add(-2*hour), time.Second, backends.Failed)
	s.sort()
	options := optionsFor(s)
	options.Groups = []string{"shop/"}
	h := New(t.Context(), options)

	// Evict the failure, as a thousand newer runs of other members would.
	group := h.(*server).reader.view(t.Context()).Jobs[0]
	group.Runs = slices.DeleteFunc(group.Runs, func(r *backends.Record) bool { return r.Key == "shop/old" })

	page := text(get(t, h, "/"+linkTo(t, get(t, h, "/job?key=shop/*").Body.String(), "Run details")).Body.String())
	wants(t, "the run", page, "shop/old failed", "lockrun logs may have its output")
	lacks(t, "the run", page, "No output was kept")
}

func TestAMemberWhoseFailureIsNoLongerCachedKeepsItsAdvice(t *testing.T) {
	withPayments(t, func(p payments) {
		p.fail(backends.Request{Key: "shop/pay", RunID: "order-1", Attempts: 1}, "declined")
		options := optionsFor(p.snapshotStore)
		options.Groups = []string{"shop/"}
		h := New(p.t.Context(), options)
		h.(*server).reader.view(p.t.Context()).Jobs[0].Runs = nil

		wants(p.t, "the member", text(get(p.t, h, "/job?key=shop/*&member=shop/pay").Body.String()), "no attempt left", "--attempts 2")
	})
}

func TestAJobDoesNotDenyTheOutputOfAFailureThatIsNoLongerCached(t *testing.T) {
	s := newLargeShop(0, 0)
	s.run("k", "web-1", morning.Add(-2*hour), time.Second, backends.Failed)
	s.sort()
	h := New(t.Context(), optionsFor(s))
	h.(*server).reader.view(t.Context()).Jobs[0].Runs = nil

	job := get(t, h, "/job?key=k").Body.String()
	for _, page := range []string{job, get(t, h, "/"+linkTo(t, job, "Run details")).Body.String()} {
		wants(t, "the page", text(page), "lockrun logs may have its output")
		lacks(t, "the page", text(page), "No output was kept")
	}
}

func TestAGroupsPageCountsTheUnhealthyMembersThatItCannotList(t *testing.T) {
	const failing = 2*maxUnhealthy + 10

	s := newLargeShop(0, 0)
	for i := range failing {
		s.run(fmt.Sprint("shop/", i), "web-1", morning.Add(-time.Duration(i+1)*time.Minute), time.Second, backends.Failed)
	}
	s.sort()
	options := optionsFor(s)
	options.Groups = []string{"shop/"}
	h := New(t.Context(), options)

	wants(t, "the group", text(get(t, h, "/job?key=shop/*&all=1").Body.String()), "Unhealthy keys shop/0 Failed",
		fmt.Sprintf("the worst %d of %d unhealthy keys", maxUnhealthy, failing))
	wants(t, "the search", text(get(t, h, fmt.Sprint("/?q=shop/", failing-1)).Body.String()), fmt.Sprint("shop/", failing-1, " is failing"))
}

func TestAMembersRunOffersNoRerunWhileItIsRunningAgain(t *testing.T) {
	withPayments(t, func(p payments) {
		order := backends.Request{Key: "shop/a", RunID: "order-1"}
		p.fail(order, "declined")
		before := p.serve("shop/")
		link := newestRun(p.t, before("job?key=shop/*"))
		wants(p.t, "the run", text(before(link)), "To run it again")

		p.acquireAs(order)
		after := p.serve("shop/")
		lacks(p.t, "the run", text(after(link)), "To run it again")
		wants(p.t, "the status", after("api/status"), `"key":"shop/*"`)
	})
}

func TestSearchingHostsForAMemberFindsOnlyItsHosts(t *testing.T) {
	withPayments(t, func(p payments) {
		p.succeed(backends.Request{Key: "order-33", Holder: "batch-1", About: "refund"})
		p.fail(backends.Request{Key: "order-44", Holder: "batch-2"}, "")
		page := p.serve("order-")

		for query, want := range map[string]string{
			"order-33": "batch-1", "refund": "batch-1", "failing": "batch-2", "order-*": "batch-1 batch-2", "order-5": "",
		} {
			if got := strings.Join(rowNames(page("?by=host&q="+url.QueryEscape(query))), " "); got != want {
				p.t.Errorf("%q finds %q, want %q", query, got, want)
			}
		}
	})
}

func TestThePageNamesItsPrefix(t *testing.T) {
	store, options := newFlaky()
	options.Prefix = "report-<"
	page := func(path string) string { return get(t, New(t.Context(), options), path).Body.String() }

	const notice = "This page shows only the keys that start with report-&lt;"
	wants(t, "the empty page", text(page("/")), notice, "--key &#39;report-&lt;nightly&#39;")

	run(t, store, "report-<1", backends.Succeeded)
	run(t, store, "backup", backends.Failed)
	wants(t, "the overview", text(page("/")), "is healthy", notice)
	wants(t, "the title", page("/"), "is healthy (report-&lt;*) | lockrun</title>")
	wants(t, "another job", text(page("/job?key=backup")), "not found", notice)

	options.Prefix = ""
	lacks(t, "the overview without a prefix", page("/"), "shows only", "*)")
}

func TestAHostListsItsSlowJobsFirst(t *testing.T) {
	h := &holder{}
	for _, key := range strings.Fields("a b c d e") {
		h.add(&backends.Record{Key: key, Outcome: running}, key == "e")
	}
	wants(t, "the row", h.row(newWindow("24h", morning)).Running, "Running e (slow), a, b and 2 more")
}
