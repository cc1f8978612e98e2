package web

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

func TestPageShowsThePauseOfARunningJob(t *testing.T) {
	withPayments(t, func(p payments) {
		p.start("")
		testutil.Check(p.t, p.Pause(p.t.Context(), "k", backends.Pause{By: "maria", Reason: "new API"}))

		wants(p.t, "the job", p.page(""), "Running", "Paused by maria", "new API")
	})
}

// The page also offers lockrun done, so "done 1" would read as one run that an operator has marked.
func TestFilterNamesRunsThatFoundTheirTickDone(t *testing.T) {
	withPayments(t, func(p payments) {
		p.end(p.start(""), time.Second, backends.End{Outcome: backends.Succeeded})
		refused := backends.Record{Key: "k", Outcome: backends.Done, Holder: "web-2", StartedAt: time.Now(), EndedAt: time.Now()}
		testutil.Check(p.t, p.Record(p.t.Context(), refused))
		time.Sleep(time.Second)

		wants(p.t, "the job", p.html(""), `outcome=done">already succeeded 1<`, `outcome=succeeded">succeeded 1<`)
	})
}
