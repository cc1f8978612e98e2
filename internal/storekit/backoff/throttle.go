package backoff

import (
	"context"
	"time"
)

const (
	// Window is the period in which a rejected password is sent at most maxAttempts times, because
	// servers lock accounts.
	Window      = 2 * time.Minute
	maxAttempts = 3

	// leadTime is how long before a deadline an attempt may be made ahead of schedule. Because of
	// Limit, a retry loop makes that attempt with at least half of leadTime left for connecting,
	// authenticating and the request itself.
	leadTime = 3 * time.Second

	// Postponement is how much an attempt ahead of schedule delays the next one: if it has filled
	// the window, the attempt that was due after 110 seconds is made after 120.
	Postponement = 10 * time.Second
)

// schedule lists the delay after each rejection; the last delay repeats. The second attempt allows
// for a server that was still starting, and the third for a server that receives a new password
// later than this host.
var schedule = []time.Duration{10 * time.Second, 100 * time.Second, time.Minute}

// Throttle decides when a rejected password may be sent again. The zero value allows an attempt. A
// Throttle is not safe for concurrent use.
type Throttle struct {
	count  int
	recent [maxAttempts]time.Time // the latest rejections, newest first
	due    time.Time              // time of the next scheduled attempt
	early  bool                   // the latest attempt was ahead of schedule
}

// Allows reports whether the password may be sent now. Between two scheduled attempts, it allows
// one more shortly before the nearest deadline of ctx, provided that the window has room for it.
func (t *Throttle) Allows(ctx context.Context) bool {
	now := time.Now()

	switch {
	case now.Sub(t.recent[maxAttempts-1]) < Window:
		return false
	case !now.Before(t.due):
		return true
	case t.early:
		return false
	}

	// If the deadline was already close at the last rejection, give the server most of that time to
	// recover.
	left, found := timeLeft(ctx)
	return found && left <= min(leadTime, now.Sub(t.recent[0])/2)
}

// Rejected records that the server has rejected the password.
func (t *Throttle) Rejected() {
	now := time.Now()

	t.early = now.Before(t.due)
	if !t.early {
		t.due = now.Add(schedule[min(t.count, len(schedule)-1)])
	}

	t.count++
	copy(t.recent[1:], t.recent[:])
	t.recent[0] = now
}

// SkipFirstDelay makes the second attempt due immediately. It has no effect on later attempts.
func (t *Throttle) SkipFirstDelay() {
	if t.count == 1 {
		t.due = time.Time{}
	}
}
