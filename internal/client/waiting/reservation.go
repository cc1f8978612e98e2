package waiting

import (
	"time"

	"github.com/lockrun/lockrun/internal/core"
)

// Hosts that start a tick together meet each other's provisional leases. Such a lease does not show
// whether the tick will start, because its holder may be refused another key or store.
//
// A run therefore waits like a standby only until it knows the result. If the lease is confirmed,
// the run keeps its whole --standby period, regardless of what blocks it later. If the lease is
// withdrawn, --wait applies again, so that runs do not pile up behind a busy shared key.
//
// The run does not give up while the result is unknown, because the tick may already have started.
// Except during an outage, that state ends within the holder's request timeout, when the lease is
// confirmed or expires.

// confirmationRecheck is how often a run repeats its request while it awaits that result. Waiting
// in the queue is not enough, because the wait would continue if another tick took the key next.
const confirmationRecheck = time.Second

// noteReservation applies what the run's latest reads have shown of such a lease.
func (m *moment) noteReservation() {
	m.pending = m.answer.Reservation == core.Pending

	if m.answer.Reservation == core.Confirmed && m.standbyWouldExtend() {
		m.limit, m.phase = m.Standby, max(m.phase, queued)
	}
}

// awaitsConfirmation reports whether --standby applies for now, because another host may be about
// to start the tick, or may have started it unseen.
func (m *moment) awaitsConfirmation() bool {
	// If a store fails, --on-unavailable could start the job concurrently with a host that has
	// taken the withdrawn lease's place. Such a run remains a standby until its next refusal.
	mayDuplicate := m.IfDown == Continues && m.blockedBySameRun()

	return (m.pending || mayDuplicate) && m.standbyWouldExtend()
}

func (m *moment) standbyWouldExtend() bool { return m.limit < m.Standby && !m.Replace }
