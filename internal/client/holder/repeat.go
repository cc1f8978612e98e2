package holder

import "github.com/lockrun/lockrun/backends"

// FirstRepeat returns the record of another host's successful run that this run appears to duplicate. It returns nil if there
// is none, or if the duplication has been reported before.
func (l *Lease) FirstRepeat() *backends.Record { return l.granted.FirstRepeat() }

// FirstRepeat delegates to the first part of the lease, which is where the history is stored.
func (l *leases) FirstRepeat() *backends.Record { return l.all[0].FirstRepeat() }

func (noLease) FirstRepeat() *backends.Record { return nil }
