package sim

import "slices"

// This file checks that a move starts no period twice if all hosts share one crontab. It reads only
// the plan and the jobs' starts, and must not use remembered.go: if a rule is too narrow in both
// the product and that model, only this check fails.

// checkOneFile requires that the line has --attempts, no Install is forced, and no request fails.
func (w *world) checkOneFile() {
	for _, r := range w.runs {
		for _, earlier := range w.runs {
			if !w.wouldRepeat(r, earlier) {
				continue
			}

			exemptions := w.moveExemptions(r, earlier)
			if r.started() {
				w.violateUnless(exemptions, PeriodOnce, "%s starts %s, although %s has started %s", r.name, r.RunID, earlier.name, earlier.RunID)
			} else if firstOf(exemptions) == "" {
				w.observePrevented(r, earlier)
			}
		}
	}
}

// wouldRepeat reports whether r's job must not start because of earlier, which has started a tick
// of the same period on another schedule.
func (w *world) wouldRepeat(r, earlier *run) bool {
	precedes := earlier.job.ran.from < min(r.job.ran.from, r.life.to)
	if !precedes || r.RunID == "" || r.Schedule == earlier.Schedule || w.arrivalOf(r) == nil || w.arrivalOf(earlier) == nil {
		return false
	}

	own, other := calendarOf(r.Schedule), calendarOf(earlier.Schedule)
	p := min(own.period, other.period)
	samePeriod := p != noPeriod && p.of(own.local(r.tick().at)) == p.of(other.local(earlier.tick().at))

	succeeds := !earlier.Fails && earlier.Mishap == Mishap{}
	return samePeriod && r.obeysTwins() && (succeeds || r.Attempts == 1)
}

// arrivalOf returns the Install that last gave r's host the schedule of r. It returns nil if there
// is none, as in a plan that Shrink has reduced too far.
func (w *world) arrivalOf(r *run) *install {
	for _, i := range slices.Backward(w.installs) {
		if i.host == r.host && i.At < r.At && i.To == r.Schedule && i.From != i.To {
			return i
		}
	}
	return nil
}

// moveExemptions returns the documented reasons why r may repeat the period of earlier.
func (w *world) moveExemptions(r, earlier *run) []exemption {
	own, other := calendarOf(r.Schedule), calendarOf(earlier.Schedule)
	tick, earlierTick := r.tick().at, earlier.tick().at
	exemptions := []exemption{
		exemptIf(own.frequency() != other.frequency(), newFrequency),
		exemptIf(own.hasNearer(earlierTick, tick) || other.hasNearer(tick, earlierTick), overHalfAPeriod),
	}

	var introductions []*install // the first Install of each schedule
	for _, i := range w.installs {
		isKnown := slices.ContainsFunc(introductions, func(o *install) bool { return o.To == i.To })
		if i.At < r.life.to && i.To != "" && !isKnown {
			introductions = append(introductions, i)
		}
	}

	// A new line that is no move cannot separate its own schedule from those that follow it.
	older := slices.IndexFunc(introductions, func(i *install) bool { return i.To == r.Schedule || i.To == earlier.Schedule })
	for _, i := range introductions[older+1:] {
		exemptions = append(exemptions, exemptIf(i.From == "" && !w.continuesLastJob(i), otherDescription))
	}
	return append(exemptions, exemptIf(w.involvesOldSchedule(r, earlier, introductions), fifthSchedule))
}

// involvesOldSchedule reports whether r or earlier has a schedule from before the newest four, or a
// host has changed its line from or to such a schedule, which can displace or replace those four.
func (w *world) involvesOldSchedule(r, earlier *run, introductions []*install) bool {
	n := len(introductions) - 4
	if n <= 0 {
		return false
	}

	isOld := func(schedule string) bool {
		return slices.ContainsFunc(introductions[:n], func(i *install) bool { return i.To == schedule })
	}
	recent := span{introductions[n+1].At, r.life.to} // since the first two of the four have existed
	revives := func(i *install) bool { return recent.has(i.At) && i.From != i.To && (isOld(i.From) || isOld(i.To)) }

	return isOld(r.Schedule) || isOld(earlier.Schedule) || slices.ContainsFunc(w.installs, revives)
}

// continuesLastJob reports whether i has the description of the job that ended last before it, and
// of any job that ran concurrently with that job or with i.
func (w *world) continuesLastJob(i *install) bool {
	recent := span{to: i.life.to}
	for _, r := range w.runs {
		if r.started() && r.life.to < i.At && r.Mishap == (Mishap{}) {
			recent.from = max(recent.from, r.job.ran.from)
		}
	}

	differs := func(r *run) bool { return r.job.ran.meets(recent) && r.About != i.About }
	return recent.from > 0 && i.About != "" && !slices.ContainsFunc(w.runs, differs)
}
