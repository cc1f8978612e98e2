package state

import "time"

// Moment is the store's clock, which is only known to be between Early and Late.
//
// Other leases are judged by Early, so that a live one is never taken for dead. A new lease is counted from Late, so that it
// lasts at least as long as its holder believes. Pauses end and old data is deleted by Early too. Everything else is
// dated by Now.
type Moment struct {
	Early, Now, Late time.Time
	Died             func(proof string) bool // reports that a holder has died; nil if the store cannot know
}

// spread is how far two readings of the clock at this moment may differ.
func (m Moment) spread() time.Duration { return m.Late.Sub(m.Early) }

// Drift is how far two clocks may run apart in d.
func Drift(d time.Duration) time.Duration { return d / 1000 }

// Micros is t as precise as every store keeps it.
func Micros(t time.Time) time.Time { return t.UTC().Truncate(time.Microsecond) }
