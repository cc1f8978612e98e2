package state

import (
	"reflect"
	"slices"
	"time"
	"unicode"

	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
)

// The ledger tracks ticks (scheduled times) whose runs have not completed. A tick is removed when
// its run completes, so a healthy job's ledger is empty. Consecutive missed ticks are stored as a
// single range, however many there are.
//
// When a tick is missed, no process is running that could record it. Instead, the next process that
// writes the key's document classifies the ticks that have passed, according to whether the key was
// held or paused at the time. Readers do the same in memory (settle.go).
//
// If the ledger is lost, it is rebuilt from the records in the document. This can lose missed
// ticks, but never reports false ones.

// Ledger tracks a key's ticks (scheduled times) whose runs have not completed.
type Ledger struct {
	Token     int64      `json:"token"`               // token of the last run that the ledger has processed
	Calendars []Calendar `json:"schedules,omitempty"` // one per schedule; only the last can be active
	unknown   unknown
}

// Calendar tracks a key's incomplete ticks for one schedule in one time zone. Its times are Unix
// seconds.
type Calendar struct {
	Schedule    string    `json:"schedule"`
	Zone        string    `json:"zone"`
	Latest      int64     `json:"latest"`            // the latest time at which the schedule is known to have been active
	Until       int64     `json:"until"`             // ticks up to this time have been classified
	Over        bool      `json:"over,omitempty"`    // true if the key no longer uses this schedule
	ManualTicks []int64   `json:"by_hand,omitempty"` // ticks after Latest that were followed by a manual (unscheduled) run
	Open        stretches `json:"open,omitempty"`

	// Since is when the store first saw the schedule. Only later ticks are eligible for catch-up.
	// Zero means no restriction.
	Since   int64 `json:"since,omitempty"`
	unknown unknown
}

// These constants limit the size of a Ledger, the list of a key's ticks that have not run to
// completion. When a limit is exceeded, the oldest entries are dropped even if they have not
// expired.
const (
	maxGaps      = 200                 // ranges of missed ticks
	maxOthers    = health.MaxStretches // ranges per status, for statuses other than missed
	maxCalendars = 6
)

// current returns the part of the ledger that covers the key's current schedule, or nil.
func (l *Ledger) current() *Calendar {
	if n := len(l.Calendars); n > 0 && !l.Calendars[n-1].Over {
		return &l.Calendars[n-1]
	}
	return nil
}

// readable reports whether this host can parse every schedule and time zone in the ledger.
func (l *Ledger) readable() bool {
	return !slices.ContainsFunc(l.Calendars, func(c Calendar) bool { return c.cron() == nil })
}

// find returns the calendar for the given schedule, even if it is inactive. It returns nil if there
// is none.
func (l *Ledger) find(expr, zone string) *Calendar {
	if i := slices.IndexFunc(l.Calendars, func(c Calendar) bool { return c.is(expr, zone) }); i >= 0 {
		return &l.Calendars[i]
	}
	return nil
}

// begin makes expr the active schedule, and tracks its ticks that are later than the Unix time
// `after`. No other schedule may be active.
func (l *Ledger) begin(expr, zone string, after int64) *Calendar {
	c := Calendar{Schedule: expr, Zone: zone, Since: after}
	if i := slices.IndexFunc(l.Calendars, func(c Calendar) bool { return c.is(expr, zone) }); i >= 0 {
		c = l.Calendars[i]
		l.Calendars = slices.Delete(l.Calendars, i, i+1)
	}

	c.Over, c.Until = false, max(c.Until, after)
	l.Calendars = append(l.Calendars, c)

	return l.current()
}

// trimTicks drops ranges of ticks that ended before the given Unix time, and limits their number.
func (l *Ledger) trimTicks(before int64) {
	kept := map[entry]int{}

	for i := len(l.Calendars) - 1; i >= 0; i-- {
		c := &l.Calendars[i]
		for j, s := range slices.Backward(c.Open) {
			kept[s.entry]++

			most := maxOthers
			if s.entry == missed {
				most = maxGaps
			}
			expired, tooMany := s.last < before, kept[s.entry] > most
			// A run that starts early can finish before its scheduled time. Its tick is stored as
			// `ended` so that it is not later classified as missed. Ticks up to c.Until are already
			// classified, and no longer need that entry.
			settled := s.entry == ended && s.last <= c.Until
			if expired || tooMany || settled {
				c.Open = slices.Delete(c.Open, j, j+1)
			}
		}
	}
}

// trim is like trimTicks, but also drops calendars.
func (l *Ledger) trim(before int64) {
	l.trimTicks(before)

	// A calendar is spare if the key no longer uses its schedule and c.Open is empty. Keep it until
	// it expires, because the schedule may be used again. If there are too many calendars, evict
	// the spare ones first.
	spare := func(c Calendar) bool { return c.Over && len(c.Open) == 0 }
	l.Calendars = slices.DeleteFunc(l.Calendars, func(c Calendar) bool { return spare(c) && c.Until < before })

	for len(l.Calendars) > maxCalendars {
		i := max(0, slices.IndexFunc(l.Calendars, spare))
		l.Calendars = slices.Delete(l.Calendars, i, i+1)
	}
}

func (l *Ledger) visit(tree object, f visitor) {
	f(reflect.TypeFor[Ledger](), &l.unknown, tree)

	for i := range l.Calendars {
		f(reflect.TypeFor[Calendar](), &l.Calendars[i].unknown, element(tree, "schedules", i))
	}
}

// is reports whether expr and zone produce the same ticks as c. An empty zone matches, because
// version 0.2.0 did not record zones.
func (c *Calendar) is(expr, zone string) bool {
	if zone == "" {
		zone = c.Zone
	}
	return schedule.SameTicks(c.Schedule, c.Zone, expr, zone)
}

// cron returns the parsed schedule, or nil if this host cannot parse it.
func (c *Calendar) cron() *schedule.Schedule { return schedule.Recorded(c.Schedule, c.Zone) }

// ahead reports whether c is active and tick is one of its scheduled times after c.Until (not yet
// classified). A run can request such a tick if its host starts the job early, or if the run names
// a future tick explicitly.
func (c *Calendar) ahead(tick int64) bool {
	return !c.Over && tick > c.Until && c.cron().Has(time.Unix(tick, 0))
}

// entry is the status of a tick, stored as a letter, such as 'm' for missed. When a run for the
// tick starts, the letter becomes upper case ('M') until the run completes. If the run releases its
// lease without starting the job, changing back to lower case restores the previous status.
type entry rune

const (
	absent  entry = 0 // the tick's run completed, or the tick was never due
	missed  entry = 'm'
	skipped entry = 's'
	paused  entry = 'p'
	ended   entry = 'e' // the tick's run completed before the scheduled time

	// Whether a tick is running or due depends on the current time, so these two statuses are
	// computed on each read and never stored.
	running entry = -1
	due     entry = -2
)

func (e entry) started() entry   { return entry(unicode.ToUpper(rune(e))) }
func (e entry) unstarted() entry { return entry(unicode.ToLower(rune(e))) }

// fate converts a tick's stored status to the status shown in reports. It returns "" if reports
// omit the tick.
func (e entry) fate() core.Fate {
	switch e {
	case missed:
		return core.TickMissed
	case skipped:
		return core.TickSkipped
	case paused:
		return core.TickPaused
	case missed.started(), skipped.started(), paused.started():
		return core.TickInterrupted
	case running:
		return core.TickRunning
	case due:
		return core.TickDue
	}
	return ""
}
