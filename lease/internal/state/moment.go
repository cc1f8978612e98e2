package state

import "time"

// Moment is a reading of the store's clock. The true time lies between Early and Late.
//
// Lease expiry is checked against Early, so that a live lease is never considered expired. A new
// lease's TTL starts at Late, so that the lease lasts at least as long as its holder assumes.
// Pauses and old data also expire according to Early. All other timestamps use Now.
type Moment struct {
	Early, Now, Late time.Time
	Died             func(proof string) bool // reports whether a holder has died; nil if the store cannot detect that
}

// spread returns the uncertainty of m, which is how far two hosts may disagree about the store's
// current time.
func (m Moment) spread() time.Duration { return m.Late.Sub(m.Early) }

// Drift returns the maximum assumed drift between two clocks over the duration d.
func Drift(d time.Duration) time.Duration { return d / 1000 }

// Micros returns t in UTC, truncated to microseconds, the precision that every store supports.
func Micros(t time.Time) time.Time { return t.UTC().Truncate(time.Microsecond) }
