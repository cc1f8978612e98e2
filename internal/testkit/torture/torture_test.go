package main

import (
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

const ms = time.Millisecond

// Each case modifies a valid history of two runs. The checker must report violations of exactly the
// rules in want.
func TestChecker(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(a, b *run) // before the change, b starts after a has ended
		window  window
		late    time.Duration
		history []backends.Outcome // the recorded outcomes of a and b
		want    []string
	}{
		"sequential runs":                       {change: func(a, b *run) {}},
		"overlap":                               {change: overlapBriefly, want: []string{ruleOverlap}},
		"overlap with an unknown run":           {change: func(a, b *run) { b.parseLine("O ") }, want: []string{ruleOverlap}},
		"overlap, process tree frozen":          {change: func(a, b *run) { overlapBriefly(a, b); a.applied = appliedFault{freezeTree, 20 * ms, 220 * ms} }},
		"overlap, process tree frozen too late": {change: func(a, b *run) { overlapBriefly(a, b); a.applied = appliedFault{freezeTree, 210 * ms, 220 * ms} }, want: []string{ruleOverlap}},
		"overlap, only lockrun frozen":          {change: func(a, b *run) { overlapBriefly(a, b); a.applied = appliedFault{freezeRun, 20 * ms, 220 * ms} }, want: []string{ruleOverlap}},
		"overlap, data lost":                    {change: overlapBriefly, window: window{fault: "x", from: 150 * ms, to: 160 * ms, losesData: true}},
		"overlap, store frozen":                 {change: overlapBriefly, window: window{fault: "x", from: 150 * ms, to: 160 * ms, losesData: false}, want: []string{ruleOverlap}},
		"overlap, long machine stall":           {change: overlapBriefly, late: 60 * ms},
		"overlap, short machine stall":          {change: overlapBriefly, late: 11 * ms, want: []string{ruleOverlap}},
		"duplicate token":                       {change: func(a, b *run) { b.job.token = a.job.token }, want: []string{ruleToken}},
		"token decreases across slots":          {change: func(a, b *run) { b.job.token, b.job.slot = 1, "1" }},
		"token decreases, data lost":            {change: func(a, b *run) { b.job.token = 1 }, window: window{fault: "x", from: 150 * ms, to: 160 * ms, losesData: true}},
		"an update is lost":                     {change: func(a, b *run) { b.job.wrote = 1 }, want: []string{ruleUpdate}},
		"a run id succeeds twice":               {change: func(a, b *run) { a.runID, b.runID = "id", "id" }, want: []string{ruleOnce}},
		"a run id succeeds once":                {change: func(a, b *run) { a.runID, b.runID, a.code = "id", "id", 3 }},
		"a skip":                                {change: func(a, b *run) { b.code, b.job = 75, nil }},
		"a skip without a holder":               {change: func(a, b *run) { b.code, b.job, b.key = 75, nil, "lonely-1-1" }, want: []string{ruleSkip}},
		"a job outlives lockrun":                {change: func(a, b *run) { a.gone = 9 * time.Second }, want: []string{ruleGone}},
		"missing failover":                      {change: stranded, window: window{key: "l"}, want: []string{ruleFailover}},
		"no failover in an outage":              {change: stranded, window: window{fault: "x", from: 50 * ms, to: 160 * ms}},

		"overlap, another key lost":       {change: overlapBriefly, window: window{to: 160 * ms, losesData: true, key: "l"}, want: []string{ruleOverlap}},
		"long overlap, data lost":         {change: overlapLong(appliedFault{}), window: window{fault: "x", to: 160 * ms, losesData: true}, want: []string{ruleOverlap}},
		"long overlap, data lost, frozen": {change: overlapLong(appliedFault{freezeRun, 20 * ms, 9 * time.Second}), window: window{fault: "x", to: 160 * ms, losesData: true}},
		"entry lost, no warning":          {change: overlapBriefly, window: window{fault: "x", to: 160 * ms, losesData: true, key: "k"}, want: []string{ruleOverlap}},
		"entry lost, warning at exit":     {change: overlapAndWarn, window: window{fault: "x", to: 160 * ms, losesData: true, key: "k"}},
		"entry lost, duplicate reported":  {change: overlapAndReportDuplicate, window: window{fault: "x", to: 160 * ms, losesData: true, key: "k"}},
		"duplicate, nothing lost":         {change: overlapAndReportDuplicate, want: []string{ruleOverlap}},
		"warning at exit, nothing lost":   {change: overlapAndWarn, want: []string{ruleOverlap}},
		"overlap after forget":            {change: overlapBriefly, window: window{to: 160 * ms, dropsMarks: true}, want: []string{ruleOverlap}},
		"repeat after forget":             {change: sameID, window: window{to: 160 * ms, dropsMarks: true}},
		"repeat after prune":              {change: sameID, window: window{to: 160 * ms, dropsHistory: true}, want: []string{ruleOnce}},
		"repeat before a late report":     {change: reportedLate, want: []string{ruleOnce}},
		"stop returns early":              {change: func(a, b *run) { a.stopped = 50 * ms }, want: []string{ruleStop}},
		"an accurate history":             {change: func(a, b *run) { b.code = 3 }, history: []backends.Outcome{"succeeded", "failed"}},
		"a run is missing":                {change: func(a, b *run) {}, history: []backends.Outcome{"succeeded"}, want: []string{ruleHistory}},
		"a falsely recorded crash":        {change: func(a, b *run) {}, history: []backends.Outcome{"succeeded", "crashed"}, want: []string{ruleHistory, ruleHistory}},
	} {
		t.Run(name, func(t *testing.T) {
			a := run{n: 1, plan: plan{key: "k", ttl: time.Second}, began: 5 * ms, ended: 100 * ms, gone: 100 * ms,
				job: &jobReport{token: 5, slot: "0", start: 10 * ms, seen: 90 * ms, wrote: 1, wroteAt: 90 * ms}}
			b := run{n: 2, plan: plan{key: "k", ttl: time.Second}, began: 195 * ms, ended: 300 * ms, gone: 300 * ms,
				job: &jobReport{token: 6, slot: "0", start: 200 * ms, seen: 290 * ms, wrote: 2, wroteAt: 290 * ms}}
			c.change(&a, &b)
			k := &checker{runs: []run{a, b}, windows: []window{c.window}, stalls: []stall{{210 * ms, c.late}}, now: time.Minute}
			for i, outcome := range c.history {
				k.wholeHistory = true
				record := backends.Record{Holder: k.runs[i].holder(), Token: k.runs[i].job.token, Outcome: outcome}
				k.history = append(k.history, historyRecord{record, k.now})
			}

			k.check()
			var got []string
			for _, v := range k.found {
				got = append(got, v.rule)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("violated rules: got %q, want %q; %v", got, c.want, k.found)
			}
		})
	}
}

func stranded(a, b *run) { a.code, b.code, b.job, b.follows = 137, 75, nil, a.n }

func sameID(a, b *run) { a.runID, b.runID = "id", "id" }

// overlapLong makes the runs a and b overlap for longer than a heartbeat interval, but less than
// a's TTL.
func overlapLong(harm appliedFault) func(a, b *run) {
	return func(a, b *run) {
		a.ttl, a.applied, a.ended, a.gone = 8*time.Second, harm, 7*time.Second, 7*time.Second
		b.job.overlaps = []overlap{{1, 7 * time.Second}}
	}
}

// overlapBriefly keeps run a alive for 30 ms after b's job has started.
func overlapBriefly(a, b *run) {
	a.ended, a.gone = 230*ms, 230*ms
	b.job.overlaps = []overlap{{1, 230 * ms}}
}

// overlapAndWarn is like overlapBriefly, but run a ends before its next heartbeat, so it detects
// the lost lease only when releasing it, and prints a warning.
func overlapAndWarn(a, b *run) {
	overlapBriefly(a, b)
	a.stderr = "the command has succeeded, but its lease was gone by then"
}

// overlapAndReportDuplicate is like overlapAndWarn, but a's release finds that b has started, so
// lockrun reports a duplicate instead of the lost lease.
func overlapAndReportDuplicate(a, b *run) {
	overlapBriefly(a, b)
	a.stderr = "duplicate: another run started before this run had released the lock"
}

// reportedLate makes run b repeat a's run id before a's report arrives.
func reportedLate(a, b *run) {
	sameID(a, b)
	a.stderr = `"id" of "k" has run twice`
}

func TestACrashMayBeShownOnlyUntilTheLateReport(t *testing.T) {
	r := run{n: 1, ended: 100 * ms, job: &jobReport{token: 5, wrote: 1}, stderr: "its lease was gone by then"}
	crash := backends.Record{Token: 5, Outcome: backends.Crashed}

	for requestedAt, want := range map[time.Duration]int{50 * ms: 0, 150 * ms: 1} {
		k := &checker{}
		k.compareRecords(&r, []historyRecord{{crash, requestedAt}})

		if len(k.found) != want {
			t.Errorf("history read at %v: wrong violations: %v", requestedAt, k.found)
		}
	}
}

func TestASlowReleaseMayShowACrashWithoutAWarning(t *testing.T) {
	crash := historyRecord{backends.Record{Token: 5, Outcome: backends.Crashed}, 50 * ms}

	for ended, want := range map[time.Duration]int{900 * ms: 0, 100 * ms: 1} {
		r := run{plan: plan{ttl: time.Second}, n: 1, ended: ended, job: &jobReport{token: 5, wrote: 1, seen: 10 * ms}}
		k := &checker{}
		k.compareRecords(&r, []historyRecord{crash})

		if len(k.found) != want {
			t.Errorf("run ended at %v: wrong violations: %v", ended, k.found)
		}
	}
}

// The original text of every mutant must occur exactly once in the source.
func TestMutantsAreUpToDate(t *testing.T) {
	for _, m := range mutants {
		if _, err := m.overlay("../../..", t.TempDir()); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
}
