package lease

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/sys/boottime"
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
	ticket string // for a run with --replace, the ticket assigned at its first request
	born   int64  // first revision of the key's document (Document.Born) when the leases below were seen
	leases []seenLease
	pause  *backends.HeldError

	reserve reserve

	// Before reporting another run's crash, this run marks the crash as reported in the store. If
	// that write is applied but its response is lost, the retry skips the crash. crashes keeps a
	// copy, so that the crash is still reported.
	crashes []backends.Record
}

// seenLease is another run's lease that this run has observed to be live.
type seenLease struct {
	state.Slot
	expiryDeadline time.Duration // latest possible expiry, by boottime.Now; set only if the store has lost the lease
}

// see updates m with the leases and any pause in the key's document d. It then returns an error
// that explains why r cannot be granted now, or nil if it can be. It does not check whether other
// runs are ahead in the queue.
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

// noteLeases remembers other runs' live leases, so that this run still waits for them if the store
// loses data.
//
// If data loss erases a lease, its job may still be running. The lease may just have been renewed,
// so this run waits for up to a full TTL after detecting the loss. The wait usually ends much
// sooner, once the holder has noticed the loss, stopped its job and recorded the result.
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

// memoryOf returns the waiterMemory for owner, creating it if necessary. Only that owner's requests
// may use the result.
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
