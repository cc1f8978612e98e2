package web

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

// pause pauses the keys in scope or, if scope is empty, the key "k".
func (p payments) pause(scope backends.PauseScope, by string) {
	time.Sleep(time.Second)
	ctx, pause := p.t.Context(), backends.Pause{By: by}
	if scope == "" {
		testutil.Check(p.t, p.Pause(ctx, "k", pause))
		return
	}

	testutil.Check(p.t, p.SetPauseRule(ctx, scope, pause))
	testutil.Check(p.t, p.CopyPauseRules(ctx, "k"))
}

// runPage returns the text of the page of the latest run.
func (p payments) runPage(groups ...string) string {
	options := optionsFor(p.snapshotStore)
	options.Groups = groups
	return text(get(p.t, New(p.t.Context(), options), "/"+newestRun(p.t, p.html(""))).Body.String())
}

func TestAPausedJobsPagesSayHowToResumeIt(t *testing.T) {
	const own, others = "lockrun resume k", "resumes other jobs too"
	all, prefix := backends.PrefixScope(""), backends.PrefixScope("k")
	unrelated := []backends.PauseScope{backends.PrefixScope("x"), backends.HostScope("web-1")}

	for _, c := range []struct {
		scopes []backends.PauseScope
		want   []string
	}{
		{nil, nil},
		{[]backends.PauseScope{""}, []string{own}},
		{[]backends.PauseScope{all}, []string{others, "lockrun resume --all"}},
		{[]backends.PauseScope{prefix, prefix}, []string{others, "lockrun resume --prefix k"}},
		{[]backends.PauseScope{all, ""}, []string{"Several pauses", own, others, "lockrun resume --all"}},
		{[]backends.PauseScope{"", all}, []string{"Several pauses", own, others, "lockrun resume --all"}},
		{[]backends.PauseScope{all, prefix}, []string{"Several pauses", "lockrun resume --all", "lockrun resume --prefix k"}},
	} {
		withPayments(t, func(p payments) {
			l, _ := p.snapshotStore.start(p.t)
			p.end(l, time.Second, backends.End{Outcome: backends.Failed})
			for _, scope := range append(unrelated, c.scopes...) {
				p.pause(scope, "maria")
			}

			job, run := p.page(""), p.runPage()
			wantsInOrder(p.t, job, c.want...)
			wantsInOrder(p.t, run, append(c.want, "To run it again")...)
			wantsInOrder(p.t, p.runPage("k"), append(c.want, "To run it again")...)

			want := strings.Count(strings.Join(c.want, "\n"), "lockrun resume")
			if strings.Count(job, "lockrun resume") != want || strings.Contains(run, "can start immediately") {
				p.t.Errorf("%q: want %d resume commands, and no promise of a start:\n%s\n%s", c.scopes, want, job, run)
			}
		})
	}
}

func TestAnAutomaticPauseIsAdvisedOnce(t *testing.T) {
	withPayments(t, func(p payments) {
		l, _ := p.snapshotStore.start(p.t)
		p.end(l, time.Second, backends.End{Outcome: backends.Failed})
		p.pause("", reason.PauseAfter)

		for _, page := range []string{p.page(""), p.runPage()} {
			wantsInOrder(p.t, page, "lockrun resume k", "To run it again")
		}
	})
}

func TestEveryPauseIsNamedBeforeAnyRerun(t *testing.T) {
	for name, fail := range map[string]func(payments){
		"failed":     func(p payments) { p.end(p.start(""), time.Second, backends.End{Outcome: backends.Failed}) },
		"unresolved": func(p payments) { p.crash(""); p.crash("") },
	} {
		withPayments(t, func(p payments) {
			fail(p)
			p.pause("", reason.PauseAfter)
			p.pause(backends.PrefixScope(""), "maria")

			for _, page := range []string{p.page(""), p.runPage()} {
				before, _, found := strings.Cut(page, "lockrun retry")
				wantsInOrder(p.t, before, "Paused by --pause-after since", "lockrun resume k", "Paused with --all by maria since", "lockrun resume --all")
				if !found || strings.Count(page, "lockrun resume") != 2 {
					p.t.Errorf("%s: want two resume commands and a rerun:\n%s", name, page)
				}
			}
		})
	}
}

// The key's state shows only the pause that ends last.
func TestAShorterPauseOfTheKeyIsListed(t *testing.T) {
	withPayments(t, func(p payments) {
		p.end(p.start(""), time.Second, success)
		testutil.Check(p.t, p.Pause(p.t.Context(), "k", backends.Pause{By: "anna", Reason: "<b>audit", For: time.Hour}))
		p.pause(backends.PrefixScope("k"), "maria")

		for _, page := range []string{p.page(""), p.runPage(), p.runPage("k")} {
			wantsInOrder(p.t, page, "Paused by anna until 01:01, since 00:01: &lt;b&gt;audit", "lockrun resume k", "lockrun resume --prefix k")
		}

		time.Sleep(time.Hour + time.Minute)
		if page := p.page("&last=1h"); strings.Contains(page, "lockrun resume k") {
			p.t.Errorf("a pause that has expired is listed:\n%s", page)
		}
	})
}

func TestAGroupsPageResumesOnlyAPauseOfAllItsKeys(t *testing.T) {
	withPayments(t, func(p payments) {
		p.end(p.start(""), time.Second, backends.End{Outcome: backends.Succeeded})
		p.pause("", "maria")
		p.pause(backends.PrefixScope("k"), "maria")

		wantsInOrder(p.t, p.page("", "k"), "lockrun resume", "--prefix k")
	})
}
