package quorum

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// maxSkew is how far the clocks that decide may differ. Leases would allow for any skew, but the names of ticks, the ends of
// pauses and the ages of records need the true time.
const maxSkew = 10 * time.Second

// Blur implements backends.Blurred.
func (q *Store) Blur() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	return q.blur
}

// bounds combines the times of a majority, whose clocks may differ.
//
// More than half of all stores are at or above low, and more than half at or below high. So the low of one answer is never above
// the high of another, whichever stores gave them, except for the time that has passed. That is what leases need: they run from
// high, and others judge them by low. If three of three answer, both are the middle clock.
func (q *Store) bounds(answers map[int]reading) (low, high time.Time) {
	var times []time.Time
	for _, a := range answers {
		times = append(times, a.now)
	}
	slices.SortFunc(times, time.Time.Compare)

	return times[len(times)-q.majority()], times[q.majority()-1]
}

// clock returns the time halfway between the bounds. It fails if they are too far apart to tell which clock is wrong.
func (q *Store) clock(answers map[int]reading) (time.Time, error) {
	low, high := q.bounds(answers)
	skew := max(0, high.Sub(low))
	if skew > maxSkew {
		return time.Time{}, &backends.Error{
			Err:    fmt.Errorf("cannot determine the time: %d of %d servers responded, and their clocks differ by %v", len(answers), len(q.of), skew.Round(time.Second)),
			Remedy: "run NTP on all servers, and start any servers that are down",
		}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	q.blur = max(q.blur, skew/2)

	return low.Add(skew / 2), nil
}
