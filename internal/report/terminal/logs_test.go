package terminal

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/lease"
)

// loggedJob runs the key "k" on the memory store, with a TTL of an hour.
type loggedJob struct {
	core.Backend
	t *testing.T
}

func withLoggedJob(t *testing.T, test func(loggedJob)) {
	synctest.Test(t, func(t *testing.T) {
		test(loggedJob{Backend: core.Of(lease.New(memory.New(nil), backends.Options{})), t: t})
	})
}

// start begins a run, and stores a snapshot of liveOutput unless that is empty.
func (j loggedJob) start(liveOutput string) backends.Lease {
	time.Sleep(time.Second)
	request := backends.Request{Key: "k", Owner: backends.NewOwner(), Holder: "web-2", TTL: time.Hour, Slots: 2}
	l, err := j.Acquire(j.t.Context(), core.Request{Request: request})
	testutil.Check(j.t, err)

	if liveOutput != "" {
		_, err = j.SaveSnapshot(j.t.Context(), snapshot.Snapshot{Key: "k", Token: l.Grant().Token, CapturedAt: time.Now(), Output: liveOutput}, "")
		testutil.Check(j.t, err)
	}
	return l
}

func (j loggedJob) end(l backends.Lease, outcome backends.Outcome, output string) (token int64) {
	time.Sleep(time.Second)
	testutil.Check(j.t, l.Release(j.t.Context(), backends.End{Outcome: outcome, Output: output, Duration: time.Second}))
	return l.Grant().Token
}

// wantLog checks that q selects output, and that the message printed for a script contains part. An
// empty part means that no message is expected.
func (j loggedJob) wantLog(q LogQuery, output, part string) {
	j.t.Helper()
	q.Key = "k"
	log, err := FindLog(j.t.Context(), j, q)
	testutil.Check(j.t, err)

	message := ""
	if log.Output == "" {
		message = log.WhyEmpty(Adviser{})
	} else if caption, essential := log.Caption(); essential {
		message = caption
	}

	if log.Output != output || !strings.Contains(message, part) || (part == "") != (message == "") {
		j.t.Errorf("%+v: got %q with %q, want %q with %q", q, log.Output, message, output, part)
	}
}

func TestLogsSelectsAndIdentifiesARun(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		plain, latest := LogQuery{}, LogQuery{Latest: true}
		j.wantLog(plain, "", "no run of that key")
		j.wantLog(latest, "", "no run of that key")
		j.wantLog(LogQuery{Token: 7}, "", "has token 7")

		success := j.end(j.start("success"), backends.Succeeded, "")
		j.wantLog(plain, "success", "started at 2000-01-01T00:00:01Z on web-2 and succeeded; captured 1s ago")

		failure := j.end(j.start("outdated snapshot"), backends.Failed, "failure")
		j.wantLog(plain, "failure", "")
		j.wantLog(latest, "failure", "")

		silent := j.start("")
		j.wantLog(latest, "", "is still running")
		j.end(silent, backends.Succeeded, "")
		j.wantLog(plain, "failure", "the latest run started at 2000-01-01T00:00:05Z on web-2 and succeeded")
		j.wantLog(latest, "", "--live-output")

		j.start("progress")
		j.wantLog(plain, "failure", "is still running")
		j.wantLog(latest, "progress", "is still running; captured")

		time.Sleep(40 * time.Minute)
		j.wantLog(latest, "progress", "has missed a heartbeat")

		time.Sleep(time.Hour)
		j.wantLog(latest, "progress", "crashed")
		j.wantLog(latest, "progress", "may have continued")
		j.end(j.start("recovery"), backends.Succeeded, "")
		j.wantLog(plain, "progress", "crashed")
		j.wantLog(LogQuery{Token: success}, "success", "the latest run")
		j.wantLog(LogQuery{Token: failure}, "failure", "the latest run")
	})
}

func TestLatestIsTheRunThatStartedLast(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		long := j.start("long")
		j.end(j.start(""), backends.Failed, "short")
		j.wantLog(LogQuery{Latest: true}, "short", "")

		j.end(long, backends.Failed, "long")
		j.wantLog(LogQuery{Latest: true}, "short", "")
	})
}

type unlistableSnapshots struct{ core.Backend }

func (unlistableSnapshots) SnapshotTokens(context.Context, string) ([]int64, error) {
	return nil, errors.New("permission denied")
}

func TestLogsPrintsAFailureIfSnapshotsAreUnreadable(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		j.end(j.start(""), backends.Failed, "failure")

		log, err := FindLog(j.t.Context(), unlistableSnapshots{j}, LogQuery{Key: "k"})
		testutil.Check(j.t, err)
		if log.Output != "failure" || log.Incomplete == nil {
			j.t.Errorf("got output %q and Incomplete %v, want the failure's output and an error", log.Output, log.Incomplete)
		}
	})
}

func TestCheckQuotesSnapshots(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		for range 5 {
			j.end(j.start(""), backends.Succeeded, "")
		}
		j.start("card 1\n\xbc\x1b[2Jcard 2\n")

		for _, state := range []string{"is slow", "may be dead", "outcome crashed"} {
			time.Sleep(25 * time.Minute)

			var out strings.Builder
			page := &Page{Writer: bufio.NewWriter(&out)}
			_, err := Check(j.t.Context(), j, &config.Config{}, page)
			testutil.Check(j.t, errors.Join(err, page.Flush()))

			const quote = `output as of 2000-01-01T00:00:11Z: \xbc\x1b[2Jcard 2`
			if got := out.String(); !strings.Contains(got, state) || !strings.Contains(got, quote) || strings.Contains(got, "no output") {
				j.t.Errorf("want %q and the snapshot in:\n%s", state, got)
			}
		}
	})
}

// check returns the report of lockrun check -b prod, as a script receives it.
func (j loggedJob) check() string {
	var out strings.Builder
	page := &Page{Writer: bufio.NewWriter(&out)}
	_, err := Check(j.t.Context(), j, &config.Config{Backends: []config.Store{{Name: "prod"}}, BackendsFlagged: true}, page)
	testutil.Check(j.t, errors.Join(err, page.Flush()))
	return out.String()
}

func TestCheckSuggestsLogsForAnUnresolvedRun(t *testing.T) {
	for name, test := range map[string]struct {
		snapshot string
		end      *backends.End // nil for a crash
		want     bool
	}{
		"crash":          {snapshot: "card 20", want: true},
		"silent crash":   {},
		"timeout":        {end: &backends.End{Outcome: backends.TimedOut, Output: "card 20"}, want: true},
		"silent timeout": {end: &backends.End{Outcome: backends.TimedOut}},
	} {
		withLoggedJob(t, func(j loggedJob) {
			l, err := j.Acquire(j.t.Context(), core.Plain(backends.Request{Key: "k", RunID: "may", Attempts: 1,
				Owner: backends.NewOwner(), Holder: "web-1", TTL: time.Hour, Slots: 2}))
			testutil.Check(j.t, err)

			token := l.Grant().Token
			if test.snapshot != "" {
				_, err = j.SaveSnapshot(j.t.Context(), snapshot.Snapshot{Key: "k", Token: token, CapturedAt: time.Now(), Output: test.snapshot}, "")
				testutil.Check(j.t, err)
			}
			if test.end != nil {
				testutil.Check(j.t, l.Release(j.t.Context(), *test.end))
			}
			time.Sleep(2 * time.Hour)

			logs := fmt.Sprint("lockrun logs -b prod k --token ", token)
			if report := j.check(); strings.Contains(report, logs) != test.want {
				j.t.Errorf("%s: want logs command suggested = %t, got:\n%s", name, test.want, report)
			}

			// Once the job is healthy again, check does not look for the run's output.
			j.end(j.start("card 40"), backends.Succeeded, "")
			j.Backend = unreadableSnapshots{j.Backend}
			if report := j.check(); !strings.Contains(report, logs) {
				j.t.Errorf("%s: no logs command after a later success:\n%s", name, report)
			}
		})
	}
}

type unreadableSnapshots struct{ core.Backend }

func (unreadableSnapshots) Snapshot(context.Context, string, int64) (*snapshot.Snapshot, error) {
	return nil, errors.New("unexpected read of a snapshot")
}

func TestLogsDoesNotAdviseLiveOutputToAJobThatHasIt(t *testing.T) {
	withLoggedJob(t, func(j loggedJob) {
		l := j.start("")
		_, err := j.SaveSnapshot(j.t.Context(), snapshot.Snapshot{Key: "k", Token: l.Grant().Token, CapturedAt: time.Now(), Final: true}, "")
		testutil.Check(j.t, err)
		j.end(l, backends.Succeeded, "")

		j.wantLog(LogQuery{}, "", "had redirected its output")
		j.wantLog(LogQuery{Latest: true}, "", "had redirected its output")
	})
}
