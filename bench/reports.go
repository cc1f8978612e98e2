package main

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/testkit/compat/releases"
	"github.com/lockrun/lockrun/lease"
)

// scheduledJobs describes a store full of identical jobs.
type scheduledJobs struct {
	keys           int
	schedule, zone string

	// backfills makes every run start now instead of at its tick. A rare schedule has no other way
	// to fill the history before it expires.
	backfills bool
}

// compareReports measures the CPU time that the reports need to determine the health of many jobs.
// It alternates between the current build and the latest release, which read the same store.
func compareReports(b *bench) {
	b.header("keys and schedule, on Redis", "command", "CPU time", "release "+releases.Latest().Version, "ratio")

	many, few := b.jobs/5, b.jobs/50
	for _, jobs := range []scheduledJobs{
		{keys: many, schedule: "*/5 * * * *", zone: "UTC"},
		{keys: many, schedule: "0 2 * * *", zone: "Europe/Berlin"},
		{keys: few, schedule: "0 2 1 1 *", zone: "Europe/Berlin", backfills: true},
		{keys: few, schedule: "0 2 29 2 *", zone: "Europe/Berlin", backfills: true},
	} {
		b.reportRows(jobs)
	}
}

func (b *bench) reportRows(jobs scheduledJobs) {
	name := fmt.Sprintf("%d, `%s` in %s", jobs.keys, jobs.schedule, jobs.zone)

	b.row(name, func(t tb) string {
		url := b.copiedStore(t, "Redis", jobs.documents(t), jobs.keys)
		ours, theirs := installed(t, b.lockrun), programOf(t, releases.Latest())

		var rows []string
		for _, report := range []string{"status", "check", "metrics"} {
			m := interleave(b.rounds, reportCPU(t, ours, report, url), reportCPU(t, theirs, report, url))
			rows = append(rows, cells("`"+report+"`", show(m[0]), show(m[1]), ratio(m[0], m[1])))
		}
		return strings.Join(rows, "\n"+cells(name, ""))
	})
}

// documents returns the documents of a key with 13 finished runs, of which the last three were
// interrupted, and one run in progress.
func (jobs scheduledJobs) documents(t tb) []backends.Item {
	const finished, interrupted = 13, 3

	cron := schedule.Recorded(jobs.schedule, jobs.zone)
	ticks := []time.Time{cron.Before(time.Now())}
	for range finished {
		ticks = slices.Insert(ticks, 0, cron.Before(ticks[0].Add(-time.Second)))
	}

	now := time.Now().Add(-time.Minute)
	store := memory.New(func() time.Time { return now })
	ctx, host := context.Background(), lease.New(store, backends.Options{})

	for i, tick := range ticks {
		if !jobs.backfills {
			now = tick
		}

		r := request(key)
		r.RunID, r.Schedule, r.Zone = tick.UTC().Format(time.RFC3339), jobs.schedule, jobs.zone
		r.TTL = 4 * (time.Since(now) + time.Hour) // the last run must miss no heartbeat
		l, err := host.Acquire(ctx, r)
		must(t, err)

		now = now.Add(time.Second)
		switch {
		case i < finished-interrupted:
			must(t, l.Release(ctx, backends.End{Outcome: backends.Succeeded, ExitCode: new(0), Tries: 1}))
		case i < finished:
			must(t, l.Release(ctx, backends.End{Outcome: backends.Failed, ExitCode: new(143), Tries: 1, Signal: "TERM"}))
		}
	}

	return allDocuments(t, store)
}

// reportCPU returns a sampler of the user and system time of a report.
func reportCPU(t tb, program, report, url string) sampler {
	return func() time.Duration {
		var stderr strings.Builder
		cmd := exec.Command(program, report, "--backend", url)
		cmd.Stdout, cmd.Stderr = io.Discard, &stderr

		err := cmd.Run()
		foundProblems := report == "check" && cmd.ProcessState.ExitCode() == 1
		if (err != nil && !foundProblems) || stderr.Len() > 0 {
			t.Fatalf("%s %s: %v: %s", program, report, err, &stderr)
		}
		return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
}
