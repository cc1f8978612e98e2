package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// FindSlot returns the first slot that matches, or nil.
func (d *Document) FindSlot(f func(l *Slot) bool) *Slot {
	if i := slices.IndexFunc(d.Slots, func(l Slot) bool { return f(&l) }); i >= 0 {
		return &d.Slots[i]
	}
	return nil
}

// LeaseOf is the live lease of an owner.
func (d *Document) LeaseOf(owner string, at Moment) *Slot {
	return d.FindSlot(func(l *Slot) bool { return l.Owner == owner && l.Live(at) })
}

// RunsJob reports whether a job may run under the lease with this token. None does under a provisional one.
func (d *Document) RunsJob(token int64, at Moment) bool {
	return d.FindSlot(func(l *Slot) bool { return l.Token == token && l.Live(at) && !l.Provisional }) != nil
}

func (d *Document) free(n int) {
	d.Slots = slices.DeleteFunc(d.Slots, func(l Slot) bool { return l.N == n })
}

// Acquire takes a slot for r, or says why not. k has the settings that were given, see AdoptRetention.
//
// A request may come twice, if the answer to the first was lost. The owner is a random id of one run, so a live lease with
// the same owner is that run's own. It is renewed and returned, with the same token and attempt. Once it has run out,
// somebody else may have had the key, and the request is judged like any other.
func (d *Document) Acquire(r backends.Request, k backends.Keep, at Moment) (*Slot, error) {
	if l := d.LeaseOf(r.Owner, at); l != nil && l.RunID != r.RunID { // the run has chosen another tick since
		d.Abandon(r.Owner, at)
	}
	if l := d.LeaseOf(r.Owner, at); l != nil { // the answer to an earlier request was lost
		l.begin(r, at)
		return l, nil
	}

	k = d.AdoptRetention(k, at)
	if err := d.refusal(r, at); err != nil {
		return nil, err
	}

	l := Slot{N: d.lowestFree(r.FirstSlot, at), Owner: r.Owner, RunID: r.RunID, Schedule: r.Schedule,
		Holder: r.Holder, Host: r.Host, PID: r.PID, Waited: r.Waited,
		At: at.Now, Attachable: r.Loose, AutoRenewed: r.Minded, Recorded: r.Job != ""}
	if r.HoldAtLeast > 0 {
		l.Hold = at.Now.Add(r.HoldAtLeast)
	}
	l.begin(r, at)

	l.Takeover = d.evict(l.N, r, k, at)
	for old := d.findUnused(r, at); old != nil; old = d.findUnused(r, at) { // so that the attempt gets its true number
		d.evict(old.N, r, k, at)
	}
	d.Log.recordDeaths(d.Key, d.Slots, k, at)

	//lint:ignore SA1019 older programs set it
	l.Token = d.NextToken(r.Token, at)
	l.Attempt = d.countStart(&l, at)
	d.noteSchedule(r.RunID, r.Schedule, r.Zone)

	d.Did = "acquired by " + r.Holder
	i, _ := slices.BinarySearchFunc(d.Slots, l.N, func(l Slot, n int) int { return l.N - n })
	d.Slots = slices.Insert(d.Slots, i, l)
	return &d.Slots[i], nil
}

// NextToken returns a token above all earlier ones of the key.
//
// One more than the last would do, if the document were never lost. But a store may lose its last writes in a failover,
// and a key may be forgotten. So the token is also at least the store's clock in microseconds. A key gets far less than a
// million leases a second, which keeps the counter from running ahead of the clock.
//
// The clock may be set back after a key was removed. So a key's first token is also above those of all removed keys.
func (d *Document) NextToken(wanted int64, at Moment) int64 {
	if wanted <= 0 || wanted >= 1<<52 {
		wanted = at.Now.UnixMicro()
	}

	d.Token = max(cmp.Or(d.Token, d.Rules.Token)+1, wanted)
	return d.Token
}

// lowestFree is the lowest number of a slot that nobody has, from n on.
func (d *Document) lowestFree(n int, at Moment) int {
	for i := range d.Slots {
		if d.Slots[i].N == n && d.Slots[i].occupied(at) {
			n++
		}
	}
	return n
}

// evict clears a slot whose lease has ended, and reports whether that ended without a release. Then it records the crash.
func (d *Document) evict(n int, r backends.Request, k backends.Keep, at Moment) (crashed bool) {
	old := d.FindSlot(func(l *Slot) bool { return l.N == n })
	if old == nil {
		return false
	}

	d.deferCrash(old, r, at)

	crashed = !old.Released
	if crashed && !old.Recorded {
		d.Log.add(old.CrashRecord(d.Key, at), k, at)
	}
	if old.unused(r, at) {
		d.countOutcome(old, backends.NotStarted, at)
	}
	d.free(n)
	return crashed
}

// refusal is why r would get no lease now, apart from the queue. A run that is done is told so even while the key is
// held: it need not wait.
func (d *Document) refusal(r backends.Request, at Moment) error {
	if err := d.Rules.drainRefusal(r, at); err != nil {
		return err
	}

	paused := d.PauseRefusal(r, at)
	err := d.RunRefusal(r, at)
	if r.Replace && paused != nil && !IsFinal(err) {
		return paused // stopping the holder would not help, so name the pause
	}
	if err != nil {
		return err
	}

	taken, limit, first := d.occupancy(r.Slots, at)
	ownSlotsTaken := d.lowestFree(r.FirstSlot, at) >= r.Slots
	full := taken > 0 && (taken >= limit || ownSlotsTaken)

	switch {
	case full:
		return d.fullError(r, first, at)
	case paused != nil:
		return paused
	}
	return d.cautionRefusal(r, at)
}

// fullError names the slot that will be free first.
func (d *Document) fullError(r backends.Request, first *Slot, at Moment) *backends.HeldError {
	no := cause.With(first.heldError(d.Key, first.reason(at), first.until(at), at), first.cause(at))

	for _, l := range d.Slots {
		if l.occupied(at) {
			no.Transient = no.Transient || l.Provisional
			no.SameRun = no.SameRun || (r.RunID != "" && l.RunID == r.RunID)
		}
	}
	return no
}

// occupancy returns how many slots are taken, how many may be, and the one that will be free first. The smallest limit
// wins, so a holder that asked for one slot is alone.
func (d *Document) occupancy(slots int, at Moment) (taken, limit int, first *Slot) {
	limit = slots
	for i := range d.Slots {
		l := &d.Slots[i]
		if !l.occupied(at) {
			continue
		}

		taken++
		if l.Limit > 0 {
			limit = min(limit, l.Limit)
		}
		if first == nil || l.until(at).Before(first.until(at)) {
			first = l
		}
	}
	return taken, limit, first
}

// Abandon undoes an acquire whose answer nobody got. Only the token stays used up.
func (d *Document) Abandon(owner string, at Moment) {
	for {
		l := d.FindSlot(func(l *Slot) bool { return l.Owner == owner && !l.Released })
		if l == nil {
			return
		}
		d.Did = "given back by " + l.Holder
		d.countOutcome(l, backends.NotStarted, at)
		d.free(l.N)
	}
}

// AbandonIfDone undoes an acquire whose answer r never got, if a late report has marked its run id as done since. It reports
// whether it has. The job has not started, so it is not too late to keep it from running twice.
func (d *Document) AbandonIfDone(r backends.Request, at Moment) bool {
	isDone := r.RunID != "" && !r.Rerun && !d.Runs[r.RunID].Done.IsZero()
	if !isDone || d.LeaseOf(r.Owner, at) == nil {
		return false
	}

	d.Abandon(r.Owner, at)
	return true
}

// Attach finds a live lease that anybody with its token may renew and release.
func (d *Document) Attach(token int64, at Moment) (*Slot, error) {
	l := d.FindSlot(func(l *Slot) bool { return l.Token == token && l.Live(at) })
	switch {
	case l == nil:
		return nil, backends.ErrLost
	case !l.Attachable:
		return nil, l.heldError(d.Key, backends.NotLoose, l.until(at), at)
	}
	return l, nil
}

// Renew makes the lease last for ttl from now on.
func (d *Document) Renew(owner string, token int64, ttl time.Duration, at Moment) error {
	l := d.LeaseOf(owner, at)
	if l == nil || l.Token != token {
		return backends.ErrLost
	}
	if l.AutoRenewed {
		ttl = max(ttl, l.TTL)
	}
	l.Renewed, l.Expires, l.For = l.renewalTime(at), at.Late.Add(ttl), ttl
	l.Provisional = false
	l.startLockDelay(0, at)
	d.Did = "renewed by " + l.Holder
	return nil
}

// Release ends the lease, counts the run, marks it done and records it. The record names the run's output by outputName.
func (d *Document) Release(owner string, token int64, end backends.End, k backends.Keep, at Moment,
	outputName func(backends.Record) string) error {
	l := d.LeaseOf(owner, at)
	if l == nil || l.Token != token {
		return backends.ErrLost
	}

	d.Report(Report{Lease: *l, End: end}, k, at, outputName)
	return nil
}

// vacate frees the slot of a run that was recorded, unless a minimum hold keeps it.
func (d *Document) vacate(l *Slot, end backends.End, at Moment) {
	l.Released, l.Recorded = true, true
	if end.Outcome == backends.NotStarted || !at.Now.Before(l.Hold) {
		d.free(l.N)
	}
}

// maxBroken limits Document.Broken.
const maxBroken = 16

// Unlock ends the lease with this token, or all leases for token 0, whoever holds them.
//
// The holder learns of that from its record, and then does not count its job. The lease of a further key has no record, so
// its token is noted instead.
func (d *Document) Unlock(token int64, by string, k backends.Keep, at Moment) (broken []backends.State, err error) {
	for _, s := range d.States(at) {
		named := token == 0 || s.Token == token
		if s.State != backends.Held || !named {
			continue
		}
		broken = append(broken, s)
		l := d.FindSlot(func(l *Slot) bool { return l.N == *s.Slot })
		if !l.Recorded {
			rec := l.Record(d.Key)
			rec.Outcome, rec.Reason, rec.EndedAt, rec.LastSeen = backends.Unlocked, by, at.Now, l.Renewed
			d.Log.add(rec, d.Retention(k), at)
		}
		if l.Job != "" {
			d.Broken = append(d.Broken[max(0, len(d.Broken)-maxBroken+1):], l.Token)
		}
		d.free(l.N)
	}
	if broken == nil {
		return nil, backends.ErrNotHeld
	}
	d.Did = "unlocked: " + by
	return broken, nil
}

// ExpireLease ends the lease of an owner that is dead with all its work, and records the crash. It reports whether there was one.
//
// The slot stays as one that ran out, which every release understands. So its minimum hold lasts, the next run knows that it
// takes over, and a standby does not see a failure.
func (d *Document) ExpireLease(owner string, k backends.Keep, at Moment) bool {
	l := d.LeaseOf(owner, at)
	if l == nil {
		return false
	}

	if !l.Recorded {
		rec := l.CrashRecord(d.Key, at)
		rec.LastSeen = rec.EndedAt // the guard has just seen the job die
		d.Log.add(rec, d.Retention(k), at)
		l.Recorded = true
	}

	l.startLockDelay(0, at)
	l.Expires = at.Early.Add(-time.Minute) // another host may read an earlier time from the same clock
	d.Did = "ended by the guard of " + l.Holder
	return true
}

// IsFinal reports whether err is a refusal that waiting does not change.
func IsFinal(err error) bool {
	no, isHeld := errors.AsType[*backends.HeldError](err)
	_, isDone := errors.AsType[*backends.DoneError](err)
	return isDone || (isHeld && no.Final)
}

// AddRecord records a run that had no release. old is what a page has with the same token.
func (d *Document) AddRecord(r backends.Record, old *backends.Record, k backends.Keep, at Moment) {
	k = d.AdoptRetention(k, at)
	d.Log.NoteUnmarked()

	if l := d.FindSlot(func(l *Slot) bool { return r.Token != 0 && l.Token == r.Token && !l.Recorded }); l != nil {
		l.Recorded = true
		d.Log.add(l.CrashRecord(d.Key, at), k, at)
	}
	if old != nil && d.Log.indexOf(r.Token) < 0 {
		r = backends.Complete(*old, r)
	}
	r = Dated(r, at)
	d.Log.add(r, k, at)

	if r.Outcome == backends.Succeeded && r.RunID != "" {
		d.countAttempts(r.RunID, max(0, r.Attempt-d.Runs[r.RunID].Attempts), time.Time{}, at)
		d.noteSchedule(r.RunID, r.Schedule, r.Zone)
		d.countAttempts(r.RunID, 0, r.EndedAt, at)
	}
}
