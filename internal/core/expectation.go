package core

import (
	"context"
	"time"
)

// Expecter stores the schedules that hosts have installed, so that reports need not wait for a run
// to learn them. An expectation alone never affects a run, but a move does; see [Remembered].
type Expecter interface {
	// Expect makes the store expect each job's schedule from now on, and records or drops its key's
	// remembered schedules. It writes nothing for a job that changes neither.
	// [backends.Options.Timeout] bounds each request, and Expect gives up at the first error.
	Expect(ctx context.Context, jobs []InstalledJob) error

	// PreviewMoves returns, by key, the moves that Expect would record for jobs that are installed
	// at now. It writes nothing.
	PreviewMoves(ctx context.Context, jobs []InstalledJob, now time.Time) (map[string]Move, error)
}

// InstalledJob is a scheduled job in a host's crontab.
type InstalledJob struct {
	Key, About     string
	Schedule, Zone string // see Request
	Splay          time.Duration
	Attempts       int

	// Changed means that the host's own line had another schedule until now. Only then may the job
	// return to a schedule that its key has used before, because the host may be out of date. Any
	// host may restore the schedule of the key's last run.
	Changed bool

	// Previous holds the schedule of each line that the host had for the key until now.
	Previous []ZonedSchedule

	// MayMove means that the host has only one line for the key, that its settings are certain, and
	// that the change is not forced. Either the line is new and replaces no unlocked line, or it
	// replaces the host's only line for the key, which had certain settings and the same first store.
	MayMove bool

	// Shared means that the host now has the key on two schedules, so that neither is expected.
	Shared bool
}

// ZonedSchedule returns the job's schedule and zone.
func (j InstalledJob) ZonedSchedule() ZonedSchedule {
	return ZonedSchedule{Schedule: j.Schedule, Zone: j.Zone}
}

// Expectation is a schedule that the store was told to expect.
type Expectation struct {
	Schedule, Zone, About string
	Splay                 time.Duration

	Since  time.Time // later ticks of this schedule are due
	Cutoff time.Time // later ticks of earlier schedules are not due
}
