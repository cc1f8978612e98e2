package state

import (
	"cmp"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// States returns one State per occupied slot, or a single State if no slot is occupied.
func (d *Document) States(at Moment) (all []backends.State) {
	for i := range d.Slots {
		if l := &d.Slots[i]; l.occupied(at) {
			all = append(all, l.state(d, at))
		}
	}
	if all != nil {
		all[0].Pauses = d.pastPauses(at)
		return all
	}
	return []backends.State{d.idleState(at)}
}

// idleState returns the state of the key ignoring its leases: either free or paused.
func (d *Document) idleState(at Moment) backends.State {
	s := backends.State{Key: d.Key, State: backends.Free, Token: d.Token, Pauses: d.pastPauses(at), About: d.Log.about()}
	if p := d.pause(at); p != nil {
		s.State, s.Holder, s.Reason, s.AcquiredAt = backends.Paused, p.By, p.Reason, &p.At
		if !p.Until.IsZero() {
			in := max(0, p.Until.Sub(at.Now))
			s.ExpiresAt, s.ExpiresIn = &p.Until, &in
		}
	}
	return s
}

func (l Slot) state(d *Document, at Moment) backends.State {
	until := l.until(at)
	in := l.left(until, at)
	s := backends.State{Key: d.Key, State: backends.Held, Holder: l.Holder, Host: l.Host, PID: l.PID, Token: l.Token, Slot: &l.N,
		RunID: l.RunID, Attempt: l.Attempt, AcquiredAt: &l.At, RenewedAt: &l.Renewed, ExpiresAt: &until, ExpiresIn: &in,
		Schedule: l.Schedule, Zone: l.Zone, Stoppable: l.Stoppable, Owner: l.runOwner(), About: cmp.Or(l.About, d.Log.about())}
	s.Ended, s.Reason, s.Job = !l.Live(at), l.reason(at), l.Job
	s.Overdue = l.overdue(at)
	refusal.SetLockDelay(&s, l.LockDelay)
	if l.With != "" {
		s.With = strings.Split(l.With, "\n")
	}
	if paused := d.PauseRefusal(backends.Request{}, at); paused != nil {
		s.AlsoPaused(paused)
		s.Pause = new(d.idleState(at))
	}
	return s
}
