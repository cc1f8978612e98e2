package crontab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/internal/config"
)

// During a rollout, some hosts have the old crontab and others the new one. The checks in this file
// detect jobs that would then run twice.

// rollout matches the entries of the installed crontab with those of the new crontab.
type rollout struct {
	converter
	predecessor, successor map[*entry]*entry // new to installed entry, and the reverse
	gone                   []*entry          // installed entries without a successor

	// Indexes of the installed entries whose key may have changed. byCommand covers the entries
	// whose command was edited or removed, and the goneBy maps cover the entries in gone.
	byCommand                           map[string][]*entry
	goneByKey, goneByTimes, goneByAbout map[string][]*entry

	after     []*entry // the entries of the new crontab
	losesSkip bool     // a job marked "skip" was removed
	hadLock   bool     // the installed crontab has a job with a lock
}

func newRollout(before, after []*entry, o Options) *rollout {
	r := &rollout{converter: converter{Options: o}, predecessor: map[*entry]*entry{}, successor: map[*entry]*entry{}}
	r.pairUp(before, after)
	r.gone = slices.DeleteFunc(slices.Clone(before), func(was *entry) bool { return r.successor[was] != nil })

	keepsCommand := func(was *entry) bool { return r.successor[was] != nil && r.successor[was].command == was.command }
	r.byCommand = keyedBy(slices.DeleteFunc(slices.Clone(before), keepsCommand), func(was *entry) string { return was.command })
	r.goneByKey = keyedBy(r.gone, func(was *entry) string { return was.key })
	r.goneByTimes = keyedBy(r.gone, func(was *entry) string { return was.times })
	r.goneByAbout = keyedBy(r.gone, func(was *entry) string { return was.about })
	r.losesSkip = slices.ContainsFunc(r.gone, (*entry).isSkipped)
	r.after, r.hadLock = after, slices.ContainsFunc(before, (*entry).isLocked)

	return r
}

// keyedBy groups the entries that have a key by name, keeping at most maxCandidates per group.
func keyedBy(entries []*entry, name func(*entry) string) map[string][]*entry {
	groups := map[string][]*entry{}
	for _, e := range entries {
		if e.key != "" && len(groups[name(e)]) < maxCandidates {
			groups[name(e)] = append(groups[name(e)], e)
		}
	}
	return groups
}

// pairUp matches each entry of after with the entry of before that it replaces, trying the most
// reliable criterion first.
func (r *rollout) pairUp(before, after []*entry) {
	for _, criterion := range []struct {
		of        func(*entry) string
		onlyPlain bool // a locked job is matched only by text or key
	}{
		{of: func(e *entry) string { return e.text }},
		{of: func(e *entry) string { return e.key }},
		{of: func(e *entry) string { return e.times + "\n" + e.command }, onlyPlain: true},
		{of: func(e *entry) string { return e.command }, onlyPlain: true},
	} {
		unmatched := map[string][]*entry{}
		for _, was := range before {
			if name := criterion.of(was); name != "" && r.successor[was] == nil && (was.key == "" || !criterion.onlyPlain) {
				unmatched[name] = append(unmatched[name], was)
			}
		}

		for _, e := range after {
			if name := criterion.of(e); r.predecessor[e] == nil && len(unmatched[name]) > 0 {
				was := unmatched[name][0]
				r.predecessor[e], r.successor[was], unmatched[name] = was, e, unmatched[name][1:]
			}
		}
	}
}

func (e *entry) isSkipped() bool { return e.key == "" && e.plan != nil && e.plan.directive.skip }

func (e *entry) isLocked() bool { return e.plan != nil && e.plan.locked != nil }

// locksDetachedWork reports whether e has a lock that does not cover its work.
func (e *entry) locksDetachedWork() bool { return e != nil && e.isLocked() && e.plan.detachesWork() }

func (r *rollout) check(e *entry) {
	switch {
	case e.isSkipped():
		r.checkLock(e)
	case e.key != "":
		r.checkKey(e)
		r.checkStore(r.predecessor[e], e)
	}
}

// checkLock reports an installed job that would lose its lock because a deleted job's "skip"
// directive now applies to it.
func (r *rollout) checkLock(e *entry) {
	directive := e.plan.directive
	if r.predecessor[e] != nil || !(directive.skipsAndLocks() || r.losesSkip) {
		return
	}

	if was := slices.Concat(r.goneByKey[e.plan.prefix+directive.flags.Last("key")], r.byCommand[e.command]); len(was) > 0 {
		r.report(Risk, e.line, `the job %q would lose its lock, and run on every host; its "# lockrun: skip" may be left over from a deleted job`, was[0].key)
	}
}

// checkKey reports a job that appears to be an installed job with a different key.
func (r *rollout) checkKey(e *entry) {
	own := r.predecessor[e]
	if own != nil && own.command == e.command {
		return
	}

	// Check even if e's key is already installed, because the key may have moved to another
	// command. That happens when a job is inserted below another job's directive.
	alike := r.byCommand[e.command]
	if alike == nil && own == nil {
		alike = slices.Concat(r.goneByAbout[e.about], r.goneByTimes[e.times])
		alike = slices.DeleteFunc(alike, func(was *entry) bool { return !seemsEdited(was, e) })
	}
	if len(alike) == 0 {
		return
	}

	if was := slices.MinFunc(alike, func(a, b *entry) int { return a.line - b.line }); was.key != e.key {
		r.report(Risk, e.line, "this job's key seems to have changed from %q to %q, so the job would run twice until every host has the new crontab; %s",
			was.key, e.key, howToKeep(was.key, e.plan))
	}
}

// seemsEdited reports whether e is probably an edited version of was.
func seemsEdited(was, e *entry) bool {
	sameTimes, sameAbout := was.times == e.times, was.about == e.about && e.about != ""

	switch {
	case sameTimes && sameAbout:
		return true
	case e.plan.hasExplicitKey(): // a new explicit key suggests a new job
		return false
	}
	return sameAbout || (sameTimes && (was.plan.name == e.plan.name || shareMostWords(was.command, e.command)))
}

func shareMostWords(a, b string) bool {
	first, second := strings.Fields(a), strings.Fields(b)
	shared := slices.DeleteFunc(slices.Clone(first), func(word string) bool { return !slices.Contains(second, word) })

	return 2*len(shared) >= max(len(first), len(second))
}

func howToKeep(key string, p *plan) string {
	if p.byHand {
		return "keep the job's previous --key, unless you meant to change it"
	}
	return fmt.Sprintf(`to keep the old key (unless you meant to change it), move the job's "# lockrun:" comment back if it is now above another job, `+
		`or else write "%s" above the job, and add the job's previous options, such as --attempts, to that comment`, p.directiveForKey(key))
}

// directiveForKey returns the directive that gives the job exactly key, whatever its prefix is.
func (p *plan) directiveForKey(key string) string {
	directive := config.Flags{"key": {key}, "prefix": {""}}
	if rest, hasPrefix := strings.CutPrefix(key, p.prefix); hasPrefix && rest != "" {
		directive = config.Flags{"key": {rest}}
	}
	return formatDirective("", directive)
}

// checkStore warns if a job's old and new lines have no store in common.
func (r *rollout) checkStore(was, e *entry) {
	if was == nil || was.key == "" || was.plan.settings == nil || e.plan.settings == nil {
		return
	}

	stays := func(st config.Store) bool { return slices.ContainsFunc(e.plan.settings.Backends, st.Same) }
	if !slices.ContainsFunc(was.plan.settings.Backends, stays) {
		r.warnOnce(e.line, "this change moves the job to another store, so the job would run twice until all hosts have the new crontab; "+
			"first configure both stores on all hosts, as in -b OLD -b NEW")
	}
}
