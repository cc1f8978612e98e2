package sim

import "time"

// Only the third and later standbys of a tick wait in reserve. crowd rarely generates that many, so
// this file adds them deliberately.

// standbys adds n standbys that run line, almost simultaneously or one after another. ofFirst
// supplies the faults of the first two.
func (g *generator) standbys(line Run, n int, ofFirst func(arrival time.Duration) Mishap) {
	apart := pick(g.Rand, time.Millisecond, time.Second)

	line.At = time.Second
	for i := range n {
		line.At += g.upTo(apart)
		line.Host, line.Mishap = g.host(), Mishap{}
		if i < 2 {
			line.Mishap = ofFirst(line.At)
		}
		g.add(line)
	}
}

// reservesAtAnEnd lets a job exit or be killed while reserve standbys wait. The two queued standbys
// may also die, before the job or together with it.
func (g *generator) reservesAtAnEnd() {
	end := 10*time.Second + g.upTo(time.Minute)
	line := Run{RunID: g.runID(0), TTL: 12 * time.Second, Wait: pick(g.Rand, 0, 30*time.Second), Standby: time.Hour,
		Job: g.upTo(20 * time.Second), Fails: g.uses("fails")}

	first := line
	first.Job = end
	if harm := pick(g.Rand, "", Kill, KillLockrun, Term); harm != "" {
		first.Job, first.Mishap = 2*end, Mishap{Harm: harm, After: end}
	}
	if g.IntN(4) == 0 { // all standbys wait for the job of an earlier tick
		first.RunID, line.Wait = g.runID(1), time.Hour
	}
	g.add(first)

	harm := pick(g.Rand, "", Kill, Kill, Term)
	g.standbys(line, 3+g.IntN(4), func(arrival time.Duration) Mishap {
		if harm == "" {
			return Mishap{}
		}
		return Mishap{Harm: harm, After: end - arrival - g.upTo(pick(g.Rand, 20*time.Millisecond, 5*time.Second))}
	})
}

// reservesInAnOutage ends a job during an outage that is longer than its lease but shorter than a
// reserve standby's polling interval. The two queued standbys are dead, so the first reserve
// standby to poll after the outage could start immediately.
func (g *generator) reservesInAnOutage() {
	const begins = time.Minute

	line := Run{RunID: g.runID(0), TTL: 12 * time.Second, Standby: time.Hour, Job: begins + time.Second}
	g.add(line)
	g.add(Outage{At: begins, For: 13*time.Second + g.upTo(3*time.Second), Silent: g.IntN(4) > 0})

	g.standbys(line, 12, func(arrival time.Duration) Mishap { return Mishap{Harm: Kill, After: begins - arrival} })
}
