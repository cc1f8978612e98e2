package web

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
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

		wants(t, "the overview", body("/"), "><span>1 run is unresolved</span> </h1>", "1 unresolved run, started", "bad.svg")
		wants(t, "a search", body("/?q=nothing"), "Of the jobs that the search hides, 1 has an unresolved run")
		wants(t, "/metrics", body("/metrics"), `lockrun_unresolved_runs{key="`+name+`"} 1`, `lockrun_job_healthy{key="`+name+`"} 1`)

		job := body("/job?key=shop/pay")
		wants(t, "the job", job, "Unresolved run &lt;b&gt;may", "on web-1", "Run details", "--attempts 2", "lockrun done shop/pay --run-id")
		if strings.Contains(job, "<b>may") {
			t.Error("the run id is not escaped")
		}
	}
}

// payments runs the key "k" every minute with one attempt per tick. It must be used with synctest.
type payments struct {
	*snapshotStore
	t *testing.T
}

// start waits for the next tick and starts it. It stores a snapshot of output unless that is empty.
func (p payments) start(output string) backends.Lease {
	tick := time.Now().Truncate(time.Minute).Add(time.Minute)
	time.Sleep(time.Until(tick) + time.Second)

	l, err := p.Acquire(p.t.Context(), core.Plain(backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-1", Slots: 1,
		TTL: time.Hour, Schedule: "* * * * *", Zone: "UTC", RunID: tick.UTC().Format(time.RFC3339), Attempts: 1}))
	testutil.Check(p.t, err)

	if output != "" {
		_, err = p.SaveSnapshot(p.t.Context(), snapshot.Snapshot{Key: "k", Token: l.Grant().Token, CapturedAt: time.Now(), Output: output}, "")
		testutil.Check(p.t, err)
	}
	return l
}

// end finishes a run after the given time. It reports the result a second late, because a prompt
// report estimates the store's time from the boot clock, which synctest does not simulate.
func (p payments) end(l backends.Lease, after time.Duration, end backends.End) {
	time.Sleep(after + time.Second)
	_, err := core.LeaseOf(l).Report(p.t.Context(), end, time.Second)
	testutil.Check(p.t, err)
}

// crash starts a tick whose host dies, and waits for its lease to expire.
func (p payments) crash(output string) {
	p.start(output)
	time.Sleep(time.Hour + time.Minute)
}

func (p payments) page(query string, groups ...string) string { return text(p.html(query, groups...)) }

func (p payments) html(query string, groups ...string) string {
	options := optionsFor(p.snapshotStore)
	options.Groups = groups
	return get(p.t, New(p.t.Context(), options), "/job?key=k"+query).Body.String()
}

func withPayments(t *testing.T, test func(payments)) {
	synctest.Test(t, func(t *testing.T) { test(payments{newSnapshotStore(), t}) })
}

// wantsInOrder checks that each part occurs exactly once, and in this order.
func wantsInOrder(t *testing.T, page string, parts ...string) {
	t.Helper()
	previous := -1
	for _, part := range parts {
		at := strings.Index(page, part)
		if at <= previous || strings.Count(page, part) != 1 {
			t.Errorf("%q is missing, repeated or misplaced in:\n%s", part, page)
			return
		}
		previous = at
	}
}

func TestUnresolvedRunComesFirstWithItsOwnOutput(t *testing.T) {
	withPayments(t, func(p payments) {
		p.crash("card 20 of 40")
		wantsInOrder(p.t, p.page(""), "Unresolved run", "card 20", "lockrun retry", "lockrun done")

		next := p.start("card 40 of 40")
		wantsInOrder(p.t, p.page(""), "Unresolved run", "card 20", "lockrun done", "another run, which is still running", "card 40")

		p.end(next, time.Second, backends.End{Outcome: backends.Succeeded})
		wantsInOrder(p.t, p.page(""), "1 unresolved run", "Succeeded", "Unresolved run", "card 20", "lockrun done", "another run, which succeeded", "card 40")

		p.end(p.start(""), time.Second, backends.End{Outcome: backends.Failed, Output: "starting\n  no connection"})
		wantsInOrder(p.t, p.page(""), "Unresolved run", "card 20", "lockrun done k --run-id 2000-01-01T00:01", "no connection")
	})
}

func TestOnlyTheNewestUnresolvedRunsShowOutput(t *testing.T) {
	withPayments(t, func(p payments) {
		p.crash("card 1")
		p.crash("card 2")
		p.end(p.start(""), time.Second, backends.End{Outcome: backends.TimedOut, Output: "starting\n  card 3"})
		p.crash("")
		p.crash("card 5")

		page := p.page("")
		wantsInOrder(p.t, page, "card 5", "No output was kept", "card 3", "card 2", "Unresolved run 2000-01-01T00:01:00Z")
		if strings.Contains(page, "card 1") {
			p.t.Errorf("the fifth run shows its output:\n%s", page)
		}
	})
}

func TestPageSuggestsLogsForEvictedOutput(t *testing.T) {
	withPayments(t, func(p payments) {
		p.end(p.start(""), time.Second, backends.End{Outcome: backends.TimedOut, Output: "card 3"})
		for range maxOutputs {
			p.end(p.start(""), time.Second, backends.End{Outcome: backends.Failed, Output: "no connection"})
		}
		wantsInOrder(p.t, p.page(""), "Unresolved run", "lockrun logs k --token", "lockrun done k --run-id 2000-01-01T00:01")
	})
}
