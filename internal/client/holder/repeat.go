package holder

import "github.com/lockrun/lockrun/backends"

// FirstRepeat detects a job that accidentally runs on two hosts. If this run seems to duplicate another host's successful
// run from the same minute, FirstRepeat returns the other run's record.
//
// So that the user is warned only once, it returns nil if the key's recent history already contains a duplicate.
func (l *Lease) FirstRepeat() *backends.Record { return l.granted.FirstRepeat() }

// FirstRepeat delegates to the first lease, because its store and key hold the job's history.
func (l *leases) FirstRepeat() *backends.Record { return l.all[0].FirstRepeat() }

func (noLease) FirstRepeat() *backends.Record { return nil }
