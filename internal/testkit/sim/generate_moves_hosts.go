package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file turns the editions of a source crontab into the steps of its hosts.

// crontabHost adds the Installs and runs of a host. It misses each edition with a probability of
// misses percent, and may then be down for a while and apply the source later. A new host may
// replace it, with the current edition or an old one.
func (g *mover) crontabHost(host string, source []edition, misses int) {
	end := g.from + g.busy

	var times []time.Duration
	var down span
	for _, e := range source[1:] {
		if g.IntN(100) >= misses {
			times = append(times, e.at+g.upTo(10*time.Minute))
			continue
		}

		if g.either() {
			down = span{e.at - g.upTo(g.period), e.at + g.upTo(g.period)}
		}
		if g.IntN(3) == 0 {
			times = append(times, max(e.at, down.to)+g.upTo(2*g.period))
		}
	}
	if g.either() {
		times = append(times, g.from+g.upTo(g.busy))
	}
	slices.Sort(times)

	has, since := source[0].lines, g.from
	if g.plan.OneFile || g.either() {
		since = g.installTime(since, nil)
		g.install(host, since, nil, source[0])
	}

	replacements := pick(g.Rand, 0, 30, 30, 100) // in percent
	for _, at := range times {
		if at = g.installTime(max(at, since), has); at > end {
			break
		}

		g.cron(host, has, span{since, at}, down)

		written := slices.DeleteFunc(slices.Clone(source), func(e edition) bool { return e.at >= at })
		e, isOutdated := written[len(written)-1], misses > 0 && g.either()
		switch {
		case g.IntN(100) < replacements:
			host, has = host+"'", nil
			if isOutdated {
				e = edition{lines: pick(g.Rand, written...).lines}
			}
		case isOutdated:
			e = edition{lines: has}
		}

		g.install(host, at, has, e)
		has, since = e.lines, at
	}
	g.cron(host, has, span{since, end}, down)
}

// installTime returns a time from at on, when no other Install is active. Some coincide with a run
// of one of lines.
func (g *mover) installTime(at time.Duration, lines []cronLine) time.Duration {
	const apart = 2 * time.Minute

	if len(lines) > 0 && g.IntN(10) == 0 {
		at = calendarOf(lines[0].String()).next(at) + g.upTo(2*time.Second)
	}
	for slices.ContainsFunc(g.installs, span{at - apart, at + apart}.has) {
		at += apart
	}

	g.installs = append(g.installs, at)
	return at
}

func (g *mover) install(host string, at time.Duration, had []cronLine, e edition) {
	join := func(lines []cronLine) string {
		var schedules []string
		for _, l := range lines {
			schedules = append(schedules, l.String())
		}
		return strings.Join(schedules, lineSeparator)
	}

	i := Install{At: at, Host: host, From: join(had), To: join(e.lines), Attempts: g.options.Attempts, Force: e.forced}
	if len(e.lines) > 0 {
		i.About = e.lines[0].about
	}
	if g.faulty {
		i.Mishap = g.mishap()
	}
	g.add(i)

	if len(had) == 1 && g.IntN(10) == 0 { // the period's run may have succeeded, but the last run has not
		r := g.retry(host, had[0], at-90*time.Second)
		r.Rerun, r.Fails = true, true
		g.add(r)
	}
	if len(e.lines) == 1 && g.IntN(4) == 0 {
		g.add(g.retry(host, e.lines[0], at+time.Minute+g.upTo(g.period/4)))
	}
}

// cron adds the runs of lines during the period, except while the host is down.
func (g *mover) cron(host string, lines []cronLine, during, down span) {
	for _, l := range lines {
		for _, tick := range calendarOf(l.String()).ticks(during) {
			if down.has(tick) {
				continue
			}

			r := g.runOf(host, l, tick+g.upTo(2*time.Second))
			if g.uses("drains") && g.IntN(3) == 0 {
				r.Holder, r.CatchUp = fmt.Sprint("web", len(g.plan.Steps)), 0
				g.add(Drain{At: tick - 10*time.Second, Holder: r.Holder, For: 30 * time.Second})
			}
			g.add(r)

			if g.uses("retries") && g.IntN(3) == 0 {
				g.add(g.retry(host, l, min(r.At+g.upTo(pick(g.Rand, 2*time.Minute, g.period)), during.to)))
			}
		}
	}
}

func (g *mover) runOf(host string, l cronLine, at time.Duration) Run {
	r := g.options
	r.At, r.Host, r.Schedule, r.About = at, host, l.String(), l.about
	r.Fails = g.uses("fails") || g.IntN(10) == 0

	switch {
	case g.uses("crashes") && g.either():
		r.Job, r.Mishap = 70*time.Second, Mishap{Harm: pick(g.Rand, Kill, KillLockrun, Term), After: g.upTo(65 * time.Second)}
	case g.faulty:
		r.Mishap = g.mishap()
	}
	return r
}

// retry returns the run that lockrun retry starts for l.
func (g *mover) retry(host string, l cronLine, at time.Duration) Run {
	r := g.runOf(host, l, at)
	r.RunID, r.Standby, r.CatchUp, r.Rerun = nameOf(calendarOf(r.Schedule).latest(at)), 0, 0, g.IntN(5) == 0
	if r.Attempts > 0 && g.IntN(4) == 0 {
		r.Attempts++
	}
	return r
}

// incidents adds pauses, outages, reports and prune commands around the plan's runs and Installs.
func (g *mover) incidents() {
	for _, step := range g.plan.Steps {
		at := step.start()
		if g.IntN(5) == 0 {
			g.add(Command{At: at + g.upTo(pick(g.Rand, 5*time.Minute, g.period/2)), Verb: Status})
		}

		switch {
		case g.IntN(4) > 0:
		case g.uses("pauses"):
			g.add(Command{At: at - g.upTo(20*time.Second), Verb: Pause, All: g.either(), For: g.upTo(2 * time.Minute)})
		case g.faulty && g.uses("outages"):
			g.add(Outage{At: at - time.Second + g.upTo(2*time.Second), Store: g.IntN(len(g.plan.Stores)), For: g.upTo(20 * time.Second),
				Silent: g.either(), ReadOnly: g.IntN(4) == 0})
		case g.IntN(20) == 0:
			g.add(Command{At: at + time.Hour, Verb: Prune})
		}
	}
}
