package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// maxSkew is the largest tolerated difference between the bounds of the members' clocks. Leases are
// safe with any skew, but tick names, pause expiry and record ages need the real time.
const maxSkew = 10 * time.Second

// Blur implements [backends.Blurred]. It returns the largest clock uncertainty observed so far.
func (q *Store) Blur() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	return q.blur
}

// bounds derives a lower and an upper bound for the time from the clocks of at least a majority.
//
// A majority of all members is at or above low, and a majority is at or below high. Because
// majorities overlap, low from one read never exceeds high from another, whichever members
// responded, except by the time elapsed between the reads. Leases rely on this: they start at high,
// and other runs check their expiry against low. If three of three members respond, both bounds are
// the median clock.
func (q *Store) bounds(answers map[int]reading) (low, high time.Time) {
	var times []time.Time
	for _, a := range answers {
		times = append(times, a.now)
	}
	slices.SortFunc(times, time.Time.Compare)

	return times[len(times)-q.majority()], times[q.majority()-1]
}

// clock returns the midpoint of the bounds. It fails if they are more than maxSkew apart, because
// it cannot determine which clock is wrong.
func (q *Store) clock(answers map[int]reading) (time.Time, error) {
	low, high := q.bounds(answers)
	skew := max(0, high.Sub(low))
	if skew > maxSkew {
		return time.Time{}, &backends.Error{
			Err:    fmt.Errorf("cannot determine the time: %d of %d servers responded, and their clocks differ by %v", len(answers), len(q.stores), skew.Round(time.Second)),
			Remedy: "run NTP on all servers, and start any servers that are down",
		}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.blur = max(q.blur, skew/2)

	return low.Add(skew / 2), nil
}
