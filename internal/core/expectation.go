package core

import (
	"context"
	"time"
)

// Expecter stores the schedules that hosts have installed, so that reports need not wait for a run
// to learn them. No rule that grants, refuses or catches up a run reads them.
type Expecter interface {
	// Expect makes the store expect each job's schedule from now on. It writes nothing for a job
	// whose schedule it expects already. [backends.Options.Timeout] bounds each request, and Expect
	// gives up at the first error.
	Expect(ctx context.Context, jobs []InstalledJob) error
}

// InstalledJob is a scheduled job in a host's crontab.
type InstalledJob struct {
	Key, About     string
	Schedule, Zone string // see Request
	Splay          time.Duration

	// Changed means that the host's own line had another schedule until now. Only then may the job
	// return to a schedule that its key has used before, because the host may be out of date. Any
	// host may restore the schedule of the key's last run.
	Changed bool
}

// Expectation is a schedule that the store was told to expect.
type Expectation struct {
	Schedule, Zone, About string
	Splay                 time.Duration

	Since  time.Time // later ticks of this schedule are due
	Cutoff time.Time // later ticks of earlier schedules are not due
}
