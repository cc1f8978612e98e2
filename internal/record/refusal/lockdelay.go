package refusal

import "time"

// Lease is a value that describes a holder's lease: a *backends.State or a *backends.HeldError.
type Lease interface{ revealLockDelay() *time.Duration }

func (h *Hidden) revealLockDelay() *time.Duration { return &h.lockDelay }

// LockDelay returns the holder's --lock-delay, or 0 if it has none.
func LockDelay(l Lease) time.Duration { return *l.revealLockDelay() }

// SetLockDelay records the holder's --lock-delay in l.
func SetLockDelay(l Lease, delay time.Duration) { *l.revealLockDelay() = delay }
