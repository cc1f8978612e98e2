package main

import (
	"fmt"
	"regexp"
	"time"
)

// scenario returns a sampler for a tool that exits with the code refused if the lock is held.
type scenario func(t tb, wrap wrapper, refused int) func() time.Duration

// start compares lockrun with flock.
func (b *bench) start() {
	columns := []string{"case", "lockrun", "`flock -n`", "ratio", "goal"}
	if b.against != "" {
		columns = append(columns, b.against)
	}
	b.header(columns...)
	for _, c := range []struct {
		name, store, goal string
		samples           int
		scenario          scenario
	}{
		{"run", "SQLite", "2.0", b.runs, wholeRun},
		{"run", "Redis", "2.0", b.runs, wholeRun},
		{"skip", "SQLite", "2.5", b.runs, skip},
		{fmt.Sprint(b.burst, " contenders"), "SQLite", "4.0", b.rounds, b.contenders},
	} {
		b.row(c.name+", "+c.store, func(t tb) string {
			ours := func(program string) func() time.Duration {
				return c.scenario(t, lockrunOn(t, program, storeURL(t, c.store)), 75)
			}
			theirs := c.scenario(t, flock(t, "-n"), 1)
			if b.against == "" {
				m := inTurns(c.samples, ours(b.lockrun), theirs)
				return cells(versus(m[0], m[1]), c.goal)
			}
			m := inTurns(c.samples, ours(b.lockrun), theirs, ours(b.against))
			return cells(versus(m[0], m[1]), c.goal, show(m[2]))
		})
	}
	b.row("`lockrun version`", func(t tb) string {
		m := inTurns(b.runs, timed(t, []string{b.lockrun, "version"}, 1, 0), wholeRun(t, flock(t, "-n"), 1))
		return versus(m[0], m[1])
	})
	b.row("package initialization", func(t tb) string {
		return show(inTurns(b.runs/10, func() time.Duration { return b.initTime(t) })[0])
	})
}

func wholeRun(t tb, wrap wrapper, _ int) func() time.Duration {
	return timed(t, wrap.around("/bin/true"), 1, 0)
}

func skip(t tb, wrap wrapper, refused int) func() time.Duration {
	hold(t, wrap)
	return timed(t, wrap.around("/bin/true"), 1, refused)
}

// contenders starts many processes for one free key, and waits until all but the winner have been refused.
func (b *bench) contenders(t tb, wrap wrapper, refused int) func() time.Duration {
	h := newHolder(t, wrap)
	return func() time.Duration {
		began := time.Now()
		h.start(b.burst)
		h.wait(b.burst-1, refused)
		took := time.Since(began)
		h.finish()
		h.wait(1, 0)
		return took
	}
}

var initLine = regexp.MustCompile(`(?m)^init .* ([0-9.]+) ms clock`)

// initTime is what the linked packages add to every start, whichever store is used.
func (b *bench) initTime(t tb) (sum time.Duration) {
	for _, m := range initLine.FindAllStringSubmatch(output(t, "env", "GODEBUG=inittrace=1", b.lockrun, "version"), -1) {
		d, err := time.ParseDuration(m[1] + "ms")
		must(t, err)
		sum += d
	}
	return sum
}
