package state

import (
	"encoding/json"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Waiting runs are served in FIFO order. Each waiter has a queue entry, a document named after its ticket, which it
// refreshes every few seconds to show that it is alive. The key's document indicates whether any entries may exist, so
// an uncontended run does not have to list the queue.
//
// The queue only determines order. Mutual exclusion depends on the key's document alone, so it is safe for an older
// version to bypass the queue.

// QueueNote summarises a key's queue of waiting runs. It is stored in the key's document. If the summary is lost, the
// waiting runs write it again.
type QueueNote struct {
	Until    time.Time       `json:"until,omitzero"`     // all queue entries expire by this time
	Served   string          `json:"served,omitempty"`   // ticket (queue position) of the last waiter that got a lease
	Replacer string          `json:"replacer,omitempty"` // the newest ticket of a run with --replace
	First    waitingReplacer `json:"first,omitzero"`
	unknown  unknown
}

// MayHaveQueue reports whether any run may be waiting. If not, the queue does not need to be listed.
func (d *Document) MayHaveQueue(at Moment) bool { return at.Now.Before(d.Queue.Until) }

// QueueEntry is the stored description of a waiting run.
type QueueEntry struct {
	Holder  string    `json:"holder"`
	Host    string    `json:"host"`
	PID     int       `json:"pid"`
	RunID   string    `json:"run_id,omitempty"`
	Slots   int       `json:"limit"`
	Rerun   bool      `json:"rerun,omitempty"`
	Standby bool      `json:"standby,omitempty"`
	Replace bool      `json:"replace,omitempty"`
	Since   time.Time `json:"since"`
	Until   time.Time `json:"until"` // the waiter is considered dead after this time

	Attempts    int  `json:"attempts,omitempty"`
	SeveralKeys bool `json:"several,omitempty"` // the run also needs other keys, which may block it

	Ticket string        `json:"-"` // the document's base name: a timestamp and the owner ID
	Item   backends.Item `json:"-"` // the document as last read or written
}

// Ticket returns the name of a queue entry, which determines its order. number is the run's arrival time in Unix
// microseconds, or slightly later.
func Ticket(number int64, owner string) string { return fmt.Sprintf("%016d-%s", number, owner) }

func splitTicket(ticket string) (number int64, owner string) {
	digits, owner, _ := strings.Cut(ticket, "-")
	number, _ = strconv.ParseInt(digits, 10, 64)
	return number, owner
}

// ParseQueueEntries parses items, skipping deleted documents. An invalid entry is treated as expired.
func ParseQueueEntries(items []backends.Item) (all []QueueEntry) {
	for _, it := range items {
		if it.Version == "" {
			continue
		}

		p := QueueEntry{Ticket: path.Base(it.Name), Item: it}
		if err := json.Unmarshal(it.Data, &p); err != nil { // older versions store only the expiry time
			number, _ := splitTicket(p.Ticket)
			p.Since = time.UnixMicro(number).UTC()
			p.Until, _ = time.Parse(time.RFC3339Nano, string(it.Data))
		}
		all = append(all, p)
	}
	return all
}

// Number returns the numeric part of the entry's ticket.
func (p *QueueEntry) Number() int64 {
	number, _ := splitTicket(p.Ticket)
	return number
}

// HasSeveralKeys reports whether r belongs to a run that acquires several keys together.
func HasSeveralKeys(r backends.Request) bool { return r.With != "" || r.Job != "" }

// Live reports whether the queue entry has not yet expired.
func (p *QueueEntry) Live(now time.Time) bool { return now.Before(p.Until) }

// Abandoned returns the names of the queue entries that expired at least a minute ago.
func Abandoned(entries []QueueEntry, now time.Time) (names []string) {
	for _, p := range entries {
		if !p.Live(now.Add(-time.Minute)) {
			names = append(names, p.Item.Name)
		}
	}
	return names
}

// Served reports whether waiter p has already been granted its lease, although its queue entry still exists.
func (d *Document) Served(p *QueueEntry, at Moment) bool {
	_, owner := splitTicket(p.Ticket)
	return p.Ticket == d.Queue.Served || d.LeaseOf(owner, at) != nil
}

// ServedInTurn reports whether the waiter with this ticket (queue position) reached the front of the queue and now
// holds the key exclusively. If so, no earlier waiter remains, so the run directly behind that waiter knows that it is
// next without reading the queue again.
func (d *Document) ServedInTurn(ticket string, at Moment) bool {
	_, owner := splitTicket(ticket)
	l := d.LeaseOf(owner, at)

	hasWholeKey := l != nil && l.Limit == 1 && !l.Provisional && ticket == d.Queue.Served
	// Return false if the holder may have jumped the queue. A run with --replace can always do that, and a run nested
	// inside another run can do it while the key is paused.
	return hasWholeKey && ticket > d.Queue.Replacer && !d.Paused(at)
}

// wants reports whether waiter p would acquire a slot if one were free.
func (d *Document) wants(p *QueueEntry, at Moment) bool {
	r := backends.Request{RunID: p.RunID, Rerun: p.Rerun, Standby: p.Standby, Attempts: p.Attempts}
	return !d.Served(p, at) && !d.overtaken(p) && d.RunRefusal(r, at) == nil
}

// Obstacle describes how earlier waiters block a run. The zero value means that the run is not blocked.
type Obstacle struct {
	*QueueEntry // one of the blocking waiters
	// Sufficient is true if the earlier waiters alone are enough to block the run, even if nobody holds the key. In
	// that case a release of the key would not unblock the run, so the run watches QueueEntry for changes instead of
	// the key.
	Sufficient bool
}

// ObstacleTo determines whether earlier waiters block request r. The request is blocked if giving each earlier waiter a
// slot would leave none for r.
//
// The parameter ahead lists the earlier waiters, starting with the one directly in front of r. Waiters whose queue
// entries had expired by asOf are ignored.
func (d *Document) ObstacleTo(r backends.Request, ahead []QueueEntry, asOf time.Time, at Moment) Obstacle {
	if r.Replace || d.passesPause(r, at) {
		return Obstacle{}
	}

	var last *QueueEntry
	waiting, limit, ids := 0, r.Slots, map[string]bool{}

	for i := range ahead {
		p := &ahead[i]
		if !p.Live(asOf) || ids[p.RunID] || !d.wants(p, at) {
			continue
		}

		last = p
		waiting++
		limit = min(limit, p.Slots)
		ids[p.RunID] = p.RunID != ""
		if waiting >= limit || ids[r.RunID] {
			return Obstacle{QueueEntry: p, Sufficient: true}
		}
	}

	taken, limit, _ := d.occupancy(limit, at)
	if taken+waiting >= limit {
		return Obstacle{QueueEntry: last}
	}
	return Obstacle{}
}

// HeldError returns the error that refuses request r because waiter p is ahead of it in the queue.
//
// The error is marked as transient, so that r is retried, in two cases:
//
//   - r has a run id. If r gave up and p turned out to be dead, the work might never be done. r is therefore retried
//     until p starts or p's queue entry expires.
//   - p needs several keys. p will leave this queue if it has to wait for one of the other keys.
func (p *QueueEntry) HeldError(r backends.Request, at Moment) *backends.HeldError {
	no := &backends.HeldError{Key: r.Key, Holder: p.Holder, Host: p.Host, PID: p.PID, Since: p.Since, Until: p.Until,
		Left: max(0, p.Until.Sub(at.Now)), Reason: backends.Waiting, Transient: r.RunID != "" || p.SeveralKeys}

	return cause.With(no, cause.Cause{Kind: cause.Waiter})
}

// RefusalInQueue returns an error if request r cannot be granted now. It does not check whether other runs are ahead in
// the queue. The parameter own is the run's queue entry, or nil if the run is not queued.
func (d *Document) RefusalInQueue(r backends.Request, own *QueueEntry, at Moment) error {
	err := d.refusal(r, at)

	var no *backends.HeldError
	switch {
	case IsFinal(err):
	case own != nil && d.overtaken(own):
		no = &backends.HeldError{Key: d.Key, Since: at.Now, Until: at.Now, Reason: backends.Replaced, Final: true}
	case err == nil:
		no = d.replacerAhead(r, at)
	case r.Replace:
		no = d.unstoppable(r, at)
	}

	if no != nil {
		return no
	}
	return err
}

// NextTicket returns a ticket (queue position) that puts owner at the back of the queue. The parameter newest is the
// last ticket in the queue, or "".
//
// Tickets are based on the store's clock, which may advance only once per second, so the new ticket is raised above
// every known ticket if necessary.
func (d *Document) NextTicket(owner, newest string, at Moment) string {
	number, _ := splitTicket(max(d.Queue.Served, d.Queue.Replacer, newest))
	return Ticket(max(number+1, at.Now.UnixMicro()), owner)
}

// Unannounced reports whether d.Queue, the summary of the key's queue, is out of date for waiter p. If so, p must call
// Announce.
//
// New runs rely on the summary to see that a run is waiting. Runs with --replace also rely on it to see that a newer
// --replace run has superseded them.
func (d *Document) Unannounced(p *QueueEntry) bool {
	newest := p.Replace && !d.overtaken(p)
	notedAsFirst := d.Queue.Replacer == p.Ticket && !d.Queue.First.Until.Before(p.Until)
	noteEndsEarly := d.Queue.Until.Before(p.Until)

	return noteEndsEarly || (newest && !notedAsFirst)
}

// Announce records in d.Queue that p is waiting. It adds margin to the expiry time so that updates are rare, because
// each update makes the lease holder's next write conflict and costs it a round trip.
func (d *Document) Announce(p *QueueEntry, margin time.Duration) {
	d.Did = "awaited by " + p.Holder
	d.Queue.Until = schedule.Latest(d.Queue.Until, p.Until.Add(margin))
	if p.Replace && !d.overtaken(p) {
		d.Queue.Replacer = p.Ticket
		d.Queue.First = waitingReplacer{Holder: p.Holder, Since: p.Since, Until: p.Until}
	}
}
