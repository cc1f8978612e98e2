package state

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

func TestRefusalOfReplacer(t *testing.T) {
	for _, c := range []struct {
		id, schedule              string
		replace, rerun, stoppable bool
		final, unstoppable        bool
	}{
		{id: "a", schedule: "@daily"},
		{id: "a", schedule: "@daily", replace: true, final: true},
		{id: "a", schedule: "@daily", replace: true, rerun: true, unstoppable: true},
		{id: "a", replace: true, unstoppable: true},
		{id: "a", replace: true, stoppable: true},
		{id: "b"},
		{id: "b", replace: true, unstoppable: true},
		{id: "b", replace: true, stoppable: true},
	} {
		d, r := blank(), request(c.id)
		take(t, d, request("a"), clock(0)).Stoppable = c.stoppable
		r.Schedule, r.Replace, r.Rerun = c.schedule, c.replace, c.rerun

		held := heldError(t, d.RefusalInQueue(r, nil, clock(0)))
		want(t, fmt.Sprintf("%+v", c), [2]bool{held.Final, held.Unstoppable}, [2]bool{c.final, c.unstoppable})
		want(t, fmt.Sprintf("%+v: stops nobody", c), len(d.ToReplace(r, clock(0))) == 0, c.final)
	}
}

func TestAReplacerStopsItsOwnRunOrTheOldest(t *testing.T) {
	d := blank()
	ofTwo := func(id string) backends.Request {
		r := request(id)
		r.Slots, r.Replace = 2, true
		return r
	}
	older := take(t, d, ofTwo("a"), clock(0)).Token
	d.Slots[0].Expires = clock(time.Hour).Now
	newer := take(t, d, ofTwo("b"), clock(0)).Token

	for id, token := range map[string]int64{"b": newer, "c": older} {
		stopped := d.ToReplace(ofTwo(id), clock(0))
		want(t, id, len(stopped) == 1 && stopped[0].Token == token, true)
	}
}

func TestInvalidQueueEntryIsExpired(t *testing.T) {
	at := clock(0)
	ticket := fmt.Sprintf("%016d-owner", at.Now.UnixMicro())
	places := ParseQueueEntries([]backends.Item{{Name: "q/k/gone"}, {Name: "q/k/" + ticket, Version: "1", Data: []byte(tickAt(time.Minute))}})

	want(t, "queue entries", len(places), 1)
	want(t, "live", places[0].Live(at.Now), false)
	want(t, "a ticket of the same instant is higher", blank().NextTicket("a", ticket, at) > ticket, true)
}

func TestWhichWaitersBlockARequest(t *testing.T) {
	at := clock(0)
	place := func(ticket, id string, slots int) QueueEntry {
		return QueueEntry{Ticket: ticket, RunID: id, Slots: slots, Holder: "ann", Until: clock(time.Minute).Now}
	}
	d, r := blank(), request("own")
	r.Slots = 2
	blocked := func(ahead ...QueueEntry) bool { return d.ObstacleTo(r, ahead, at.Now, at).QueueEntry != nil }

	want(t, "a waiter for an exclusive lease", blocked(place("1-a", "", 1)), true)
	want(t, "two waiters that share a run id", blocked(place("1-a", "x", 2), place("2-b", "x", 2)), false)
	want(t, "a waiter with the request's run id", blocked(place("1-a", "own", 2)), true)

	d.Queue.Served = "1-a"
	want(t, "a waiter that was served", blocked(place("1-a", "", 1)), false)

	older, newer := place("2-b", "", 1), place("4-d", "", 1)
	older.Replace, newer.Replace = true, true
	d.Announce(new(place("5-e", "", 1)), 0, clock(0))
	d.Announce(&newer, 0, clock(0))
	want(t, "did", d.Did, "awaited by ann")
	want(t, "blocked by an older replacer, a plain waiter, the newest replacer",
		slices.Equal([]bool{blocked(older), blocked(place("3-c", "", 1)), blocked(newer)}, []bool{false, true, true}), true)

	d.SetRunState("own", RunState{Done: at.Now})
	_, done := errors.AsType[*backends.DoneError](d.RefusalInQueue(r, &older, at))
	want(t, "an overtaken run is refused as done", done, true)

	holder := take(t, d, request(""), at)
	want(t, "a holder is served", d.Served(new(place("6-"+holder.Owner, "", 1)), at), true)
}
