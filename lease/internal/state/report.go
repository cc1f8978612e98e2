package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Report describes the result of a job. The result is accepted even if the lease has expired,
// because the job's work has already been done.
type Report struct {
	Lease Slot // the lease as originally granted
	End   backends.End
	Ago   time.Duration    // time since the job ended; 0 if it is reported immediately
	Known *backends.Record // the existing record for the lease's token, possibly archived; nil if there is none

	Reused    bool // the job did not start, and a record matches Slot.AttemptReusedBy
	FirstPage int  // the oldest history page that can hold the run's record
}

// Report records a job's result, marks the run id as done if the job succeeded, and frees the slot.
// Any archived state of the run id must already have been restored into the document.
//
// The lease may be live, expired, taken over by another run, or lost by the store. The caller must
// have checked that no operator unlocked the lease and that the result has not already been
// recorded.
func (d *Document) Report(r Report, k backends.Keep, at Moment, outputName func(backends.Record) string) {
	l := &r.Lease
	own := d.FindSlot(func(s *Slot) bool { return s.Token == l.Token })
	live := own != nil && own.Live(at)

	d.Did = "reported late by " + l.Holder
	if live {
		d.Did = "released by " + l.Holder
	}

	ended := schedule.Latest(l.At, at.Now.Add(-r.Ago))
	// The run is recorded only under the job's own key, not under additional keys.
	if l.Job == "" {
		d.recordEnd(r, l.endRecord(d.Key, r.End, ended, outputName), live, d.Retention(k), at)
	}

	if own != nil {
		own.settleLockDelay(r.End, r.Ago, at)
		d.vacate(own, r.End, at)
	}

	if r.Ago > 0 {
		// The result arrived late, so the lease outlived the job. Ticks in that gap may have been
		// recorded as skipped although the job was no longer running, and may now count as missed.
		// Renewals stopped when the job ended, so the gap ends at leaseOver at the latest.
		leaseOver := ended.Add(l.TTL + at.Late.Sub(at.Early))
		d.uncoverTicks(periodOf(schedule.Latest(ended, l.Hold), leaseOver, 0), at)
	}
}

// recordEnd adds rec, the record of a finished run, to the key's history. It also updates the
// attempt counters and the state of the run id. The parameter live is true if the run still holds
// its lease.
func (d *Document) recordEnd(r Report, rec backends.Record, live bool, k backends.Keep, at Moment) {
	l := &r.Lease
	isLastAttempt := live || !d.RepeatedAfter(l)
	if rec.Outcome == backends.NotStarted && !d.mayReturnAttempt(r, live) {
		isLastAttempt = false
	}

	if live {
		d.Log.recordDeaths(d.Key, d.Slots, k, at)
	}
	if live && r.Ago == 0 {
		d.Log.add(rec, k, at)
	} else {
		d.Log.addLate(d.Log.completed(r.Known, rec), k, at)
	}
	if d.wasRecorded(r) {
		d.Log.discountRepeat()
	}

	// Restore the token and the attempt count in case the store has lost data.
	d.Token = max(d.Token, l.Token)
	if forgotten := l.Attempt - d.Runs[l.RunID].Attempts; l.RunID != "" && forgotten > 0 {
		d.countAttempts(l.RunID, forgotten, time.Time{}, at)
	}

	d.noteSchedule(l.RunID, l.Schedule, l.Zone)
	// A result can arrive after the next attempt has already started. Count such a late result only
	// if it is a success.
	if isLastAttempt || rec.Outcome == backends.Succeeded {
		d.countOutcome(l, rec.Outcome, at)
	}
	if isLastAttempt {
		d.noteFailure(rec)
	}
}

// CompleteUnlocked handles the result of a job whose lease an operator has already unlocked. It
// adds details such as the exit code and output to the run's record, but leaves the recorded
// outcome unchanged.
func (d *Document) CompleteUnlocked(r Report, k backends.Keep, at Moment, outputName func(backends.Record) string) {
	rec := r.Lease.endRecord(d.Key, r.End, at.Now.Add(-r.Ago), outputName)
	d.Log.add(d.Log.completed(r.Known, rec), d.Retention(k), at)
	d.Log.discountRepeat()
}

// wasRecorded reports whether the run in r has had a record, even one that is now deleted. If
// neither its lease nor its record remains, either retention or data loss has removed them.
func (d *Document) wasRecorded(r Report) bool {
	if own := r.Lease.copyIn(d); own != nil {
		return own.Recorded
	}

	mayBeDeleted := d.Log.First > r.FirstPage || len(d.Log.Recent) >= d.Log.Runs
	return r.Known != nil || (mayBeDeleted && d.Token >= r.Lease.Token)
}

// completed returns rec merged with `known`, an earlier record of the same run, if that record has
// been archived. It returns rec unchanged if `known` is nil, or if it is still in l.Recent, where
// Log.add does the merge.
func (l *Log) completed(known *backends.Record, rec backends.Record) backends.Record {
	if known != nil && l.indexOf(rec.Token) < 0 {
		return backends.Complete(*known, rec)
	}
	return rec
}

// uncoverTicks corrects the status of ticks that were wrongly recorded as skipped because a job
// appeared to be running. It examines the given period, which runs from the job's real end to the
// expiry of its lease.
//
// For example, a job ends at 03:00:50 but cannot reach the store, so its lease stays live and the
// 03:01 tick is recorded as skipped. When the job's result finally arrives, it shows that the job
// did not block that tick. The tick then becomes "missed", unless a pause or another lease explains
// it.
func (d *Document) uncoverTicks(after period, at Moment) {
	c := d.Ledger.current()
	if c == nil || !d.Ledger.readable() {
		return
	}

	past := d.obstacles(newBookkeeper(d, at).records(), at)
	for _, s := range slices.Clone(c.Open) {
		from, last := max(s.first-1, after.from), min(s.last, after.to)
		if s.entry != skipped || from >= last {
			continue
		}

		for _, to := range past.changes(from, last) {
			c.Open = c.Open.with(c.cron(), past.entryAt(to), from+1, to)
			from = to
		}
	}
}

// RepeatedAfter reports whether a later attempt of l.RunID has started.
func (d *Document) RepeatedAfter(l *Slot) bool {
	if l.RunID == "" {
		return false
	}

	laterLease := d.FindSlot(func(s *Slot) bool { return s.RunID == l.RunID && s.Token > l.Token })
	laterRun := d.Log.Newest(func(r backends.Record) bool { return r.RunID == l.RunID && r.Token > l.Token && r.Outcome.Started() })

	return d.Runs[l.RunID].Attempts > l.Attempt || laterLease != nil || laterRun != nil
}

// addLate is like add, for a result that was reported late. It leaves l.LastSuccess unchanged if
// that success is more recent than r.
func (l *Log) addLate(r backends.Record, k backends.Keep, at Moment) {
	lastSuccess, line := l.LastSuccess, l.LastSuccessLine

	l.add(r, k, at)
	if lastSuccess != nil && lastSuccess.EndedAt.After(r.EndedAt) {
		l.LastSuccess, l.LastSuccessLine = lastSuccess, line
	}
}
