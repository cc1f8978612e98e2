package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
)

// A replacer asks holders to stop, and then runs. Replacers are ranked by their tickets, and the key's document has the
// highest, also of one that did not have to wait. Whoever finds a higher one there gives up.
//
// A replacer goes before all other waiters, since it would stop them as soon as they had started. They watch the key or the
// place ahead, not those behind. So the key's document also says that a replacer waits.

func (d *Document) overtaken(p *QueueEntry) bool { return p.Replace && p.Ticket < d.Queue.Replacer }

// replacerAhead is the refusal of a run that has to let a replacer go first, or nil.
func (d *Document) replacerAhead(r backends.Request, at Moment) *backends.HeldError {
	first := d.Queue.First
	if r.Replace || !at.Now.Before(first.Until) || d.passesPause(r, at) {
		return nil
	}

	return (&QueueEntry{Holder: first.Holder, Since: first.Since, Until: first.Until}).HeldError(r, at)
}

// ReplacerTicket ranks a replacer by its start. One that has waited in another store may be older than those that are here.
// One that has had its lease here, and gave it back because another store was down, keeps its rank.
func (d *Document) ReplacerTicket(r backends.Request, at Moment) string {
	if _, newest := splitTicket(d.Queue.Replacer); newest == r.Owner {
		return d.Queue.Replacer
	}
	if r.Waited > 0 {
		return Ticket(at.Now.Add(-r.Waited).UnixMicro(), r.Owner)
	}
	return d.NextTicket(r.Owner, "", at)
}

// ServeReplacer notes that the replacer with this ticket has its lease.
func (d *Document) ServeReplacer(ticket string) {
	d.Queue.Replacer = max(d.Queue.Replacer, ticket)
	d.Queue.First = waitingReplacer{}
}

// WithdrawReplacer lets the others go on if this replacer held them up, and reports whether it did.
func (d *Document) WithdrawReplacer(ticket string) bool {
	if d.Queue.Replacer != ticket || d.Queue.First.Until.IsZero() {
		return false
	}

	d.Did = "no longer awaited by " + d.Queue.First.Holder
	d.Queue.First = waitingReplacer{}
	return true
}

// waitingReplacer is the newest replacer, while it waits.
type waitingReplacer struct {
	Holder string    `json:"holder"`
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until"` // as in its place
}

// obedience ranks holders by how sure it is that they stop when asked.
type stopSupport int

const (
	stops stopSupport = iota
	mayStop
	ignores
)

// stopSupportOf returns whether the holder of a slot stops when asked.
//
// A slot without terms leaves that open. Either its holder runs release 0.2.0, which ignores the request, or such a host has
// written the document since and dropped the terms. If the last write was the holder's own, it is the first.
func (d *Document) stopSupportOf(l *Slot) stopSupport {
	switch {
	case l.Stoppable:
		return stops
	case l.Limit == 0 && !l.Attachable && l.Renewed.UnixMicro() != d.Rev:
		return mayStop
	}
	return ignores
}

// ToReplace returns the holders that have to go for r to run: the one with its run id, and the oldest that can be stopped.
func (d *Document) ToReplace(r backends.Request, at Moment) (all []Slot) {
	if d.pauseFor(r, at) != nil {
		return nil
	}

	r.Caution = backends.Caution{} // it delays the run, but stopping a holder would not help with that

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

// unstoppable returns the refusal of a replacer by the holder that is least likely to stop for it, or nil if all will.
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
