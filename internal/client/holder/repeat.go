package holder

import "github.com/lockrun/lockrun/backends"

// FirstRepeat returns the success of another host that this run seems to repeat, if nobody has been told yet. Otherwise it
// returns nil.
func (l *Lease) FirstRepeat() *backends.Record { return l.granted.FirstRepeat() }

// FirstRepeat is that of the first part, which has the history.
func (l *leases) FirstRepeat() *backends.Record { return l.all[0].FirstRepeat() }

func (noLease) FirstRepeat() *backends.Record { return nil }
