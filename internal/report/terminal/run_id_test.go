package terminal

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

type silentPrinter struct{}

func (silentPrinter) Warn(string, ...any)   {}
func (silentPrinter) Notice(string, ...any) {}

func TestFollowPrintsAMissedTickOnceWhileItsRangeGrows(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		first := time.Now()
		l, err := j.Acquire(j.t.Context(), core.Request{Request: backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-2",
			TTL: time.Minute, Slots: 1, RunID: schedule.RunID(first), Schedule: "0 * * * *", Zone: "UTC"}})
		testutil.Check(j.t, err)
		j.end(l, backends.Succeeded, "")

		cfg := &config.Config{Keys: []string{"k"}, RunID: schedule.RunID(first.Add(3 * time.Hour))}
		f := &follower{from: j, run: newRunFilter(cfg.RunID), initial: map[uint64]backends.Outcome{}}
		printed := testutil.Must(f.start(j.t.Context(), cfg, silentPrinter{}))

		for range 6 {
			time.Sleep(time.Hour)
			printed = append(printed, testutil.Must(f.poll(j.t.Context()))...)
		}
		if len(printed) != 1 || printed[0].Outcome != backends.Missed || printed[0].RunID != cfg.RunID || printed[0].Ticks != 1 {
			j.t.Errorf("printed %+v", printed)
		}
	})
}

func TestLogOfARunIDInProgress(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		start := func(id string) backends.Lease {
			time.Sleep(time.Second)
			request := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-2", TTL: time.Hour, Slots: 2, RunID: id}
			l := testutil.Must(j.Acquire(j.t.Context(), core.Request{Request: request}))

			s := snapshot.Snapshot{Key: "k", Token: l.Grant().Token, RunID: id, CapturedAt: time.Now(), Output: "working on " + id}
			testutil.Must(j.SaveSnapshot(j.t.Context(), s, ""))
			return l
		}

		j.end(start("a"), backends.Failed, "a failed")
		start("b")
		j.wantLog(LogQuery{RunID: "a"}, "a failed", "")

		start("a")
		j.wantLog(LogQuery{RunID: "a"}, "working on a", "is still running")
		j.wantLog(LogQuery{RunID: "b"}, "working on b", "is still running")

		time.Sleep(2 * time.Hour)
		j.wantLog(LogQuery{RunID: "a"}, "working on a", "the job may have continued")
	})
}
