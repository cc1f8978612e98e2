package web

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
)

// rebooted returns the record of a scheduled run that SIGTERM ended, as during a shutdown.
func rebooted() []*backends.Record {
	runs := scheduled(ago(backends.Failed, 5*hour+13*time.Minute))
	runs[0].Signal, runs[0].Attempt = "TERM", 1
	return runs
}

// jobWithLease returns a job with the given runs, and a lease that was acquired age ago.
func jobWithLease(runs []*backends.Record, lease backends.State, age time.Duration) *Job {
	lease.Key, lease.State, lease.Slot, lease.AcquiredAt = "k", backends.Held, new(0), new(morning.Add(-age))

	e := &core.Entry{Key: "k", At: morning, States: []backends.State{lease}}
	for _, r := range runs {
		e.Recent = append(e.Recent, *r)
	}

	j := newJob(e, health.Evaluate(e))
	j.addRecords(runs)
	j.describe(morning)
	return j
}

func TestAnInterruptedTickIsRed(t *testing.T) {
	j := jobWithRecords(rebooted())

	wants(t, "the lane", string(jobLane(newWindow("24h", morning), j)), `<rect class="cut"`)
	wants(t, "the advice", adviceText(j), "may be incomplete; check its work before running it again")
}

func TestACancelledJobDoesNotFailWithExitCodeZero(t *testing.T) {
	runs := ago(backends.Failed, hour, 2*hour)
	runs[0].Signal, runs[0].ExitCode = "TERM", new(0)

	wants(t, "the detail", jobWithRecords(runs).Detail, "Exit code 143 on ")
}

func TestTheAdviceAllowsOneMoreAttempt(t *testing.T) {
	run, refusal := rebooted(), scheduled(ago(backends.Skipped, 5*hour))
	refusal[0].Reason = `run "` + run[0].RunID + `" has no attempt left (1 of 1 used)`

	j := jobWithRecords(run)
	j.addRecords(refusal)

	wants(t, "the advice", adviceText(j), "check its work before you retry it", "--attempts 2")
}

func TestNoAdviceWhileATickRunsAgain(t *testing.T) {
	crash := scheduled(ago(backends.Crashed, 5*hour+13*time.Minute))
	j := jobWithLease(crash, backends.State{Holder: "web-3", RunID: crash[0].RunID, Token: 2}, time.Minute)

	wants(t, "the detail", j.Detail, "died, or could not reach the store", "Running again on web-3")
	if adviceText(j) != "" {
		t.Errorf("want no advice, got %s", adviceText(j))
	}
}

func TestStandbysAreCountedSeparately(t *testing.T) {
	queue := []backends.Queued{{RunID: "monday"}, {RunID: "monday"}, {RunID: "tuesday"}}
	j := jobWithLease(nil, backends.State{Holder: "h", RunID: "monday", Queue: queue}, time.Second)

	wants(t, "the summary", j.Summary, ", 2 standing by, 1 run waiting")
}

func TestAHungJobShowsOnItsHost(t *testing.T) {
	j := jobWithLease(ago(backends.Succeeded, 3*hour, 4*hour, 5*hour, 6*hour, 7*hour), backends.State{Holder: "h"}, 2*hour)
	row := hostRows(&View{At: morning, Jobs: []*Job{j}}, newWindow("24h", morning), "", true)[0]

	wants(t, "the row", row.Running+string(row.Lane), "Running k (slow)", `<rect class="run slow"`)
}

func TestANameIsShownOnce(t *testing.T) {
	if below := aside("backup", "backup"); below != "" {
		t.Errorf("aside = %q, want an empty string", below)
	}
}
