package core

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// ZonedSchedule is a cron expression and the time zone in which it is evaluated. It is stored.
type ZonedSchedule struct {
	Schedule string `json:"schedule"`
	Zone     string `json:"zone"`
}

// Same reports whether s and other have the same ticks.
func (s ZonedSchedule) Same(other ZonedSchedule) bool {
	return schedule.SameTicks(s.Schedule, s.Zone, other.Schedule, other.Zone)
}

// Cron returns the parsed schedule, or nil if this host cannot parse it.
func (s ZonedSchedule) Cron() *schedule.Schedule { return schedule.Recorded(s.Schedule, s.Zone) }

// String quotes the expression, and adds the zone unless the expression names it.
func (s ZonedSchedule) String() string {
	if schedule.HasZone(s.Schedule) {
		return fmt.Sprintf("%q", s.Schedule)
	}
	return fmt.Sprintf("%q (%s)", s.Schedule, s.Zone)
}

// Remembered holds the schedules between which a key's job has moved. It is stored.
type Remembered struct {
	Schedules []ZonedSchedule `json:"schedules"` // oldest first
	MovedAt   int64           `json:"at"`        // the Unix time of the last move on any host

	// Limited means that the newest schedule's line has --attempts. Only then may reports excuse a
	// tick whose twin has started. A run is judged by its own --attempts instead.
	Limited bool `json:"limited,omitempty"`
}

// Index returns the position of s in m.Schedules, or -1. A run without a zone has no position.
func (m *Remembered) Index(s ZonedSchedule) int {
	if i := slices.Index(m.Schedules, s); i >= 0 || s.Zone == "" { // avoid parsing the expressions
		return i
	}
	return slices.IndexFunc(m.Schedules, s.Same)
}

// IsEarlier reports whether s is remembered, but is not the newest schedule.
func (m *Remembered) IsEarlier(s ZonedSchedule) bool {
	i := m.Index(s)
	return i >= 0 && i < len(m.Schedules)-1
}

// Twins reports whether a and b are two remembered schedules, and their ticks are twins.
func (m *Remembered) Twins(a ZonedSchedule, tickA time.Time, b ZonedSchedule, tickB time.Time) bool {
	i, j := m.Index(a), m.Index(b)
	if i < 0 || j < 0 || i == j {
		return false
	}

	cronA, cronB := a.Cron(), b.Cron()
	return cronA != nil && cronB != nil && schedule.Twins(cronA, tickA, cronB, tickB)
}

// Move is a change of a job's schedule that its key remembers.
type Move struct {
	From   ZonedSchedule
	Holder string // of the run that had From, if a new line moves the job

	// Skipped is the new schedule's next tick, if its twin and the key's last run have succeeded,
	// and the store keeps that twin until then. Otherwise it is zero.
	Skipped time.Time
}

// LeftBehind is a host that has started a job on a schedule from which the job had moved.
type LeftBehind struct {
	ZonedSchedule
	Holder string    // "" if nothing names it
	At     time.Time // the tick of that start
}
