package sim

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"
)

// never is later than the end of any simulation, yet small enough to add to without overflow.
const never = 100 * 365 * 24 * time.Hour

// span is the half-open time interval [from, to).
type span struct{ from, to time.Duration }

func (s span) has(t time.Duration) bool { return s.from <= t && t < s.to }
func (s span) meets(o span) bool {
	return s.from <= o.to && o.from <= s.to && s.from < never && o.from < never
}
func (s span) longer(d time.Duration) span { return span{s.from, s.to + d} }
func (s span) length() time.Duration       { return s.to - s.from }

// gaps returns the parts of whole that no span covers, in order.
func gaps(whole span, spans []span) (free []span) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.from, b.from) })

	from := whole.from
	for _, s := range append(spans, span{never, never}) {
		if to := min(s.from, whole.to); to > from {
			free = append(free, span{from, to})
		}
		from = max(from, s.to)
	}

	return free
}

func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)+1))
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }
