package survey

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

// Gaps remembers which ranges of missed ticks (gaps) have been reported, so that a log does not
// repeat them at every poll. A gap is reported when it first appears. If more ticks are missed
// after that, the gap is reported once more when it has stopped growing.
type Gaps struct {
	told map[string]time.Time // the last missed tick that was reported, by key
}

// News returns the key's gaps (ranges of missed scheduled runs) that need to be reported, oldest
// first, and marks them as reported.
func (g *Gaps) News(e *core.Entry) (news []backends.Record) {
	for _, gap := range slices.Backward(e.Missed()) {
		told := g.told[e.Key]
		isNew, hasGrown := gap.StartedAt.After(told), gap.EndedAt.After(told)
		if isNew || (hasGrown && isOver(e, gap)) {
			news = append(news, gap)
			g.MarkReported(gap)
		}
	}

	return news
}

// MarkReported marks the missed ticks in r as already reported.
func (g *Gaps) MarkReported(r backends.Record) {
	if g.told == nil {
		g.told = map[string]time.Time{}
	}
	if r.Outcome == backends.Missed && r.EndedAt.After(g.told[r.Key]) {
		g.told[r.Key] = r.EndedAt
	}
}

// isOver reports whether gap, a series of missed ticks, has stopped growing. That is the case if
// the job has run or been paused since the last missed tick, and no tick is currently due.
func isOver(e *core.Entry, gap backends.Record) bool {
	if slices.ContainsFunc(e.Ticks, func(s core.Stretch) bool { return s.Fate == core.TickDue }) {
		return false
	}

	ranSince := func(r backends.Record) bool { return r.Token != 0 && r.StartedAt.After(gap.EndedAt) }
	return e.States[0].State != backends.Free || slices.ContainsFunc(e.Recent, ranSince)
}
