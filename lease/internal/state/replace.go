package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// overtaken reports whether waiter p is a --replace run that must give up because a newer --replace run has arrived.
//
// A replacer is a run with --replace, which stops the current holders and then runs. Replacers are ordered by ticket,
// and the key's document stores the highest ticket, even if that replacer never had to wait.
//
// A replacer has priority over all other waiters, because it would stop them as soon as they started. Waiters do not
// watch the entries behind them, so a waiting replacer is also recorded in the key's document.
func (d *Document) overtaken(p *QueueEntry) bool { return p.Replace && p.Ticket < d.Queue.Replacer }

// replacerAhead returns a refusal if r must yield to a waiting run with --replace, and nil otherwise.
func (d *Document) replacerAhead(r backends.Request, at Moment) *backends.HeldError {
	first := d.Queue.First
	if r.Replace || !at.Now.Before(first.Until) || d.passesPause(r, at) {
		return nil
	}

	return (&QueueEntry{Holder: first.Holder, Since: first.Since, Until: first.Until}).HeldError(r, at)
}

// ReplacerTicket returns the ticket (queue position) for a run with --replace. Tickets order such runs by start time,
// so any time that the run has already spent waiting, even in another store, is subtracted from the current time.
//
// If the document already holds this run's ticket, that ticket is reused. This happens when a run that uses several
// stores releases its lease because one of them is down, and then retries.
func (d *Document) ReplacerTicket(r backends.Request, at Moment) string {
	if _, newest := splitTicket(d.Queue.Replacer); newest == r.Owner {
		return d.Queue.Replacer
	}
	if r.Waited > 0 {
		return Ticket(at.Now.Add(-r.Waited).UnixMicro(), r.Owner)
	}
	return d.NextTicket(r.Owner, "", at)
}

// ServeReplacer records that the --replace run with this ticket has been granted its lease.
func (d *Document) ServeReplacer(ticket string) {
	d.Queue.Replacer = max(d.Queue.Replacer, ticket)
	d.Queue.First = waitingReplacer{}
}

// WithdrawReplacer unblocks the other waiters when the --replace run with this ticket stops waiting. It reports whether
// the document changed.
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

// stopSupport ranks holders by how likely they are to honour a stop request.
type stopSupport int

const (
	stops stopSupport = iota
	mayStop
	ignores
)

// stopSupportOf returns whether the holder of l honours stop requests.
//
// A slot without Terms is ambiguous. Either its holder runs version 0.2.0, which ignores stop requests, or another host
// running 0.2.0 dropped the Terms when rewriting the document. If the holder made the last write, the holder must be
// running 0.2.0.
func (d *Document) stopSupportOf(l *Slot) stopSupport {
	switch {
	case l.Stoppable:
		return stops
	case l.Limit == 0 && !l.Attachable && l.Renewed.UnixMicro() != d.Rev:
		return mayStop
	}
	return ignores
}

// ToReplace returns the holders that must stop before r can run: any holder with the same run id, and then as many
// others as necessary, preferring the oldest that honour stop requests.
func (d *Document) ToReplace(r backends.Request, at Moment) (all []Slot) {
	if d.pauseFor(r, at) != nil {
		return nil
	}

	// Clear r.Caution, which makes a request wait briefly after a store outage. The loop below selects holders to stop
	// for as long as r would be refused, but stopping a holder cannot shorten that wait.
	r.Caution = backends.Caution{}

	rest := *d
	rest.Slots = slices.DeleteFunc(slices.Clone(d.Slots), func(l Slot) bool { return !l.Live(at) })

	for len(rest.Slots) > 0 {
		no, isHeld := errors.AsType[*backends.HeldError](rest.refusal(r, at))
		if !isHeld || no.Final {
			break
		}

		next := slices.MinFunc(rest.Slots, func(a, b Slot) int {
			return cmp.Or(cmp.Compare(d.stopSupportOf(&a), d.stopSupportOf(&b)), cmp.Compare(a.Token, b.Token))
		})
		if no.SameRun {
			next = *rest.FindSlot(func(l *Slot) bool { return l.RunID == r.RunID })
		}

		all = append(all, next)
		rest.Slots = slices.DeleteFunc(rest.Slots, func(l Slot) bool { return l.Token == next.Token })
	}
	return all
}

// unstoppable returns a refusal if r must replace a holder that may ignore stop requests, and nil otherwise. The
// refusal names the holder that is least likely to stop.
func (d *Document) unstoppable(r backends.Request, at Moment) *backends.HeldError {
	holders := d.ToReplace(r, at)
	if len(holders) == 0 {
		return nil
	}

	l := slices.MaxFunc(holders, func(a, b Slot) int { return cmp.Compare(d.stopSupportOf(&a), d.stopSupportOf(&b)) })
	if l.Stoppable {
		return nil
	}

	no := cause.With(l.heldError(d.Key, "", l.Expires, at), cause.Cause{Kind: cause.Job})
	no.Unstoppable, no.MayObey = true, d.stopSupportOf(&l) == mayStop
	return no
}
