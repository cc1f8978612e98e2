package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file compares the reports of a movingFleet with dailyJobs and the jobs' ledger.

// wantCheck checks that no job needs attention, and that check names a host that was left behind
// once both ticks of its job have passed, and prints nothing else.
func (f movingFleet) wantCheck() {
	began, report := time.Now(), f.lockrun("check").must()

	rest := report
	for _, j := range dailyJobs {
		if j.leftBehind == "" {
			continue
		}

		second := f.tick(max(j.ticks[original], j.ticks[moved]))
		warning := fmt.Sprintf("lockrun: warning: a host was left behind by a move: %s started %q on the old schedule \"CRON_TZ=UTC %s\" at %s; "+
			"if that host still has the old crontab, apply the current one there\n",
			f.hosts[j.leftBehind].name, j.key, f.tick(j.ticks[original]).Format("4 15 * * *"), f.runID(j.ticks[original]))

		if began.After(second.Add(leadTime)) {
			wantText(report, warning)
		}
		if time.Now().After(second) {
			rest = strings.Replace(rest, warning, "", 1)
		}
	}

	if rest != "" {
		fail("a false alarm at %s:\n%s", began, rest)
	}
}

// wantHistory checks that the history has the ledger's runs, the job's marks, and no missed tick or
// failure. A daily job's latest tick counts as missed only after an hour, which is longer than
// the case.
func (f movingFleet) wantHistory(j dailyJob, ledger []string) {
	type record struct {
		RunID   string `json:"run_id"`
		Holder  string
		Attempt int
	}

	var runs, marks, wantMarks []string
	for _, r := range parseLines[record](f.history(j.key, "succeeded")) {
		if r.Attempt > 0 {
			runs = append(runs, r.RunID+" "+r.Holder)
		} else {
			marks = append(marks, r.RunID)
		}
	}
	for _, tick := range j.marks {
		wantMarks = append(wantMarks, f.runID(tick))
	}

	wantSame("the runs of "+j.key, runs, ledger)
	wantSame("the marks of "+j.key, marks, wantMarks)
	if problems := f.history(j.key, "missed,failed,timeout,lost,crashed,not-started,unavailable"); problems != "" {
		fail("the history of %s has %s", j.key, problems)
	}
}

// wantStatus checks that the job is healthy, and is next due tomorrow at a time that a host has.
func (f movingFleet) wantStatus(j dailyJob) {
	type status struct {
		State, Health string
		NextAt        time.Time `json:"next_at"`
	}

	output := f.lockrun("status", "--json", j.key).output
	s := parseLines[status](output)[0]

	isTomorrowsOn := func(host string) bool { return s.NextAt.Equal(f.tick(j.tickOn(host, rolledBack)).AddDate(0, 0, 1)) }
	isNextTick := isTomorrowsOn(newHost) || (j.leftBehind != "" && isTomorrowsOn(j.leftBehind))
	if s.State != "free" || s.Health != "ok" || !isNextTick {
		fail("%s has the status %s", j.key, output)
	}
}

func (f movingFleet) wantMetrics(j dailyJob) {
	metrics := f.lockrun("metrics").must()

	// Marks count as successes.
	wantText(metrics, fmt.Sprintf("lockrun_runs_total{key=%q,outcome=\"succeeded\"} %d\n", j.key, pastDays+len(j.runs)+len(j.marks)))
	for name, value := range map[string]int{"job_healthy": 1, "missed_ticks": 0, "unresolved_runs": 0, "paused": 0, "held": 0, "waiters": 0} {
		wantText(metrics, fmt.Sprintf("lockrun_%s{key=%q} %d\n", name, j.key, value))
	}
}

// wantHosts checks that every host is active, and has started exactly the jobs in its crontab.
func (f movingFleet) wantHosts() {
	type row struct {
		Holder, State string
		Jobs          int
		Lacks         []string
		SilentIn      []string `json:"silent_in"`
	}

	var got, want []string
	for _, r := range parseLines[row](f.lockrun("hosts", "--json").must()) {
		got = append(got, fmt.Sprintf("%+v", r))
	}
	for name, h := range f.hosts {
		r := row{Holder: h.name, State: "active"}
		for _, j := range dailyJobs {
			if j.absentOn == name {
				r.Lacks = append(r.Lacks, j.key)
			} else {
				r.Jobs++
			}
		}
		slices.Sort(r.Lacks)
		want = append(want, fmt.Sprintf("%+v", r))
	}
	wantSame("the hosts", got, want)
}

// wantMail checks that a host of this release whose tick came second has warned, and has named the
// host that paid.
func (f movingFleet) wantMail(ledger map[string][]string) {
	for key, refused := range map[string]string{"behind-second": behindHost, "behind-first": newHost} {
		runID, payer, _ := strings.Cut(ledger[key][pastDays], " ")
		warning := fmt.Sprintf(`warning: nothing ran: the job has moved, .* repeats the tick %s .* started on (\S+): .*"%s"`, runID, key)

		wantSame("the payers in the warnings about "+key, submatches(warning, read(f.hosts[refused].file(mailbox))), []string{payer})
	}
}

// parseLines parses one JSON value per line.
func parseLines[T any](text string) (all []T) {
	for line := range strings.Lines(text) {
		var value T
		check(json.Unmarshal([]byte(line), &value))
		all = append(all, value)
	}
	return all
}
