package core

import (
	"cmp"
	"sync"

	"github.com/lockrun/lockrun/backends"
)

// Sightings holds what one run has seen of other runs' leases, for each of its keys and stores. It
// belongs to the run and not to a backend, because a backend discards its state for a run that
// leaves the queue, although the run may still be waiting. The zero value is ready for use.
type Sightings struct {
	mu  sync.Mutex
	all map[any]Sighting
}

// Sighting is what a run has seen of one key in one store.
type Sighting interface {
	// Blocker returns the lease or pause that blocked the run at the latest read, or nil. Its Left
	// is how long it can last after an outage begins.
	Blocker() *backends.HeldError

	// Reservation returns what became of the provisional leases that other runs held for this run's
	// tick or run id.
	Reservation() Reservation
}

// Reservation is the state of another run's provisional lease for the same tick or run id. If a
// run's stores disagree, the greatest value applies.
type Reservation int

const (
	NoReservation Reservation = iota // the run has seen no such lease
	Withdrawn                        // the lease has ended without starting a job
	Pending                          // the lease was still provisional at the latest read
	Confirmed                        // the tick has started since, although its lease may have ended
)

// Of returns the sighting that is stored under id. If there is none, Of stores and returns fresh.
func (s *Sightings) Of(id any, fresh Sighting) Sighting {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.all == nil {
		s.all = map[any]Sighting{}
	}
	if s.all[id] == nil {
		s.all[id] = fresh
	}
	return s.all[id]
}

// Blocker returns the blocker that can last longest on any key or store, or nil.
func (s *Sightings) Blocker() (longest *backends.HeldError) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, sighting := range s.all {
		longest = Longest(longest, sighting.Blocker())
	}
	return longest
}

// Reservation combines the reservations of all keys and stores.
func (s *Sightings) Reservation() (greatest Reservation) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, sighting := range s.all {
		greatest = max(greatest, sighting.Reservation())
	}
	return greatest
}

// Longest returns the lease or pause that can last longest, ignoring nil. The result does not depend
// on the order of the arguments.
func Longest(blockers ...*backends.HeldError) (longest *backends.HeldError) {
	outlasts := func(a, b *backends.HeldError) bool {
		if a.Until.IsZero() != b.Until.IsZero() {
			return a.Until.IsZero() // a pause without a time limit
		}
		return cmp.Or(cmp.Compare(a.Left, b.Left), cmp.Compare(a.Holder, b.Holder)) > 0
	}

	for _, b := range blockers {
		if b != nil && (longest == nil || outlasts(b, longest)) {
			longest = b
		}
	}
	return longest
}
