package web

import (
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
)

var success = backends.End{Outcome: backends.Succeeded}

func TestPageCountsBlockedTicks(t *testing.T) {
	withPayments(t, func(p payments) {
		p.end(p.start(""), time.Second, success)
		if page := p.page(""); strings.Contains(page, "was busy") {
			p.t.Errorf("the page reports a blocked tick, want none:\n%s", page)
		}

		p.end(p.start(""), 4*time.Minute, success)
		p.end(p.start(""), time.Second, success)
		wants(p.t, "the job", p.page(""), "4 ticks did not run because the key was busy, the last at 00:06 ")
		wants(p.t, "the timeline", p.html(""), `<line class="blocked"`, "00:03 to 00:06")
		if page := p.page("", "k"); strings.Contains(page, "was busy") {
			p.t.Errorf("a group counts blocked ticks:\n%s", page)
		}

		time.Sleep(58 * time.Minute)
		wants(p.t, "the last hour", p.page("&last=1h"), "1 tick did not run because the key was busy at 00:06 ")
	})
}

func TestBlockedTicksMayHaveBeenDropped(t *testing.T) {
	withPayments(t, func(p payments) {
		for range health.MaxStretches + 5 {
			p.end(p.start(""), time.Minute, success)
		}

		wants(p.t, "the last day", p.page(""), "At least 32 ticks did not run")
		if page := p.page("&last=1h"); strings.Contains(page, "At least") || !strings.Contains(page, "30 ticks did not run") {
			p.t.Errorf("want an exact count of 30 ticks, because the ledger covers the whole hour:\n%s", page)
		}
	})
}
