package holder

import "github.com/lockrun/lockrun/backends"

// FirstRepeat detects a job that seems to run twice by accident. If another host ran the job successfully in the same
// minute, and this run appears to be a duplicate, FirstRepeat returns the other run's record. To avoid repeated warnings, it
// returns nil if the key's recent history already contains such a duplicate.
func (l *Lease) FirstRepeat() *backends.Record { return l.granted.FirstRepeat() }

// FirstRepeat delegates to the first part of the lease, which is where the history is stored.
func (l *leases) FirstRepeat() *backends.Record { return l.all[0].FirstRepeat() }

func (noLease) FirstRepeat() *backends.Record { return nil }
