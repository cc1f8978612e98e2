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

// Waiting runs are served in the order in which they came. Each has a place, which is a document named by a ticket, and
// writes it again every few seconds to show that it lives. The key's document says whether there may be any, so that a
// run without rivals reads nothing else.
//
// The queue only orders runs. The key's document alone keeps them apart, so an older release may pass the queue.

// QueueNote is what the key's document says about the queue. Waiters write it again if it gets lost.
type QueueNote struct {
	Until    time.Time       `json:"until,omitzero"`     // no place lasts longer
	Served   string          `json:"served,omitempty"`   // the last ticket that got a lease
	Replacer string          `json:"replacer,omitempty"` // the newest ticket of a run that replaces others
	First    waitingReplacer `json:"first,omitzero"`
	unknown  unknown
}

// MayHaveQueue reports whether anybody may be waiting. If not, no place needs to be listed.
func (d *Document) MayHaveQueue(at Moment) bool { return at.Now.Before(d.Queue.Until) }

// Place is a waiting run, as others see it.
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
	Until   time.Time `json:"until"` // then it counts as dead

	Attempts    int  `json:"attempts,omitempty"`
	SeveralKeys bool `json:"several,omitempty"` // another of its keys may keep the run from starting

	Ticket string        `json:"-"` // the end of the name: a number that follows the clock, and the owner
	Item   backends.Item `json:"-"` // as it was read or written
}

// Ticket names a place. Its number is the time at which the run has come, in Unix microseconds, or a little more.
func Ticket(number int64, owner string) string { return fmt.Sprintf("%016d-%s", number, owner) }

func splitTicket(ticket string) (number int64, owner string) {
	digits, owner, _ := strings.Cut(ticket, "-")
	number, _ = strconv.ParseInt(digits, 10, 64)
	return number, owner
}

// ParseQueueEntries leaves out those that are gone. One that cannot be read counts as dead.
func ParseQueueEntries(items []backends.Item) (all []QueueEntry) {
	for _, it := range items {
		if it.Version == "" {
			continue
		}

		p := QueueEntry{Ticket: path.Base(it.Name), Item: it}
		if err := json.Unmarshal(it.Data, &p); err != nil { // older releases write only a time
			number, _ := splitTicket(p.Ticket)
			p.Since = time.UnixMicro(number).UTC()
			p.Until, _ = time.Parse(time.RFC3339Nano, string(it.Data))
		}
		all = append(all, p)
	}
	return all
}

// Number returns that of the place's ticket.
func (p *QueueEntry) Number() int64 {
	number, _ := splitTicket(p.Ticket)
	return number
}

// HasSeveralKeys reports whether r is for one of several keys that a run takes together.
func HasSeveralKeys(r backends.Request) bool { return r.With != "" || r.Job != "" }

// Live reports whether the waiter has written its place recently enough.
func (p *QueueEntry) Live(now time.Time) bool { return now.Before(p.Until) }

// Abandoned returns the names of the places whose runs have been silent for long.
func Abandoned(entries []QueueEntry, now time.Time) (names []string) {
	for _, p := range entries {
		if !p.Live(now.Add(-time.Minute)) {
			names = append(names, p.Item.Name)
		}
	}
	return names
}

// Served reports whether a waiter has got its lease, and only has not removed its place yet.
func (d *Document) Served(p *QueueEntry, at Moment) bool {
	_, owner := splitTicket(p.Ticket)
	return p.Ticket == d.Queue.Served || d.LeaseOf(owner, at) != nil
}

// ServedInTurn reports whether the waiter with this ticket has the whole key now, and has passed nobody to get it. Then
// nobody before it is left in the queue.
func (d *Document) ServedInTurn(ticket string, at Moment) bool {
	_, owner := splitTicket(ticket)
	l := d.LeaseOf(owner, at)

	hasWholeKey := l != nil && l.Limit == 1 && !l.Provisional && ticket == d.Queue.Served
	return hasWholeKey && ticket > d.Queue.Replacer && !d.Paused(at) // a replacer passes others, and so may a nested run in a pause
}

// wants reports whether a waiter would take a slot that is free.
func (d *Document) wants(p *QueueEntry, at Moment) bool {
	r := backends.Request{RunID: p.RunID, Rerun: p.Rerun, Standby: p.Standby, Attempts: p.Attempts}
	return !d.Served(p, at) && !d.overtaken(p) && d.RunRefusal(r, at) == nil
}

// Obstacle is why the waiters ahead of a run leave no slot for it. The zero value means that they leave one.
type Obstacle struct {
	*QueueEntry      // one of them
	Sufficient  bool // they would leave none even if nobody held the key, so nothing changes before this one goes
}

// ObstacleTo counts each waiter ahead of r as a holder. They come with the nearest first, and must have lived at asOf.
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

// HeldError is the refusal of a run that has to let this waiter go first. Nobody can tell whether it is still alive, so a run
// whose tick or id would be dropped asks again until it has started, or its place has run out. Any run asks again if the waiter
// needs other keys too, because it moves on to their queues if it cannot have them.
func (p *QueueEntry) HeldError(r backends.Request, at Moment) *backends.HeldError {
	no := &backends.HeldError{Key: r.Key, Holder: p.Holder, Host: p.Host, PID: p.PID, Since: p.Since, Until: p.Until,
		Left: max(0, p.Until.Sub(at.Now)), Reason: backends.Waiting, Transient: r.RunID != "" || p.SeveralKeys}

	return cause.With(no, cause.Cause{Kind: cause.Waiter})
}

// RefusalInQueue is why r would get no lease now, apart from the waiters ahead. own is its place, or nil if it has none.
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

// NextTicket draws a ticket for an owner. newest is the highest one that was listed, or "". The ticket is higher than all
// that can be seen, since a store's clock may have only whole seconds.
func (d *Document) NextTicket(owner, newest string, at Moment) string {
	number, _ := splitTicket(max(d.Queue.Served, d.Queue.Replacer, newest))
	return Ticket(max(number+1, at.Now.UnixMicro()), owner)
}

// Unannounced reports whether newcomers, or earlier replacers, could overlook the waiter in this place.
func (d *Document) Unannounced(p *QueueEntry) bool {
	newest := p.Replace && !d.overtaken(p)
	notedAsFirst := d.Queue.Replacer == p.Ticket && !d.Queue.First.Until.Before(p.Until)
	noteEndsEarly := d.Queue.Until.Before(p.Until)

	return noteEndsEarly || (newest && !notedAsFirst)
}

// Announce notes a waiter. The note outlasts the place by margin, since each write costs the holder a round trip.
func (d *Document) Announce(p *QueueEntry, margin time.Duration) {
	d.Did = "awaited by " + p.Holder
	d.Queue.Until = schedule.Latest(d.Queue.Until, p.Until.Add(margin))
	if p.Replace && !d.overtaken(p) {
		d.Queue.Replacer = p.Ticket
		d.Queue.First = waitingReplacer{Holder: p.Holder, Since: p.Since, Until: p.Until}
	}
}
