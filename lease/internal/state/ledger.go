package state

import (
	"reflect"
	"slices"
	"time"
	"unicode"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// Nobody is there when a tick is missed. But between two writes, a key's document says all that happened to the key: who
// held it until when, and when it was paused. So whoever writes it next enters the ticks that have come since, and a reader
// does the same in its copy (settle.go). A tick leaves the ledger when its run has ended. So the ledger of a healthy job is
// empty, and a gap takes the same few bytes however long it is.
//
// If the ledger is dropped, it begins anew with the records in the document. That loses gaps, and invents none.

// Ledger has the ticks of a key that have not run to their end.
type Ledger struct {
	Token     int64      `json:"token"`               // the last run that was entered
	Calendars []Calendar `json:"schedules,omitempty"` // only the last can be in force
	unknown   unknown
}

// Calendar is the part of a ledger for one schedule in one zone. Its times are Unix seconds.
type Calendar struct {
	Schedule    string    `json:"schedule"`
	Zone        string    `json:"zone"`
	Latest      int64     `json:"latest"`            // the schedule is known to have been in force until then
	Until       int64     `json:"until"`             // the ticks up to then were entered
	Over        bool      `json:"over,omitempty"`    // the key no longer runs by it
	ManualTicks []int64   `json:"by_hand,omitempty"` // the ticks since Latest that a run without a schedule has followed
	Open        stretches `json:"open,omitempty"`

	// Since is when the store first saw the schedule. No tick up to then is owed. Without it, any tick may be.
	Since   int64 `json:"since,omitempty"`
	unknown unknown
}

// What a ledger keeps at most, besides the limit of age. The newest stay.
const (
	maxGaps      = 200
	maxOthers    = 32 // stretches of each other kind
	maxCalendars = 6
)

// current returns the calendar that is in force, or nil.
func (g *Ledger) current() *Calendar {
	if n := len(g.Calendars); n > 0 && !g.Calendars[n-1].Over {
		return &g.Calendars[n-1]
	}
	return nil
}

// readable reports whether this host understands each schedule, and knows its zone.
func (g *Ledger) readable() bool {
	return !slices.ContainsFunc(g.Calendars, func(c Calendar) bool { return c.cron() == nil })
}

// find returns the calendar of a schedule, in force or not, or nil.
func (g *Ledger) find(expr, zone string) *Calendar {
	if i := slices.IndexFunc(g.Calendars, func(c Calendar) bool { return c.is(expr, zone) }); i >= 0 {
		return &g.Calendars[i]
	}
	return nil
}

// begin puts a schedule in force, with the ticks after a time. No other may be in force.
func (g *Ledger) begin(expr, zone string, after int64) *Calendar {
	c := Calendar{Schedule: expr, Zone: zone, Since: after}
	if i := slices.IndexFunc(g.Calendars, func(c Calendar) bool { return c.is(expr, zone) }); i >= 0 {
		c = g.Calendars[i]
		g.Calendars = slices.Delete(g.Calendars, i, i+1)
	}

	c.Over, c.Until = false, max(c.Until, after)
	g.Calendars = append(g.Calendars, c)

	return g.current()
}

// trim drops what has ended before a time, and what is too much.
func (g *Ledger) trim(before int64) {
	kept := map[entry]int{}

	for i := len(g.Calendars) - 1; i >= 0; i-- {
		c := &g.Calendars[i]
		for j, s := range slices.Backward(c.Open) {
			kept[s.entry]++

			most := maxOthers
			if s.entry == missed {
				most = maxGaps
			}
			expired, tooMany := s.last < before, kept[s.entry] > most
			settled := s.entry == ended && s.last <= c.Until // its time has come, so no entry is needed to pass it over
			if expired || tooMany || settled {
				c.Open = slices.Delete(c.Open, j, j+1)
			}
		}
	}

	// A calendar that is over stays even without gaps, since its schedule may come back. But it is the first to make room.
	spare := func(c Calendar) bool { return c.Over && len(c.Open) == 0 }
	g.Calendars = slices.DeleteFunc(g.Calendars, func(c Calendar) bool { return spare(c) && c.Until < before })

	for len(g.Calendars) > maxCalendars {
		i := max(0, slices.IndexFunc(g.Calendars, spare))
		g.Calendars = slices.Delete(g.Calendars, i, i+1)
	}
}

func (g *Ledger) visit(tree object, f visitor) {
	f(reflect.TypeFor[Ledger](), &g.unknown, tree)

	for i := range g.Calendars {
		f(reflect.TypeFor[Calendar](), &g.Calendars[i].unknown, element(tree, "schedules", i))
	}
}

// is reports whether a run has this schedule. Release 0.2.0 has recorded no zone.
func (c *Calendar) is(expr, zone string) bool {
	if zone == "" {
		zone = c.Zone
	}
	return schedule.SameTicks(c.Schedule, c.Zone, expr, zone)
}

// cron returns nil if this host cannot read the schedule.
func (c *Calendar) cron() *schedule.Schedule { return schedule.Recorded(c.Schedule, c.Zone) }

// ahead reports whether a time is a tick that has yet to be entered. Early hosts and backfills ask for those.
func (c *Calendar) ahead(tick int64) bool {
	return !c.Over && tick > c.Until && c.cron().Has(time.Unix(tick, 0))
}

// entry is what the ledger says about a tick. The letters are stored. A capital one means that the tick was started later,
// and that this run has not come to its own end. It goes back to the small one if the lease is given back unused.
type entry rune

const (
	absent  entry = 0 // it ran to its end, or was never due
	missed  entry = 'm'
	skipped entry = 's'
	paused  entry = 'p'
	ended   entry = 'e' // it ran to its end before it was due

	// Only a reader makes these. They depend on the moment, and are never stored.
	running entry = -1
	due     entry = -2
)

func (e entry) started() entry   { return entry(unicode.ToUpper(rune(e))) }
func (e entry) unstarted() entry { return entry(unicode.ToLower(rune(e))) }

// fate returns "" for an entry that reports leave out.
func (e entry) fate() backends.Fate {
	switch e {
	case missed:
		return backends.TickMissed
	case skipped:
		return backends.TickSkipped
	case paused:
		return backends.TickPaused
	case missed.started(), skipped.started(), paused.started():
		return backends.TickInterrupted
	case running:
		return backends.TickRunning
	case due:
		return backends.TickDue
	}
	return ""
}
