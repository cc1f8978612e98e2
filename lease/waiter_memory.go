package lease

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// waiterMemory is what a run has seen since it first asked. It lasts until the run has its lease, or gives up.
//
// The key's document alone would mislead a waiter in two ways. A store that loses data shows a free key while the job still
// runs, and a waiter is always there to take it. And a replacer that was delayed would take itself for the newest.
type waiterMemory struct {
	ticket string // a replacer's rank, drawn at its first look
	born   int64  // of the document in which the leases were seen
	leases []seenLease
	pause  *backends.HeldError

	reserve reserve

	// crashes were found by a write that got no answer. If it has arrived, the next request no longer finds them.
	crashes []backends.Record
}

// seenLease is a lease that was seen alive.
type seenLease struct {
	state.Slot
	expiryDeadline time.Duration // on the boot clock; 0 unless the lease has vanished
}

// see notes a document, and returns why r would get no lease now, apart from the waiters ahead.
func (m *waiterMemory) see(d *state.Document, r backends.Request, own *state.QueueEntry, at state.Moment) error {
	if r.Replace && m.ticket == "" {
		m.ticket = d.ReplacerTicket(r, at)
	}
	if own == nil && r.Replace {
		own = &state.QueueEntry{Replace: true, Ticket: m.ticket}
	}

	m.noteLeases(d, r, at)
	m.pause = d.PauseRefusal(r, at)

	err := d.RefusalInQueue(r, own, at)
	i := slices.IndexFunc(m.leases, func(l seenLease) bool { return l.expiryDeadline != 0 })
	if err != nil || i < 0 {
		return err
	}

	return m.leases[i].RememberedError(r, m.leases[i].expiryDeadline-boottime.Now(), at)
}

// noteLeases keeps the leases that are alive, and those that have vanished and may still be in use.
//
// A lease may have been renewed until the moment of the loss, which is not known. So it gets a whole TTL from now. Usually
// its holder finds it gone much earlier, stops the job, and writes a record.
func (m *waiterMemory) noteLeases(d *state.Document, r backends.Request, at state.Moment) {
	var leases []seenLease

	for _, l := range m.leases {
		if l.expiryDeadline == 0 && l.LostIn(d, m.born) {
			l.expiryDeadline = boottime.Now() + l.For + state.Drift(l.For)
		}
		if l.expiryDeadline > boottime.Now() && !l.KnownTo(d) {
			leases = append(leases, l)
		}
	}

	for _, l := range d.Slots {
		if l.Live(at) && l.Owner != r.Owner && !l.Provisional {
			leases = append(leases, seenLease{Slot: l})
		}
	}

	m.leases, m.born = leases, d.Born
}

// memoryOf returns the memory of an owner, which it creates if there is none. Only the owner's own requests may use it.
func (q *queue) memoryOf(owner string) *waiterMemory {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.memories[owner] == nil {
		q.memories[owner] = &waiterMemory{}
	}
	return q.memories[owner]
}

func (q *queue) forget(owner string) {
	q.mu.Lock()
	defer q.mu.Unlock()

	delete(q.memories, owner)
}
