package main

import (
	"fmt"
	"time"
)

// measureGoals compares lockrun with other tools, including cases in which they are faster, and
// prints what a run costs its host.
func measureGoals(b *bench) {
	b.header("case", "lockrun", "baseline", "ratio", "goal")

	b.peerRows()
	b.etcdctlGoals()
	b.processGoals()
	b.libraryGoals()
}

// noGoal is the limit for a row that shows a comparison without a goal.
const noGoal = 0

// goal formats the last cell of a row, and marks it if the goal was not met.
func goal(text string, met bool) string {
	if !met {
		return text + ": **missed**"
	}
	return text
}

// atMost returns the cells for the ratio a/b and its upper limit. It compares the ratio as printed,
// rounded to two decimals.
func atMost[T time.Duration | float64](a, b T, limit float64) string {
	if limit == noGoal {
		return cells(ratio(a, b), "")
	}
	return cells(ratio(a, b), goal(fmt.Sprint("at most ", limit), float64(a)/float64(b) < limit+0.005))
}

// compareCells takes n samples from each side, and returns the cells for both medians, their ratio
// and its limit.
func compareCells(n int, ours, theirs sampler, limit float64) string {
	m := interleave(n, ours, theirs)
	return cells(show(m[0]), show(m[1]), atMost(m[0], m[1], limit))
}

// networkLabel describes a one-way network delay for a row's name.
func networkLabel(delay time.Duration) string {
	if delay == 0 {
		return "over loopback"
	}
	return fmt.Sprintf("at %d ms", delay.Milliseconds())
}
