package lease

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// acquire takes a slot for r, or says why not. k has the settings that were given, see adopt.
func (d *document) acquire(r backends.Request, k backends.Keep, at moment) (*slot, error) {
	if l := d.of(r.Owner, at); l != nil { // the answer to an earlier request was lost
		l.Renewed, l.Expires, l.For, l.TTL = at.now, at.late.Add(r.TTL), r.TTL, r.TTL
		l.terms = termsOf(r)
		return l, nil
	}

	k = d.adopt(k, at)
	if err := d.refusal(r, at); err != nil {
		return nil, err
	}

	l := slot{N: d.lowest(r.FirstSlot, at), Owner: r.Owner, RunID: r.RunID, Schedule: r.Schedule,
		Holder: r.Holder, Host: r.Host, PID: r.PID, Waited: r.Waited,
		TTL: r.TTL, At: at.now, Renewed: at.now, Expires: at.late.Add(r.TTL), For: r.TTL, Loose: r.Loose, Minded: r.Minded}
	l.terms = termsOf(r)
	if r.HoldAtLeast > 0 {
		l.Hold = at.now.Add(r.HoldAtLeast)
	}

	l.Takeover = d.evict(l.N, k, at)
	//lint:ignore SA1019 older programs set it
	l.Token = d.nextToken(r.Token, at)
	if r.RunID == "" {
		d.Starts++
		l.Attempt = d.Starts
	} else {
		l.Attempt = d.count(r.RunID, 1, time.Time{}, at)
		d.noteSchedule(r.RunID, r.Schedule, r.Zone)
	}

	d.Did = "acquired by " + r.Holder
	i, _ := slices.BinarySearchFunc(d.Slots, l.N, func(l slot, n int) int { return l.N - n })
	d.Slots = slices.Insert(d.Slots, i, l)
	return &d.Slots[i], nil
}

func termsOf(r backends.Request) terms {
	return terms{Limit: r.Slots, Zone: r.Zone, Stoppable: r.Stoppable}
}

// nextToken follows the clock, so that tokens rise even if the store has lost its last writes, or the key was removed.
func (d *document) nextToken(wanted int64, at moment) int64 {
	if wanted <= 0 || wanted >= 1<<52 {
		wanted = at.now.UnixMicro()
	}

	d.Token = max(d.Token+1, wanted)
	return d.Token
}

// lowest is the lowest number of a slot that nobody has, from n on.
func (d *document) lowest(n int, at moment) int {
	for i := range d.Slots {
		if d.Slots[i].N == n && d.Slots[i].taken(at) {
			n++
		}
	}
	return n
}

// evict clears a slot whose lease has ended, and reports whether that ended without a release. Then it records the crash.
func (d *document) evict(n int, k backends.Keep, at moment) (crashed bool) {
	old := d.find(func(l *slot) bool { return l.N == n })
	if old == nil {
		return false
	}
	if crashed = !old.Released; crashed && !old.Recorded {
		d.Log.add(old.crashed(d.Key, at), k, at)
	}
	d.free(n)
	return crashed
}

// refusal is why r would get no lease now, apart from the queue. A run that is done is told so even while the key is
// held: it need not wait.
func (d *document) refusal(r backends.Request, at moment) error {
	err := d.runRefusal(r, at)
	if r.Replace && d.paused(at) && !final(err) {
		return d.pausedError(at) // the holder is not what is in its way
	}
	if err != nil {
		return err
	}

	taken, limit, first := d.occupancy(r.Slots, at)
	full := taken > 0 && (taken >= limit || d.lowest(r.FirstSlot, at) >= r.Slots)
	switch {
	case full && !first.live(at):
		return first.held(d.Key, backends.MinimumHold, first.until(at), at)
	case full:
		no := first.held(d.Key, "", first.until(at), at)
		no.Unstoppable = r.Replace && !first.Stoppable
		return no
	case d.paused(at):
		return d.pausedError(at)
	}
	return nil
}

// occupancy returns how many slots are taken, how many may be, and the one that will be free first. The smallest limit
// wins, so a holder that asked for one slot is alone.
func (d *document) occupancy(slots int, at moment) (taken, limit int, first *slot) {
	limit = slots
	for i := range d.Slots {
		l := &d.Slots[i]
		if !l.taken(at) {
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

func (d *document) pausedError(at moment) *backends.HeldError {
	p := d.Pause
	h := &backends.HeldError{Key: d.Key, Holder: p.By, Since: p.At, Until: p.Until, Paused: true, Reason: p.Reason}
	if !p.Until.IsZero() {
		h.Left = max(0, p.Until.Sub(at.now))
	}
	return h
}

func (l *slot) held(key, reason string, until time.Time, at moment) *backends.HeldError {
	return &backends.HeldError{Key: key, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Since: l.At, Until: until,
		Left: l.left(until, at), Reason: reason}
}

// ended counts how a run ended.
func (d *document) ended(l *slot, o backends.Outcome, at moment) {
	n, done := 0, time.Time{}
	switch o {
	case backends.NotStarted:
		n = -1
	case backends.Succeeded:
		done = at.now
	}
	if l.RunID != "" {
		d.count(l.RunID, n, done, at)
	} else {
		d.Starts = max(0, d.Starts+n)
	}
	if o == backends.Succeeded {
		d.Starts = 0
	}
}

// abandon undoes an acquire whose answer nobody got. Only the token stays used up.
func (d *document) abandon(owner string, at moment) {
	for {
		l := d.find(func(l *slot) bool { return l.Owner == owner && !l.Released })
		if l == nil {
			return
		}
		d.Did = "given back by " + l.Holder
		d.ended(l, backends.NotStarted, at)
		d.free(l.N)
	}
}

// attach finds a live lease that anybody with its token may renew and release.
func (d *document) attach(token int64, at moment) (*slot, error) {
	l := d.find(func(l *slot) bool { return l.Token == token && l.live(at) })
	switch {
	case l == nil:
		return nil, backends.ErrLost
	case !l.Loose:
		return nil, l.held(d.Key, backends.NotLoose, l.until(at), at)
	}
	return l, nil
}

// renew makes the lease last for ttl from now on.
func (d *document) renew(owner string, token int64, ttl time.Duration, at moment) error {
	l := d.of(owner, at)
	if l == nil || l.Token != token {
		return backends.ErrLost
	}
	if l.Minded {
		ttl = max(ttl, l.TTL)
	}
	l.Renewed, l.Expires, l.For = at.now, at.late.Add(ttl), ttl
	d.Did = "renewed by " + l.Holder
	return nil
}

// release ends the lease, counts the run, marks it done and records it.
func (d *document) release(owner string, token int64, end backends.End, k backends.Keep, at moment) error {
	l := d.of(owner, at)
	if l == nil || l.Token != token {
		return backends.ErrLost
	}
	rec := l.record(d.Key)
	rec.Outcome, rec.ExitCode, rec.Duration, rec.Reason, rec.EndedAt, rec.Tries = end.Outcome, end.ExitCode, &end.Duration, end.Reason, at.now, end.Tries
	rec.Signal = end.Signal
	if end.Output != "" {
		rec.Output = outputName(rec)
	}
	d.Log.add(rec, d.keep(k), at)

	d.noteSchedule(l.RunID, l.Schedule, l.Zone)
	d.ended(l, end.Outcome, at)
	d.noteFailure(rec)

	d.Did = "released by " + l.Holder
	l.Released, l.Recorded = true, true
	if end.Outcome == backends.NotStarted || !at.now.Before(l.Hold) {
		d.free(l.N)
	}
	return nil
}

// unlock ends the lease with this token, or all leases for token 0, whoever holds them.
func (d *document) unlock(token int64, by string, k backends.Keep, at moment) (broken []backends.State, err error) {
	for _, s := range d.states(at) {
		if s.State != backends.Held || token != 0 && s.Token != token {
			continue
		}
		broken = append(broken, s)
		l := d.find(func(l *slot) bool { return l.N == *s.Slot })
		if !l.Recorded {
			rec := l.record(d.Key)
			rec.Outcome, rec.Reason, rec.EndedAt = backends.Unlocked, by, at.now
			d.Log.add(rec, d.keep(k), at)
		}
		d.free(l.N)
	}
	if broken == nil {
		return nil, backends.ErrNotHeld
	}
	d.Did = "unlocked: " + by
	return broken, nil
}

// setPause pauses the key, and replaces an earlier pause.
func (d *document) setPause(p backends.Pause, at moment) {
	d.endPause(at)
	d.Pause = &pause{By: p.By, Reason: p.Reason, At: at.now, Bulk: p.Bulk}
	if p.For > 0 {
		d.Pause.Until = at.now.Add(p.For)
	}
	d.Did = "paused by " + p.By
}

func (d *document) resume(at moment) error {
	if !d.paused(at) {
		return backends.ErrNotHeld
	}
	d.endPause(at)
	d.Did = "resumed"
	return nil
}

// endPause remembers the last few pauses, so that somebody who asks why a job did not run can see it.
func (d *document) endPause(at moment) {
	const most = 8
	if d.Pause == nil {
		return
	}
	if d.paused(at) {
		d.Pause.Until = at.now
	}
	d.Pauses, d.Pause = append(d.Pauses, *d.Pause), nil
	d.Pauses = d.Pauses[max(0, len(d.Pauses)-most):]
}

func (d *document) pastPauses(at moment) (all []backends.PastPause) {
	past := d.Pauses
	if d.Pause != nil && !d.paused(at) {
		past = append(past[:len(past):len(past)], *d.Pause)
	}
	for _, p := range past {
		all = append(all, backends.PastPause{By: p.By, Reason: p.Reason, From: p.At, To: p.Until})
	}
	return all
}

// states has one State for each taken slot, or one for a key that is free or paused.
func (d *document) states(at moment) (all []backends.State) {
	for i := range d.Slots {
		if l := &d.Slots[i]; l.taken(at) {
			all = append(all, l.state(d, at))
		}
	}
	if all != nil {
		all[0].Pauses = d.pastPauses(at)
		return all
	}
	return []backends.State{d.idleState(at)}
}

// idleState is the state of the key apart from its slots: free or paused.
func (d *document) idleState(at moment) backends.State {
	s := backends.State{Key: d.Key, State: backends.Free, Token: d.Token, Pauses: d.pastPauses(at)}
	if p := d.Pause; d.paused(at) {
		s.State, s.Holder, s.Reason, s.AcquiredAt = backends.Paused, p.By, p.Reason, &p.At
		if !p.Until.IsZero() {
			in := max(0, p.Until.Sub(at.now))
			s.ExpiresAt, s.ExpiresIn = &p.Until, &in
		}
	}
	return s
}

func (l slot) state(d *document, at moment) backends.State {
	until := l.until(at)
	in := l.left(until, at)
	s := backends.State{Key: d.Key, State: backends.Held, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Slot: &l.N,
		RunID: l.RunID, Attempt: l.Attempt, AcquiredAt: &l.At, RenewedAt: &l.Renewed, ExpiresAt: &until, ExpiresIn: &in,
		Schedule: l.Schedule, Zone: l.Zone, Stoppable: l.Stoppable}
	if !l.live(at) {
		s.Ended, s.Reason = true, backends.MinimumHold
	}
	if d.paused(at) {
		s.AlsoPaused(d.pausedError(at))
		s.Pause = new(d.idleState(at))
	}
	return s
}
