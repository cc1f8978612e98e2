package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// FindSlot returns the first slot that matches, or nil.
func (d *Document) FindSlot(f func(l *Slot) bool) *Slot {
	if i := slices.IndexFunc(d.Slots, func(l Slot) bool { return f(&l) }); i >= 0 {
		return &d.Slots[i]
	}
	return nil
}

// LeaseOf returns the live lease of owner, or nil.
func (d *Document) LeaseOf(owner string, at Moment) *Slot {
	return d.FindSlot(func(l *Slot) bool { return l.Owner == owner && l.Live(at) })
}

// RunsJob reports whether a job may be running under the lease with this token. The lease must be
// live. It must also not be provisional (awaiting confirmation), because the job starts only after
// confirmation. A job may also be running during an unlock delay.
func (d *Document) RunsJob(token int64, at Moment) bool {
	l := d.FindSlot(func(l *Slot) bool { return l.Token == token })
	return l != nil && ((l.Live(at) && !l.Provisional) || (l.IsUnlockDelay() && l.occupied(at)))
}

func (d *Document) free(n int) {
	d.Slots = slices.DeleteFunc(d.Slots, func(l Slot) bool { return l.N == n })
}

// Acquire grants a slot to r or returns a refusal. k holds the run's retention settings; see
// AdoptRetention.
//
// Acquire is idempotent, because a request is retried if its response is lost. r.Owner is a random
// ID unique to the run, so a live lease with that owner is renewed and returned with the same token
// and attempt number. If that lease has expired, another run may have held the key in the meantime,
// so the request is treated as new.
func (d *Document) Acquire(r backends.Request, k backends.Keep, at Moment) (*Slot, error) {
	if l := d.LeaseOf(r.Owner, at); l != nil && l.RunID != r.RunID { // the run has switched to another tick since its last request
		d.Abandon(r.Owner, at)
	}
	if l := d.LeaseOf(r.Owner, at); l != nil { // the response to an earlier request was lost
		l.begin(r, at)
		return l, nil
	}

	k = d.AdoptRetention(k, at)
	if err := d.refusal(r, at); err != nil {
		return nil, err
	}

	l := Slot{N: d.lowestFree(r.FirstSlot, at), Owner: r.Owner, RunID: r.RunID, Schedule: r.Schedule,
		Holder: r.Holder, Host: r.Host, PID: r.PID, Waited: r.Waited,
		At: at.Now, Attachable: r.Attachable, AutoRenewed: r.AutoRenewed, Recorded: r.Job != ""}
	if r.HoldAtLeast > 0 {
		l.Hold = at.Now.Add(r.HoldAtLeast)
	}
	l.begin(r, at)

	l.Takeover = d.evict(l.N, r, k, at)
	// Remove earlier leases for this run id that expired before their job could start. They must
	// not count as attempts.
	for old := d.findUnused(r, at); old != nil; old = d.findUnused(r, at) {
		d.evict(old.N, r, k, at)
	}
	d.Log.recordDeaths(d.Key, d.Slots, k, at)

	l.Token = d.NextToken(at)
	l.Attempt = d.countStart(&l, at)
	d.noteSchedule(r.RunID, r.Schedule, r.Zone)

	d.Did = "acquired by " + r.Holder
	return d.insert(l), nil
}

func (d *Document) insert(l Slot) *Slot {
	i, _ := slices.BinarySearchFunc(d.Slots, l.N, func(l Slot, n int) int { return l.N - n })
	d.Slots = slices.Insert(d.Slots, i, l)
	return &d.Slots[i]
}

// NextToken returns a fencing token higher than all earlier tokens of the key.
//
// Incrementing is not enough, because a store can lose recent writes in a failover and a key can be
// removed. The token is therefore also at least the store's time in microseconds. A key is granted
// far less than a million times per second, so tokens do not run ahead of the clock.
//
// Because the clock may be set back after a key is removed, a key's first token also exceeds the
// tokens of all removed keys.
func (d *Document) NextToken(at Moment) int64 {
	fromClock := at.Now.UnixMicro()
	d.Token = max(cmp.Or(d.Token, d.Rules.Token)+1, fromClock)
	return d.Token
}

// lowestFree returns the lowest unoccupied slot number that is at least n.
func (d *Document) lowestFree(n int, at Moment) int {
	for i := range d.Slots {
		if d.Slots[i].N == n && d.Slots[i].occupied(at) {
			n++
		}
	}
	return n
}

// evict clears slot n, whose lease has ended. If the lease was never released, evict records a
// crash and returns true.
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

// refusal returns an error if request r cannot be granted now. It does not check the queue. If the
// run id is already done and the key is also held, the error is "already done", so that the run
// does not wait needlessly.
func (d *Document) refusal(r backends.Request, at Moment) error {
	if err := d.Rules.drainRefusal(r, at); err != nil {
		return err
	}

	paused := d.PauseRefusal(r, at)
	err := d.RunRefusal(r, at)
	if r.Replace && paused != nil && !IsFinal(err) {
		return paused // report the pause, because stopping the holder would not help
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

// fullError returns the error that refuses r because the key already has its maximum number of
// holders. The parameter first is the slot that will become free soonest.
func (d *Document) fullError(r backends.Request, first *Slot, at Moment) *backends.HeldError {
	held := first.heldError(d.Key, first.reason(at), first.until(at), at)
	held.Cause = first.cause(at)

	for _, l := range d.Slots {
		if l.occupied(at) {
			held.Transient = held.Transient || l.Provisional
			held.SameRun = held.SameRun || (r.RunID != "" && l.RunID == r.RunID)
		}
	}
	return held
}

// occupancy returns the number of occupied slots, the concurrency limit, and the slot that will
// become free first.
//
// The new request has a limit (the slots parameter), and so does each current holder. The smallest
// of these is returned. For example, a holder with a limit of 1 has exclusive access even if the
// request allows 3 holders.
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

// Abandon undoes any lease that was granted to owner in a response that never arrived. The lease's
// fencing token is not reused.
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

// AbandonIfDone cancels the lease granted to r if r.RunID has already succeeded, and reports
// whether a lease was cancelled.
//
// Suppose that r was granted a lease, but the response was lost. Before r is resent, an earlier
// attempt of the same run id reports success. Returning the existing lease to r would now run the
// job a second time.
func (d *Document) AbandonIfDone(r backends.Request, at Moment) bool {
	if r.RunID == "" || r.Rerun || d.LeaseOf(r.Owner, at) == nil {
		return false
	}
	if d.Runs[r.RunID].Done.IsZero() && d.firstDone(d.twinsOf(r, at)) == "" {
		return false
	}

	d.Abandon(r.Owner, at)
	return true
}

// Attach returns the live lease with this token, provided that other processes are allowed to renew
// and release it.
func (d *Document) Attach(token int64, at Moment) (*Slot, error) {
	l := d.FindSlot(func(l *Slot) bool { return l.Token == token && l.Live(at) })
	switch {
	case l == nil:
		return nil, backends.ErrLost
	case !l.Attachable:
		return nil, l.heldError(d.Key, backends.NotAttachable, l.until(at), at)
	}
	return l, nil
}

// Renew makes the lease last for ttl from now on.
func (d *Document) Renew(owner string, token int64, ttl time.Duration, at Moment) error {
	l := d.LeaseOf(owner, at)
	if l == nil || l.Token != token {
		return d.lossOf(token)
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

// Release ends a live lease and records the run's result; see Document.Report. outputName returns
// the name of the document that holds the run's output.
func (d *Document) Release(owner string, token int64, end backends.End, k backends.Keep, at Moment,
	outputName func(backends.Record) string) error {
	l := d.LeaseOf(owner, at)
	if l == nil || l.Token != token {
		return backends.ErrLost
	}

	d.Report(Report{Lease: *l, End: end}, k, at, outputName)
	return nil
}

// vacate marks lease l as released and its run as recorded, and frees the slot. If the job was
// started, however, the slot stays occupied until l.Hold, for example to honour --hold-at-least.
func (d *Document) vacate(l *Slot, end backends.End, at Moment) {
	l.Released, l.Recorded = true, true
	if end.Outcome == backends.NotStarted || !at.Now.Before(l.Hold) {
		d.free(l.N)
	}
}

// maxBroken limits how many forcibly unlocked --with leases are remembered in Document.Broken.
const maxBroken = 16

// Unlock forcibly ends the lease with this token, or all leases if token is 0.
//
// Unlock records the run as "unlocked". That outcome stands even if the holder later reports a
// success.
//
// A lease acquired through --with has no run record to show its holder that it was unlocked. Unlock
// adds the token of such a lease to d.Broken, which the holder checks when it releases the lease.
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
		if l.Job != "" && !l.IsUnlockDelay() {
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

// ExpireLease ends the lease of an owner whose processes are all known to be dead, and records the
// crash. It reports whether the owner had a live lease.
//
// The lease is marked as expired rather than removed, so that every version of lockrun treats it as
// an ordinary crash: --hold-at-least still applies, the next run sees that it is taking over, and
// standby runs may retry the job.
func (d *Document) ExpireLease(owner string, k backends.Keep, at Moment) bool {
	l := d.LeaseOf(owner, at)
	if l == nil {
		return false
	}

	if !l.Recorded {
		rec := l.CrashRecord(d.Key, at)
		rec.LastSeen = rec.EndedAt // the guard process has just seen the job die
		d.Log.add(rec, d.Retention(k), at)
		l.Recorded = true
	}

	l.startLockDelay(0, at)
	l.Expires = at.Early.Add(-time.Minute) // backdated, because another host may get an earlier clock reading
	d.Did = "ended by the guard of " + l.Holder
	return true
}

// IsFinal reports whether err is a refusal that waiting cannot resolve.
func IsFinal(err error) bool {
	held, isHeld := errors.AsType[*backends.HeldError](err)
	_, isDone := errors.AsType[*backends.DoneError](err)
	return isDone || (isHeld && held.Final)
}

// AddRecord adds r to the key's history without releasing a lease. If the same run already has an
// archived record, the caller passes it as old, and the two are merged.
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
	if old != nil {
		d.Log.discountRepeat()
	}

	if r.Outcome == backends.Succeeded && r.RunID != "" {
		d.countAttempts(r.RunID, max(0, r.Attempt-d.Runs[r.RunID].Attempts), time.Time{}, at)
		d.noteSchedule(r.RunID, r.Schedule, r.Zone)
		d.countAttempts(r.RunID, 0, r.EndedAt, at)
	}
}
