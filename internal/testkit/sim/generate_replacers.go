package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// generateReplacers returns a plan in which hosts start one line with --replace at nearly the same
// time. Equal latencies hide most races, so some hosts are far from the stores, and whole requests
// of the near hosts fit between two of theirs. The plan has no faults, which would excuse a loss.
func generateReplacers(seed uint64) Plan {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 3)), odds: map[string]int{}, plan: Plan{Seed: seed}, from: 2 * time.Second}

	g.plan.Stores = []Store{g.store()}
	for _, role := range []storeset.Role{0, storeset.Fallback} {
		if g.IntN(5) < 2 {
			s := g.store()
			s.Role, s.Local = role, role == storeset.Fallback && g.IntN(4) == 0
			g.plan.Stores = append(g.plan.Stores, s)
		}
	}

	line := g.replacingLine()
	if g.IntN(4) == 0 { // an earlier run is still working
		earlier := line
		earlier.Schedule, earlier.RunID, earlier.Attempts, earlier.Rerun = "", "", 0, false
		earlier.Replace, earlier.Job = g.either(), 20*time.Second
		g.add(earlier)
	}

	far := 5*time.Millisecond + g.upTo(55*time.Millisecond)
	g.busy = pick[time.Duration](g.Rand, 4, 10, 20, 40) * far
	severalIDs := line.RunID != "" && g.IntN(3) == 0

	for i, host := range []string{"a", "b", "c", "d"}[:2+g.IntN(3)] {
		r := line
		r.Host, r.At, r.Far = host, g.moment(), pick(g.Rand, 0, 0, g.upTo(far), far)
		if i == 0 {
			r.At, r.Far = g.from, far
		}
		if severalIDs {
			r.RunID = fmt.Sprint("id", g.IntN(2))
		}
		g.add(r)
	}

	slices.SortStableFunc(g.plan.Steps, func(a, b Step) int { return cmp.Compare(a.start(), b.start()) })
	return g.plan
}

// replacingLine returns the options that all hosts of the plan share.
func (g *generator) replacingLine() Run {
	line := Run{Replace: true, TTL: time.Minute, Job: pick(g.Rand, 300*time.Millisecond, 2*time.Second, 30*time.Second)}
	line.With = pick(g.Rand, "", "", "shop", "shop", "shop=2", "shop cdn")
	line.Wait = pick(g.Rand, 0, 0, 0, time.Hour)
	line.Slots = pick(g.Rand, 0, 0, 0, 0, 2)
	line.Fails = g.IntN(8) == 0

	switch g.IntN(12) {
	case 0:
		line.Hold = g.upTo(5 * time.Second)
	case 1:
		line.Delay = pick(g.Rand, g.upTo(5*time.Second), 2*time.Minute)
	}

	switch g.IntN(3) {
	case 0:
		return line
	case 1:
		line.Schedule = nightlyAtOne
	default:
		line.RunID = "id0"
	}

	line.Rerun = g.IntN(6) == 0
	if !slices.ContainsFunc(g.plan.Stores, func(s Store) bool { return s.Role == storeset.Fallback }) {
		line.Attempts = pick(g.Rand, 0, 0, 1, 1, 2)
	}
	return line
}
