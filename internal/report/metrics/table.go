package metrics

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// Family is a metric family. Its help text and buckets must never change, because a collector
// rejects files that disagree on them, and earlier releases may have written some of the files.
type Family struct {
	Name       string
	kind, help string
	bounds     []float64 // upper bounds of a histogram's buckets, in seconds
}

// The metric families. Set provides those derived from a store, and Totals those that a run
// measures itself.
var (
	runs = &Family{Name: "lockrun_runs_total", kind: "counter",
		help: "Runs by outcome, refused ones included."}
	acquireTime = &Family{Name: "lockrun_acquire_duration_seconds", kind: "histogram",
		help:   "Time from asking for the lease to the answer, without waiting for a held one.",
		bounds: []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5}}
	waitTime = &Family{Name: "lockrun_wait_duration_seconds", kind: "histogram",
		help:   "Time that runs waited for a held lease.",
		bounds: []float64{0, .1, 1, 5, 15, 60, 300, 900, 3600, 14400}}
	holdTime = &Family{Name: "lockrun_hold_duration_seconds", kind: "histogram",
		help:   "Time that leases were held, from the grant to the end of the run.",
		bounds: []float64{.1, 1, 5, 15, 60, 300, 900, 1800, 3600, 7200, 14400, 43200, 86400}}
	renewFailures = &Family{Name: "lockrun_renew_failures_total", kind: "counter",
		help: "Renewals that were not answered, or refused."}
	releaseFailures = &Family{Name: "lockrun_release_failures_total", kind: "counter",
		help: "Releases that were not answered, or found the lease gone."}
	takeovers = &Family{Name: "lockrun_takeovers_total", kind: "counter",
		help: "Leases taken after the one before had ended without a release, as a crash leaves it."}
	fallbacks = &Family{Name: "lockrun_fallbacks_total", kind: "counter",
		help: "Runs under the lease of the fallback store, because the backend could not answer."}
	blockedRuns = &Family{Name: "lockrun_blocked_total", kind: "counter",
		help: "Runs skipped because an earlier run still had the lease."}
	healthy = &Family{Name: "lockrun_job_healthy", kind: "gauge",
		help: "0 if the job has failed, is late or is slow, and otherwise 1."}
	paused = &Family{Name: "lockrun_paused", kind: "gauge",
		help: "1 if the job is paused, and otherwise 0."}
	jobHosts = &Family{Name: "lockrun_job_hosts", kind: "gauge",
		help: "Hosts that take part in the scheduled job, and are neither silent nor drained."}
	missedTicks = &Family{Name: "lockrun_missed_ticks", kind: "gauge",
		help: "Ticks in the job's history that no host has started."}
	unresolvedRuns = &Family{Name: "lockrun_unresolved_runs", kind: "gauge",
		help: "Number of runs that were interrupted on their last permitted attempt and have not since succeeded or been marked as done."}
	lastSuccess = &Family{Name: "lockrun_last_success_timestamp_seconds", kind: "gauge",
		help: "When the last successful run ended, by the clock of the backend."}
	lastRun = &Family{Name: "lockrun_last_run_timestamp_seconds", kind: "gauge",
		help: "When the last run with this outcome ended, by the store's clock."}
	lastDuplicate = &Family{Name: "lockrun_last_duplicate_timestamp_seconds", kind: "gauge",
		help: "When the last run that had a duplicate ended, by the store's clock."}
	lastExitCode = &Family{Name: "lockrun_last_exit_code", kind: "gauge",
		help: "Exit code of the last COMMAND that ended."}
	held = &Family{Name: "lockrun_held", kind: "gauge",
		help: "Slots of the key that are held now."}
	expires = &Family{Name: "lockrun_expires_timestamp_seconds", kind: "gauge",
		help: "When the first held lease expires unless it is renewed, by the store's clock."}
	waiters = &Family{Name: "lockrun_waiters", kind: "gauge",
		help: "Runs that are waiting for the lease."}
)

// Families lists all metrics, in the order in which they are written.
var Families = []*Family{
	runs, acquireTime, waitTime, holdTime, renewFailures, releaseFailures, takeovers, fallbacks, blockedRuns,
	healthy, paused, jobHosts, missedTicks, unresolvedRuns, lastSuccess, lastRun, lastDuplicate, lastExitCode, held, expires, waiters,
}

// familyOf returns the family that a sample name belongs to, or nil for an unknown name, such as
// one written by a newer release.
func familyOf(sample string) *Family {
	for _, f := range Families {
		suffix, found := strings.CutPrefix(sample, f.Name)
		if found && (suffix == "" || f.bounds != nil && slices.Contains([]string{"_bucket", "_sum", "_count"}, suffix)) {
			return f
		}
	}
	return nil
}

type histogram struct {
	buckets [13]uint32 // cumulative, one for each bound
	count   uint32
	sum     float64
}

func (h *histogram) observe(f *Family, d time.Duration) {
	v := max(d, 0).Seconds() // the clock may have been set back
	h.sum += v
	h.count++

	for i, bound := range f.bounds {
		if v <= bound {
			h.buckets[i]++
		}
	}
}

// samples calls each once per sample of the histogram, with the suffix of the metric name, the
// labels that follow the key label, and the value.
func (h *histogram) samples(f *Family, each func(suffix, label string, v float64)) {
	for i, bound := range f.bounds {
		each("_bucket", `,le="`+strconv.FormatFloat(bound, 'f', -1, 64)+`"`, float64(h.buckets[i]))
	}

	each("_bucket", `,le="+Inf"`, float64(h.count))
	each("_sum", "", h.sum)
	each("_count", "", float64(h.count))
}
