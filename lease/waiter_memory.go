package lease

import (
	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// waiterMemory is the state that a run keeps from its first request until it acquires the lease or
// gives up.
//
// A run cannot rely on the key's current document alone, for two reasons:
//
//   - If the store loses data, the key appears free while the holder's job is still running. A
//     waiter must remember the leases that it has seen, or it would acquire the key immediately.
//   - Among runs with --replace, the newest one wins. Such a run must remember its original queue
//     position, or after a delay it would wrongly consider itself the newest.
type waiterMemory struct {
	seen *sighting

	outranks []string // core.Request.Outranks of the latest call to Acquire

	reserve reserve

	// Before reporting another run's crash, this run marks the crash as reported in the store. If
	// that write is applied but its response is lost, the retry skips the crash. crashes keeps a
	// copy, so that the crash is still reported.
	crashes []backends.Record
}

// see updates m with the leases and any pause in the key's document d. It then returns an error
// that explains why r cannot be granted now, or nil if it can be. It does not check whether other
// runs are ahead in the queue.
func (m *waiterMemory) see(d *state.Document, r backends.Request, own *state.QueueEntry, at state.Moment) error {
	if r.Replace && m.seen.ticket == "" {
		m.seen.ticket = d.ReplacerTicket(r, at)
	}
	if r.Replace {
		own = &state.QueueEntry{Replace: true, Ticket: m.seen.ticket, Outranks: m.outranks}
	}

	return m.seen.update(d, r, d.RefusalInQueue(r, own, at), own != nil, at)
}

// recall returns the waiterMemory for r, with the sighting from r.Sightings if that is set.
func (q *queue) recall(r core.Request) *waiterMemory {
	m := q.memoryOf(r.Owner)
	if r.Sightings != nil {
		m.seen = q.sightingIn(r, m.seen)
	}
	return m
}

// memoryOf returns the waiterMemory for owner, creating it if necessary. Only that owner's requests
// may use the result.
func (q *queue) memoryOf(owner string) *waiterMemory {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.memories[owner] == nil {
		q.memories[owner] = &waiterMemory{seen: new(sighting)}
	}
	return q.memories[owner]
}

func (q *queue) forget(owner string) {
	q.mu.Lock()
	defer q.mu.Unlock()

	delete(q.memories, owner)
}
