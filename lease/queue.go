package lease

import (
	"context"
	"encoding/json"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// Waiting runs are served in the order in which they came. Each has a place, which is a document named by a ticket, and
// writes it again every few seconds to show that it lives. The key's document says whether there may be any, so that a
// run without rivals reads nothing else.
//
// The queue only orders runs. The key's document alone keeps them apart, so an older release may pass the queue.

// queueNote is what the key's document says about the queue. Waiters write it again if it gets lost.
type queueNote struct {
	Until    time.Time `json:"until,omitzero"`     // no place lasts longer
	Served   string    `json:"served,omitempty"`   // the last ticket that got a lease
	Replacer string    `json:"replacer,omitempty"` // the newest ticket of a run that replaces others
	unknown  unknown
}

func (d *document) queued(at moment) bool { return at.now.Before(d.Queue.Until) }

// place is a waiting run, as others see it.
type place struct {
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

	ticket string // the end of the name: a number that follows the clock, and the owner
	item   backends.Item
}

func queuePrefix(key string) string { return "q/" + escape(key) + "/" }

func splitTicket(ticket string) (number int64, owner string) {
	digits, owner, _ := strings.Cut(ticket, "-")
	number, _ = strconv.ParseInt(digits, 10, 64)
	return number, owner
}

// parsePlaces leaves out those that are gone. One that cannot be read counts as dead.
func parsePlaces(items []backends.Item) (all []place) {
	for _, it := range items {
		if it.Version == "" {
			continue
		}

		p := place{ticket: path.Base(it.Name), item: it}
		if err := json.Unmarshal(it.Data, &p); err != nil { // older releases write only a time
			number, _ := splitTicket(p.ticket)
			p.Since = time.UnixMicro(number).UTC()
			p.Until, _ = time.Parse(time.RFC3339Nano, string(it.Data))
		}
		all = append(all, p)
	}
	return all
}

func (p *place) live(now time.Time) bool { return now.Before(p.Until) }

// deserted returns the names of the places whose runs have been silent for long.
func deserted(places []place, now time.Time) (names []string) {
	for _, p := range places {
		if !p.live(now.Add(-time.Minute)) {
			names = append(names, p.item.Name)
		}
	}
	return names
}

// served reports whether a waiter has got its lease, and only has not removed its place yet.
func (d *document) served(p *place, at moment) bool {
	_, owner := splitTicket(p.ticket)
	return p.ticket == d.Queue.Served || d.of(owner, at) != nil
}

func (d *document) overtaken(p *place) bool { return p.Replace && p.ticket < d.Queue.Replacer }

// wants reports whether a waiter would take a slot that is free.
func (d *document) wants(p *place, at moment) bool {
	r := backends.Request{RunID: p.RunID, Rerun: p.Rerun, Standby: p.Standby}
	return !d.served(p, at) && !d.overtaken(p) && d.runRefusal(r, at) == nil
}

// obstacle is why the waiters ahead of a run leave no slot for it. The zero value means that they leave one.
type obstacle struct {
	*place      // one of them
	alone  bool // they would leave none even if nobody held the key, so nothing changes before this one goes
}

// obstacleTo counts each waiter ahead of r as a holder. They come with the nearest first, and must have lived at asOf.
func (d *document) obstacleTo(r backends.Request, ahead []place, asOf time.Time, at moment) obstacle {
	var last *place
	waiting, limit, ids := 0, r.Slots, map[string]bool{}

	for i := range ahead {
		p := &ahead[i]
		if !p.live(asOf) || ids[p.RunID] || !d.wants(p, at) {
			continue
		}

		last = p
		waiting++
		limit = min(limit, p.Slots)
		ids[p.RunID] = p.RunID != ""
		if waiting >= limit || ids[r.RunID] {
			return obstacle{place: p, alone: true}
		}
	}

	taken, limit, _ := d.occupancy(limit, at)
	if taken+waiting >= limit {
		return obstacle{place: last}
	}
	return obstacle{}
}

func (p *place) refusal(key string, at moment) *backends.HeldError {
	return &backends.HeldError{Key: key, Holder: p.Holder, Host: p.Host, PID: p.PID, Since: p.Since, Until: p.Until,
		Left: max(0, p.Until.Sub(at.now)), Reason: backends.Waiting}
}

// refusalOf is refusal for a run that may have a place.
func (d *document) refusalOf(r backends.Request, w *waiter, at moment) error {
	err := d.refusal(r, at)
	if w != nil && d.overtaken(&w.place) && !final(err) {
		return &backends.HeldError{Key: d.Key, Since: at.now, Until: at.now, Reason: backends.Replaced, Final: true}
	}
	return err
}

// refusal is why r would get no lease now, the queue included. w is nil for a newcomer.
func (b *backend) refusal(ctx context.Context, d *document, r backends.Request, w *waiter, at moment) error {
	err := d.refusalOf(r, w, at)
	if err != nil || w == nil && !d.queued(at) {
		return err
	}

	ahead, err := b.listAhead(ctx, d, w)
	if err != nil {
		return err
	}

	o, _, err := b.findObstacle(ctx, d, r, ahead, w.asOf(at), at)
	if err != nil || o.place == nil {
		return err
	}
	return o.refusal(d.Key, at)
}

// listAhead returns the names of the places before that of w, the nearest first. For nil it returns all.
func (b *backend) listAhead(ctx context.Context, d *document, w *waiter) ([]string, error) {
	names, err := b.listFront(ctx, d, w)

	names = slices.DeleteFunc(names, func(name string) bool { return w != nil && name >= w.name })
	slices.Sort(names)
	slices.Reverse(names)
	return names, err
}

// listFront lists the queue at least as far as w. Once its turn is near, the length of the queue must not delay it.
func (b *backend) listFront(ctx context.Context, d *document, w *waiter) ([]string, error) {
	const front = 8

	pager, pages := b.store.(backends.Pager)
	if pages && w != nil && len(w.ahead) > 0 && path.Base(w.ahead[0]) <= d.Queue.Served {
		names, err := pager.ListFrom(ctx, queuePrefix(d.Key), "", front)
		if err != nil || slices.Contains(names, w.name) {
			return names, err
		}
	}

	return b.list(ctx, queuePrefix(d.Key))
}

// findObstacle reads no more places than it needs, and returns those too.
func (b *backend) findObstacle(ctx context.Context, d *document, r backends.Request, ahead []string, asOf time.Time,
	at moment) (o obstacle, read []place, err error) {
	for n := max(1, r.Slots); len(ahead) > 0 && !o.alone; n *= 8 {
		n = min(n, len(ahead))
		v, err := b.load(ctx, ahead[:n]...)
		if err != nil {
			return o, nil, err
		}

		ahead = ahead[n:]
		read = append(read, parsePlaces(v.items)...)
		o = d.obstacleTo(r, read, asOf, at)
	}
	return o, read, nil
}

// position returns the place that a run has in the queue or would get, from 1, or 0 if the store does not answer. Dead
// waiters gather at the front, so only that is read.
func (b *backend) position(ctx context.Context, d *document, w *waiter, at moment) int {
	if !d.queued(at) {
		return 1
	}

	ahead, err := b.listAhead(ctx, d, w)
	if err != nil {
		return 0
	}

	unread := max(0, len(ahead)-4)
	front, err := b.load(ctx, ahead[unread:]...)
	if err != nil {
		return 0
	}

	waiting := slices.DeleteFunc(parsePlaces(front.items), func(p place) bool { return !p.live(at.now) || d.served(&p, at) })
	return len(waiting) + unread + 1
}

// queues returns the waiting runs by key, the next one first. It covers the keys whose escaped names begin with prefix.
func (b *backend) queues(ctx context.Context, prefix string) (map[string][]backends.Queued, error) {
	if err := b.open(ctx); err != nil {
		return nil, err
	}

	all := map[string][]backends.Queued{}

	for _, folder := range []string{"q/", "w/"} {
		for names, err := range backends.Batches(ctx, b.store, folder+prefix, listSize, b.timeout) {
			if err != nil {
				return nil, err
			}

			v, err := b.fetch(ctx, names...)
			if err != nil {
				return nil, err
			}

			for _, p := range parsePlaces(v.items) {
				if key := keyIn(p.item.Name); p.live(v.now) {
					queued := backends.Queued{Holder: p.Holder, Host: p.Host, PID: p.PID, RunID: p.RunID, Since: p.Since}
					all[key] = append(all[key], queued)
				}
			}
		}
	}
	return all, nil
}
