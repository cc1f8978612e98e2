package holder

import "github.com/lockrun/lockrun/backends"

// FirstRepeat detects a job that accidentally runs on two hosts. If this run seems to duplicate
// another host's successful run from the same minute, FirstRepeat returns the other run's record.
//
// So that the user is warned only once, it returns nil if the key's recent history already contains
// a duplicate.
func (l *Lease) FirstRepeat() *backends.Record { return l.granted.FirstRepeat() }

// FirstRepeat returns another host's successful run that this run appears to duplicate, or nil.
// Only the first lease is checked, because the job's history is kept in that lease's store and key.
func (l *leases) FirstRepeat() *backends.Record { return l.all[0].FirstRepeat() }

func (noLease) FirstRepeat() *backends.Record { return nil }
