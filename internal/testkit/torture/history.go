package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// historyRecord is a record that lockrun history printed, with the time at which that command was
// started.
type historyRecord struct {
	backends.Record
	requestedAt time.Duration
}

// holder returns the --holder name that identifies r in the history.
func (r *run) holder() string { return fmt.Sprint("run-", r.n) }

// confirmed returns the job's outcome if the store confirmed the release of its lease, and ""
// otherwise.
func (r *run) confirmed() backends.Outcome {
	gaveUp := func(line string) bool {
		return strings.Contains(line, "cannot release") && !stillReporting(line)
	}
	if r.job == nil || r.ended == 0 || slices.ContainsFunc(strings.Split(r.stderr, "\n"), gaveUp) {
		return ""
	}

	return map[int]backends.Outcome{0: backends.Succeeded, jobFailure: backends.Failed, 80: backends.Stopped, 124: backends.TimedOut}[r.code]
}

// warnedOfLoss reports whether lockrun warned that the job outlived its lease. The exit code does
// not show this, because lockrun then returns the job's own code.
func (r *run) warnedOfLoss() bool { return strings.Contains(r.stderr, "its lease was gone by then") }

// reportedLate reports whether r's lease may have expired before the store received its result.
//
// A job that exits in time has more than a quarter of its lease left. If the release takes longer
// than that but completes within the request timeout, lockrun prints no warning, so the timing must
// be checked too.
func (r *run) reportedLate() bool {
	saidSo := r.warnedOfLoss() || stillReporting(r.stderr)
	slowRelease := r.job != nil && r.ended-r.job.seen > r.ttl/4

	return saidSo || slowRelease
}

// compareHistory compares the output of lockrun history with what the jobs actually did.
func (k *checker) compareHistory() {
	records := map[string][]historyRecord{}
	for _, record := range k.history {
		records[record.Holder] = append(records[record.Holder], record)
	}

	for i := range k.runs {
		if r := &k.runs[i]; r.gone != 0 && r.key != withFallback && !strings.HasPrefix(r.key, failover) {
			k.compareRecords(r, records[r.holder()])
		}
	}
}

func (k *checker) compareRecords(r *run, records []historyRecord) {
	outcome, recorded := r.confirmed(), false

	for _, record := range records {
		recorded = recorded || record.Outcome == outcome
		awaitsReport := record.Outcome == backends.Crashed && r.reportedLate() && record.requestedAt < r.ended

		switch {
		case record.Outcome == backends.Succeeded && (r.job == nil || r.job.wrote == 0 || r.mode == "failing"):
			k.violated(ruleHistory, "the run is recorded as a success, but the job did not succeed", r)
		case awaitsReport:
		case outcome != "" && record.Token == r.job.token && record.Outcome != outcome && !k.lostSince(r, false):
			k.violated(ruleHistory, fmt.Sprintf("%s was shown as %s at %v, and lockrun exited at %v", outcome, record.Outcome, record.requestedAt, r.ended), r)
		}
	}

	if k.wholeHistory && outcome != "" && !recorded && !k.lostSince(r, true) {
		k.violated(ruleHistory, fmt.Sprintf("%s is not recorded", outcome), r)
	}
}

// lostSince reports whether a fault may have made the store lose r's writes. If cleaning is true,
// forget and prune count as such faults.
func (k *checker) lostSince(r *run, cleaning bool) bool {
	return slices.ContainsFunc(k.windows, func(w window) bool {
		return (w.losesData || cleaning && w.dropsHistory) && w.hits(r.key) && r.began <= cmp.Or(w.to, k.now)+k.slack
	})
}

// stillReporting reports whether stderr warns that lockrun is still trying to record the job's
// result.
func stillReporting(stderr string) bool {
	return strings.Contains(stderr, "keeps trying to record its result")
}
