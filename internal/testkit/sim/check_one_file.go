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

	var all introductions
	for _, i := range w.installs {
		if i.At < r.life.to && i.To != "" && !all.has(i.To) {
			all = append(all, i)
		}
	}

	a, b := all.index(r.Schedule), all.index(earlier.Schedule)
	older := min(a, b)
	for n := 1; n < len(all); n++ {
		if line := all[n]; line.From == "" && !w.continuesLastJob(line) {
			// The key may not know the schedules from before the line. A move from one of them then
			// displaces every schedule but its target.
			displaces := func(i *install) bool {
				loses := func(known *install) bool { return known.At < i.At && known.To != i.To }
				return i.At < r.life.to && i.To != "" && i.From != i.To && w.movesFrom(i, all, n) && (loses(all[a]) || loses(all[b]))
			}
			exemptions = append(exemptions, exemptIf(older < n || slices.ContainsFunc(w.installs, displaces), otherDescription))
		}
	}
	return append(exemptions, exemptIf(w.involvesOldSchedule(r, older, all), fifthSchedule))
}

// introductions lists the first Install of each schedule, oldest first.
type introductions []*install

func (all introductions) index(schedule string) int {
	return slices.IndexFunc(all, func(i *install) bool { return i.To == schedule })
}

func (all introductions) has(schedule string) bool { return all.index(schedule) >= 0 }

// involvesOldSchedule reports whether all[older] is from before the newest four schedules, or an
// Install has left or regained such a schedule, which can displace or replace those four.
func (w *world) involvesOldSchedule(r *run, older int, all introductions) bool {
	n := len(all) - 4
	if n <= 0 {
		return false
	}

	recent := span{all[n+1].At, r.life.to} // since the first two of the four have existed
	revives := func(i *install) bool {
		return recent.has(i.At) && i.From != i.To && (w.movesFrom(i, all, n) || all[:n].has(i.To))
	}
	return older < n || slices.ContainsFunc(w.installs, revives)
}

// movesFrom reports whether i may move the job from one of the n oldest schedules. A new line with a
// new schedule moves it from that of the last job, if it has that job's description.
func (w *world) movesFrom(i *install, all introductions, n int) bool {
	if i.From != "" {
		return all[:n].has(i.From)
	}

	isOrigin := func(r *run) bool { return r.About == i.About && all[:n].has(r.Schedule) }
	return slices.Contains(all, i) && slices.ContainsFunc(w.lastJobs(i), isOrigin)
}

// continuesLastJob reports whether i has the description of each job that may be the last before it.
func (w *world) continuesLastJob(i *install) bool {
	last := w.lastJobs(i)
	return len(last) > 0 && i.About != "" && every(last, func(r *run) bool { return r.About == i.About })
}

// lastJobs returns the job that ended last before i, and any job that ran concurrently with that job
// or with i. It returns nil if no job had ended.
func (w *world) lastJobs(i *install) []*run {
	recent := span{to: i.life.to}
	for _, r := range w.runs {
		if r.started() && r.life.to < i.At && r.Mishap == (Mishap{}) {
			recent.from = max(recent.from, r.job.ran.from)
		}
	}

	if recent.from == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.runs), func(r *run) bool { return !r.job.ran.meets(recent) })
}
