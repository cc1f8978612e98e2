package state

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Report is the end of a job. Its outcome counts whether or not the lease still lives: what the job has done, it has done.
type Report struct {
	Lease Slot // as it was granted
	End   backends.End
	Ago   time.Duration    // since the job's end; 0 if the store hears of it at once
	Known *backends.Record // what the store has under the lease's token, in the document or in a page; nil if nothing
}

// Report records the end of a job, marks a success as done, and frees the slot. The document must have the mark of the run id.
//
// The lease's slot may be in any state by now: alive, run out, taken by another run, or lost with the store's data. The caller
// has made sure that no operator has broken it, and that the report is not a repetition.
func (d *Document) Report(r Report, k backends.Keep, at Moment, outputName func(backends.Record) string) {
	l := &r.Lease
	own := d.FindSlot(func(s *Slot) bool { return s.Token == l.Token })
	live := own != nil && own.Live(at)

	d.Did = "reported late by " + l.Holder
	if live {
		d.Did = "released by " + l.Holder
	}

	ended := schedule.Latest(l.At, at.Now.Add(-r.Ago))
	if l.Job == "" { // a further key keeps no record of the job
		d.recordEnd(r, l.endRecord(d.Key, r.End, ended, outputName), live, d.Retention(k), at)
	}

	if own != nil {
		own.settleLockDelay(r.End, r.Ago, at)
		d.vacate(own, r.End, at)
	}

	if r.Ago > 0 {
		leaseOver := ended.Add(l.TTL + at.Late.Sub(at.Early)) // it was not renewed after the job's end
		d.uncoverTicks(periodOf(schedule.Latest(ended, l.Hold), leaseOver, 0), at)
	}
}

// recordEnd adds the record of a report, and counts its outcome.
func (d *Document) recordEnd(r Report, rec backends.Record, live bool, k backends.Keep, at Moment) {
	l := &r.Lease
	isLastAttempt := live || !d.RepeatedAfter(l)

	if live {
		d.Log.recordDeaths(d.Key, d.Slots, k, at)
	}
	if live && r.Ago == 0 {
		d.Log.add(rec, k, at)
	} else {
		d.Log.addLate(d.Log.completed(r.Known, rec), k, at)
	}

	// A store that has lost its data knows neither the token nor the attempt.
	d.Token = max(d.Token, l.Token)
	if forgotten := l.Attempt - d.Runs[l.RunID].Attempts; l.RunID != "" && forgotten > 0 {
		d.countAttempts(l.RunID, forgotten, time.Time{}, at)
	}

	d.noteSchedule(l.RunID, l.Schedule, l.Zone)
	if isLastAttempt || rec.Outcome == backends.Succeeded { // the counts are those of a later attempt by now
		d.countOutcome(l, rec.Outcome, at)
	}
	if isLastAttempt {
		d.noteFailure(rec)
	}
}

// CompleteUnlocked adds what a holder knows of its job to the record of its broken lease. The outcome stays.
func (d *Document) CompleteUnlocked(r Report, k backends.Keep, at Moment, outputName func(backends.Record) string) {
	rec := r.Lease.endRecord(d.Key, r.End, at.Now.Add(-r.Ago), outputName)
	d.Log.add(d.Log.completed(r.Known, rec), d.Retention(k), at)
}

// completed returns a record together with what a page has under its token. One in the document is completed by add.
func (g *Log) completed(known *backends.Record, rec backends.Record) backends.Record {
	if known != nil && g.indexOf(rec.Token) < 0 {
		return backends.Complete(*known, rec)
	}
	return rec
}

// uncoverTicks corrects the ticks that came between a job's end and that of its lease. They were entered as skipped behind
// the run. But the record now says that the job was over by then, so the history would have no word on them.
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

// RepeatedAfter reports whether another attempt of a lease's run id has begun after it.
func (d *Document) RepeatedAfter(l *Slot) bool {
	if l.RunID == "" {
		return false
	}

	laterLease := d.FindSlot(func(s *Slot) bool { return s.RunID == l.RunID && s.Token > l.Token })
	laterRun := d.Log.Newest(func(r backends.Record) bool { return r.RunID == l.RunID && r.Token > l.Token && r.Outcome.Started() })

	return d.Runs[l.RunID].Attempts > l.Attempt || laterLease != nil || laterRun != nil
}

// addLate is add for a run that may have ended before the last success.
func (g *Log) addLate(r backends.Record, k backends.Keep, at Moment) {
	lastSuccess, line := g.LastSuccess, g.LastSuccessLine

	g.add(r, k, at)
	if lastSuccess != nil && lastSuccess.EndedAt.After(r.EndedAt) {
		g.LastSuccess, g.LastSuccessLine = lastSuccess, line
	}
}
