package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/record/refusal"
)

// overtaken reports whether waiter p is a --replace run, and a newer --replace run has arrived.
//
// A run with --replace stops the current holders and then starts its own job. Only the newest such
// run may proceed. d.Queue.Replacer stores that run's ticket (queue position), even if the run
// never had to wait.
func (d *Document) overtaken(p *QueueEntry) bool { return p.Replace && p.Ticket < d.Queue.Replacer }

// leads reports whether waiter p is to be announced as the newest run with --replace. A run that is
// about to be refused for good does not overtake a waiting one, which may have stopped the holder.
func (d *Document) leads(p *QueueEntry, at Moment) bool {
	if !p.Replace || d.overtaken(p) {
		return false
	}

	r := backends.Request{RunID: p.RunID, Schedule: p.Schedule, Rerun: p.Rerun, Attempts: p.Attempts, Replace: true}
	anotherWaits := p.Ticket != d.Queue.Replacer && at.Now.Before(d.Queue.First.Until)
	return !anotherWaits || !IsFinal(d.asConfirmed(at).RunRefusal(r, at))
}

// yields reports whether p must give up because it is overtaken.
//
// A run's first store decides which run is newer. Each later store dates its tickets separately,
// so it may disagree, and p would then yield to a run that it has stopped or overtaken. In a later
// store, p therefore yields only to a run that was granted the key there without being outranked
// in an earlier store, which that run may have been unable to reach.
func (d *Document) yields(p *QueueEntry) bool {
	if !d.overtaken(p) || p.Outranks == nil {
		return d.overtaken(p)
	}

	_, newest := splitTicket(d.Queue.Replacer)
	return slices.Contains(d.RecentOwners(), newest) && !slices.Contains(p.Outranks, newest)
}

// RecentOwners returns the owner IDs of the key's leases and recent runs.
func (d *Document) RecentOwners() (owners []string) {
	for _, l := range d.Slots {
		owners = append(owners, l.Owner)
	}
	for _, line := range d.Log.Recent {
		owners = append(owners, ParseRecord(line).Owner)
	}
	return owners
}

// replacerAhead returns a refusal if r must let a waiting run with --replace go first, and nil
// otherwise. own is r's queue entry, or nil.
//
// The newest --replace run goes before other waiters, because it would stop them as soon as they
// started. Waiters watch only the queue entries ahead of their own, so they learn of that run from
// d.Queue.First.
func (d *Document) replacerAhead(r backends.Request, own *QueueEntry, at Moment) *backends.HeldError {
	first := d.Queue.First
	isNewest := r.Replace && (own == nil || !d.overtaken(own))
	if isNewest || !at.Now.Before(first.Until) || d.passesPause(r, at) {
		return nil
	}

	return (&QueueEntry{Holder: first.Holder, Since: first.Since, Until: first.Until}).HeldError(r, at)
}

// ReplacerTicket returns the ticket (queue position) for a run with --replace. The ticket is based
// on when the run began waiting, even if it waited in another store.
//
// If d.Queue.Replacer already holds this run's ticket, that ticket is reused. This happens, for
// example, when a run that uses several stores releases its lease and retries because one of the
// stores is down.
func (d *Document) ReplacerTicket(r backends.Request, at Moment) string {
	if _, newest := splitTicket(d.Queue.Replacer); newest == r.Owner {
		return d.Queue.Replacer
	}
	if r.Waited > 0 {
		return Ticket(at.Now.Add(-r.Waited).UnixMicro(), r.Owner)
	}
	return d.NextTicket(r.Owner, "", at)
}

// ServeReplacer records that a run with --replace has been granted its lease. ticket is the run's
// queue position.
func (d *Document) ServeReplacer(ticket string) {
	d.Queue.Replacer = max(d.Queue.Replacer, ticket)
	d.Queue.First = waitingReplacer{}
}

// WithdrawReplacer records that the --replace run with this ticket has stopped waiting, and reports
// whether the document changed. The other waiters, over which that run had priority, can now
// proceed.
func (d *Document) WithdrawReplacer(ticket string) bool {
	if d.Queue.Replacer != ticket || d.Queue.First.Until.IsZero() {
		return false
	}

	d.Did = "no longer awaited by " + d.Queue.First.Holder
	d.Queue.First = waitingReplacer{}
	return true
}

// waitingReplacer describes the newest run with --replace while that run is waiting.
type waitingReplacer struct {
	Holder string    `json:"holder"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"` // expiry time of the run's queue entry
}

// stoppableFirst orders the holders that honour stop requests before the others, and then by age.
func stoppableFirst(a, b Slot) int {
	switch {
	case a.Stoppable == b.Stoppable:
		return cmp.Compare(a.Token, b.Token)
	case a.Stoppable:
		return -1
	}
	return 1
}

// asConfirmed returns a copy of d in which no live lease is provisional. A run with --replace must
// act on that copy, because confirming a lease of the same run id can refuse the run for good. If
// the run had already stopped or overtaken another run, nobody would be left to do the job.
func (d *Document) asConfirmed(at Moment) *Document {
	c := *d
	c.Slots = slices.Clone(d.Slots)
	for i, l := range c.Slots {
		c.Slots[i].Provisional = l.Provisional && !l.Live(at)
	}
	return &c
}

// ToReplace returns the leases whose holders must stop before the --replace request r can be
// granted.
//
// If a holder has the same run id as r, it is chosen first. Others are chosen only until r could
// acquire a slot. Holders that honour stop requests are preferred, oldest first.
func (d *Document) ToReplace(r backends.Request, at Moment) (all []Slot) {
	if d.pauseFor(r, at) != nil {
		return nil
	}

	// The loop below selects holders until r would be granted. Just after a store outage, r.Caution
	// can cause a refusal even if there is room for r. Clear it, or the loop would select holders
	// that do not need to stop.
	r.Caution = backends.Caution{}

	rest := d.asConfirmed(at)
	rest.Slots = slices.DeleteFunc(rest.Slots, func(l Slot) bool { return !l.Live(at) })

	for len(rest.Slots) > 0 {
		held, isHeld := errors.AsType[*backends.HeldError](rest.refusal(r, at))
		if !isHeld || held.Final {
			break
		}

		next := slices.MinFunc(rest.Slots, stoppableFirst)
		if held.SameRun {
			next = *rest.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID })
		}

		all = append(all, next)
		rest.Slots = slices.DeleteFunc(rest.Slots, func(l Slot) bool { return l.Token == next.Token })
	}
	return all
}

// unstoppable returns a refusal if r must replace a holder that ignores stop requests, and nil
// otherwise.
func (d *Document) unstoppable(r backends.Request, at Moment) *backends.HeldError {
	for _, l := range d.ToReplace(r, at) {
		if !l.Stoppable {
			held := l.heldError(d.Key, "", l.Expires, at)
			held.Cause = refusal.Cause{Kind: refusal.Job}
			held.Unstoppable = true

			// ToReplace treats provisional leases as confirmed, but their holders may yet give up.
			held.Transient = d.FindSlot(func(s *Slot) bool { return s.Token == l.Token }).Provisional
			return held
		}
	}
	return nil
}
