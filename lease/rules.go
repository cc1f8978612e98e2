package lease

import (
	"maps"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// acquire takes a slot for r, or says why not.
func (d *document) acquire(r backends.Request, k backends.Keep, at moment) (*slot, error) {
	if l := d.of(r.Owner, at); l != nil { // the answer to an earlier request was lost
		l.Renewed, l.Expires, l.For, l.TTL = at.now, at.late.Add(r.TTL), r.TTL, r.TTL
		return l, nil
	}
	if err := d.refusal(r, at); err != nil {
		return nil, err
	}
	l := slot{N: d.lowest(at), Owner: r.Owner, RunID: r.RunID, Schedule: r.Schedule, Holder: r.Holder, Host: r.Host, PID: r.PID,
		Waited: r.Waited, TTL: r.TTL, At: at.now, Renewed: at.now, Expires: at.late.Add(r.TTL), For: r.TTL, Loose: r.Loose, Minded: r.Minded}
	if r.HoldAtLeast > 0 {
		l.Hold = at.now.Add(r.HoldAtLeast)
	}
	l.Takeover = d.evict(l.N, k, at)
	d.Log.Runs = k.Runs                          // also how many refusals are shown
	d.Token = max(d.Token+1, at.now.UnixMicro()) // so that tokens rise even if the store has lost its last writes
	l.Token = d.Token
	if r.RunID == "" {
		d.Starts++
		l.Attempt = d.Starts
	} else {
		l.Attempt = d.count(r.RunID, 1, time.Time{}, at)
	}
	d.Did = "acquired by " + r.Holder
	i, _ := slices.BinarySearchFunc(d.Slots, l.N, func(l slot, n int) int { return l.N - n })
	d.Slots = slices.Insert(d.Slots, i, l)
	return &d.Slots[i], nil
}

// lowest is the lowest number of a slot that nobody has.
func (d *document) lowest(at moment) (n int) {
	for i := range d.Slots {
		if d.Slots[i].N != n || !d.Slots[i].taken(at) {
			break
		}
		n++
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

// refusal is why r would get no lease now. A run that is done is told so even while the key is held: it need not wait.
func (d *document) refusal(r backends.Request, at moment) error {
	if run, ok := d.Runs[r.RunID]; ok && !run.Done.IsZero() {
		return &backends.DoneError{Key: r.Key, RunID: r.RunID, At: run.Done}
	}
	var first *slot // to be free again
	n := 0
	for i := range d.Slots {
		l := &d.Slots[i]
		if r.RunID != "" && l.RunID == r.RunID && l.live(at) {
			return l.held(d.Key, backends.SameRun, l.Expires, at)
		}
		if l.taken(at) {
			if n++; first == nil || l.until(at).Before(first.until(at)) {
				first = l
			}
		}
	}
	switch {
	case n >= r.Slots && !first.live(at):
		return first.held(d.Key, backends.MinimumHold, first.until(at), at)
	case n >= r.Slots:
		return first.held(d.Key, "", first.until(at), at)
	case d.paused(at):
		return d.pausedError(at)
	}
	return nil
}

func (d *document) pausedError(at moment) *backends.HeldError {
	p := d.Pause
	h := &backends.HeldError{Key: d.Key, Holder: p.By, Since: p.At, Until: p.Until, Paused: true, Reason: p.Reason}
	if !p.Until.IsZero() {
		h.Left = p.Until.Sub(at.now)
	}
	return h
}

func (l *slot) held(key, reason string, until time.Time, at moment) *backends.HeldError {
	return &backends.HeldError{Key: key, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Since: l.At, Until: until,
		Left: l.left(until, at), Reason: reason}
}

// count adds n to the attempts of a run id, sets its done-mark, and returns the attempts. A mark that is there stays, whatever is
// heard later of a run that had lost its lease.
func (d *document) count(id string, n int, done time.Time, at moment) int {
	if d.Runs == nil {
		d.Runs = map[string]run{}
	}
	old := d.Runs[id]
	if !old.Done.IsZero() {
		done = old.Done
	}
	r := run{Rev: d.nextRev(at), Attempts: max(0, old.Attempts+n), At: at.now, Done: done}
	d.Runs[id] = r
	return r.Attempts
}

// running reports whether a slot still needs what is known about a run id.
func (d *document) running(id string) bool {
	return d.find(func(l *slot) bool { return l.RunID == id && !l.Released }) != nil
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
	if end.Output != "" {
		rec.Output = outputName(rec)
	}
	d.Log.add(rec, k, at)
	d.ended(l, end.Outcome, at)
	d.Did = "released by " + l.Holder
	l.Released, l.Recorded = true, true
	if end.Outcome == backends.NotStarted || !at.now.Before(l.Hold) {
		d.free(l.N)
	}
	maps.DeleteFunc(d.Runs, func(id string, r run) bool { return r.At.Before(at.now.Add(-k.DoneAge)) && !d.running(id) })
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
			d.Log.add(rec, k, at)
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
	d.Pause = &pause{By: p.By, Reason: p.Reason, At: at.now}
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
			in := p.Until.Sub(at.now)
			s.ExpiresAt, s.ExpiresIn = &p.Until, &in
		}
	}
	return s
}

func (l slot) state(d *document, at moment) backends.State {
	until := l.until(at)
	in := l.left(until, at)
	s := backends.State{Key: d.Key, State: backends.Held, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Slot: &l.N,
		RunID: l.RunID, Attempt: l.Attempt, AcquiredAt: &l.At, RenewedAt: &l.Renewed, ExpiresAt: &until, ExpiresIn: &in}
	if !l.live(at) {
		s.Ended, s.Reason = true, backends.MinimumHold
	}
	if d.paused(at) {
		s.AlsoPaused(d.pausedError(at))
		s.Pause = new(d.idleState(at))
	}
	return s
}
