package state

import "time"

// A store cannot tell a dead host from a living one until the lease has run out. But a holder renews its lease after half of
// its time at the latest. So one that has not is in trouble: it is dead, frozen, or cut off from the store.

// overdue reports whether the holder of a live lease has missed a heartbeat. A script that renews by itself has none.
func (l *Slot) overdue(at Moment) bool {
	hasHeartbeat := !l.Provisional && (!l.Attachable || l.AutoRenewed)
	transitTime := min(l.For/20, time.Second)

	return hasHeartbeat && l.Live(at) && at.Early.Sub(l.Renewed) > l.For/2+transitTime
}

// SilenceOf returns for how long the holder with this token has not been heard of, if it has missed a heartbeat. Otherwise it
// returns 0.
func (d *Document) SilenceOf(token int64, at Moment) time.Duration {
	if l := d.FindSlot(func(l *Slot) bool { return l.Token == token && l.overdue(at) }); l != nil {
		return at.Now.Sub(l.Renewed)
	}
	return 0
}
