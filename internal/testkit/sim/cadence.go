package sim

import "time"

// The schedules that the generator uses.
const (
	everyTenSeconds      = "*/10 * * * * *"
	everyMinute          = "* * * * *"
	everyFiveMinutes     = "*/5 * * * *"
	nightlyAtOne         = "0 1 * * *"
	nightlyAtTwo         = "0 2 * * *"
	nightlyAtHalfPastTwo = "30 2 * * *"
	everySixHours        = "0 */6 * * *"
)

// cadence describes a schedule without lockrun's cron parser: the interval between ticks, and the
// time from the epoch to the first tick.
type cadence struct {
	every time.Duration
	first time.Duration
}

var cadences = map[string]cadence{
	everyTenSeconds:      {every: 10 * time.Second},
	everyMinute:          {every: time.Minute},
	everyFiveMinutes:     {every: 5 * time.Minute},
	nightlyAtOne:         {every: day, first: time.Hour},
	nightlyAtTwo:         {every: day, first: 2 * time.Hour},
	nightlyAtHalfPastTwo: {every: day, first: 150 * time.Minute},
	everySixHours:        {every: 6 * time.Hour},
}

// cadenceOf returns the zero cadence for an unknown schedule.
func cadenceOf(schedule string) cadence { return cadences[schedule] }

// lastTick returns the latest tick at or before t.
func (c cadence) lastTick(t time.Duration) time.Duration {
	return epoch.Add(t-c.first).Truncate(c.every).Sub(epoch) + c.first
}

// early returns how long before a tick a run may start and still belong to that tick.
func (c cadence) early() time.Duration { return min(c.every/4, time.Minute) }

// tickOfStart returns the tick that a run belongs to, given its start time.
func (c cadence) tickOfStart(start time.Duration) time.Duration {
	return c.lastTick(start + c.early() - 1)
}
