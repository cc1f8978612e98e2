package state

import "time"

// A store cannot detect a dead host until its lease expires. However, a holder always renews within
// half of the TTL, so a holder that has not done so is dead, frozen or disconnected from the store.

// overdue reports whether the holder of a live lease has missed a heartbeat. Leases that a script
// renews manually are never overdue.
func (s *Slot) overdue(at Moment) bool {
	hasHeartbeat := !s.Provisional && (!s.Attachable || s.AutoRenewed)
	transitTime := min(s.For/20, time.Second)

	return hasHeartbeat && s.Live(at) && at.Early.Sub(s.Renewed) > s.For/2+transitTime
}

// SilenceOf returns the time since the lease with this token was last renewed if its holder has
// missed a heartbeat, and 0 otherwise.
func (d *Document) SilenceOf(token int64, at Moment) time.Duration {
	if l := d.FindSlot(func(l *Slot) bool { return l.Token == token && l.overdue(at) }); l != nil {
		return at.Now.Sub(l.Renewed)
	}
	return 0
}
