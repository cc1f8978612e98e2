package state

import (
	"cmp"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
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
			s.Dates.Blocks = health.Prolonged(p.At, p.Until, at.Now)
		}
	}
	return s
}

func (s Slot) state(d *Document, at Moment) backends.State {
	until := s.until(at)
	in := s.left(until, at)
	status := backends.State{Key: d.Key, State: backends.Held, Holder: s.Holder, Host: s.Host, PID: s.PID, Token: s.Token, Slot: &s.N,
		RunID: s.RunID, Attempt: s.Attempt, AcquiredAt: &s.At, RenewedAt: &s.Renewed, ExpiresAt: &until, ExpiresIn: &in,
		Schedule: s.Schedule, Zone: s.Zone, Stoppable: s.Stoppable, Owner: s.runOwner(), About: cmp.Or(s.About, d.Log.about())}
	status.Ended, status.Reason, status.Job = !s.Live(at), s.reason(at), s.Job
	status.Overdue = s.overdue(at)
	status.LockDelay = s.LockDelay
	status.Dates.Blocks = health.Prolonged(s.At, until, at.Now)
	if s.With != "" {
		status.With = strings.Split(s.With, "\n")
	}
	if paused := d.PauseRefusal(backends.Request{}, at); paused != nil {
		status.AlsoPaused(paused)
		status.Pause = new(d.idleState(at))
	}
	return status
}
