package state

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
)

var (
	everyKey  = backends.PrefixScope("")
	thisKey   = backends.PrefixScope("k")
	otherKeys = backends.PrefixScope("other")
)

// pauseStep is one event that affects a key's pauses.
type pauseStep func(d *Document, at Moment)

func named(by string, lasts time.Duration) pauseStep {
	return func(d *Document, at Moment) { d.SetPause(backends.Pause{By: by, For: lasts, Scope: otherKeys}, at) }
}

func inBulk(by string, lasts time.Duration, scope backends.PauseScope) pauseStep {
	return func(d *Document, at Moment) {
		d.SetPause(backends.Pause{By: by, For: lasts, Bulk: true, Scope: scope}, at)
	}
}

func setRule(by string, lasts time.Duration, scope backends.PauseScope) pauseStep {
	return func(d *Document, at Moment) { d.Rules.Set(scope, backends.Pause{By: by, For: lasts}, at) }
}

func endRule(scope backends.PauseScope) pauseStep {
	return func(d *Document, at Moment) { _ = d.Rules.End(scope, at) }
}

func adopted(by string, since time.Duration) pauseStep {
	return func(d *Document, at Moment) {
		d.AdoptPause(Pause{By: by, At: clock(since).Now.Add(time.Duration(copied))}, at)
	}
}

func resumedIn(scope backends.PauseScope) pauseStep {
	return func(d *Document, at Moment) { d.ResumeScope(scope, at) }
}

func together(steps ...pauseStep) pauseStep {
	return func(d *Document, at Moment) {
		for _, step := range steps {
			step(d, at)
		}
	}
}

func resumed(d *Document, at Moment)     { _ = d.Resume(at) }
func copiedRules(d *Document, at Moment) { d.CopyRules(at) }
func rulesLost(d *Document, _ Moment)    { d.Rules = PauseRules{} }
func ignored(d *Document, _ Moment)      { d.IgnorePauses() }
func aMinutePasses(*Document, Moment)    {}
func expired(d *Document, at Moment)     { d.expirePauses(at.Now) }

// oldWrote simulates a write by version 0.2.0, which drops unknown fields.
func oldWrote(d *Document, _ Moment) {
	d.Pause.Bulk, d.Pause.Scope = false, ""
	for i := range d.Pauses {
		d.Pauses[i].Bulk, d.Pauses[i].Scope = false, ""
	}
}

func oldResumed(d *Document, at Moment) {
	d.Pause.Until = at.Now
	d.Pause, d.Pauses = nil, append(d.Pauses, *d.Pause)
}

func oldPaused(d *Document, at Moment) {
	oldResumed(d, at)
	d.Pause = &Pause{By: "old", At: at.Now, Until: at.Now.Add(time.Hour)}
}

// afterSteps applies the steps to a new document, one minute apart. It returns the document and the
// time of the last step.
func afterSteps(steps ...pauseStep) (d *Document, at Moment) {
	d = blank()
	for i, step := range steps {
		at = clock(time.Duration(i) * time.Minute)
		step(d, at)
	}
	return d, at
}

func pausedBy(p *Pause) string {
	if p == nil {
		return ""
	}
	return p.By
}

func TestPausePrecedence(t *testing.T) {
	type steps = []pauseStep
	const hour = time.Hour
	ann, rule, bulk := named("ann", 0), setRule("rule", 0, everyKey), inBulk("bulk", 0, everyKey)

	for name, c := range map[string]struct {
		steps   steps
		by, old string // who set the pause that this version and an older version enforce
		own     int
		past    string
	}{
		"by name":                         {steps: steps{ann}, by: "ann", old: "ann", own: 1},
		"replaced by a shorter one":       {steps: steps{ann, named("bob", hour)}, by: "bob", old: "bob", own: 1, past: "ann"},
		"resumed":                         {steps: steps{ann, resumed}, past: "ann"},
		"expired":                         {steps: steps{named("ann", time.Second), resumedIn(everyKey)}, past: "ann"},
		"expired, and still stored":       {steps: steps{named("ann", time.Second), aMinutePasses}, old: "ann", own: 1, past: "ann"},
		"a copy lifted immediately":       {steps: steps{together(rule, copiedRules, oldResumed)}, past: "rule"},
		"recent history stays":            {steps: steps{ann, together(resumed, expired)}, past: "ann"},
		"a pause by name wins a tie":      {steps: steps{bulk, ann}, by: "ann", old: "ann", own: 2},
		"the longer one, set first":       {steps: steps{inBulk("bulk", 2*hour, ""), named("ann", hour)}, by: "bulk", old: "bulk", own: 2},
		"the longer one, set last":        {steps: steps{named("ann", hour), inBulk("bulk", hour, "")}, by: "bulk", old: "bulk", own: 2},
		"an endless one":                  {steps: steps{named("ann", hour), bulk}, by: "bulk", old: "bulk", own: 2},
		"an endless one, set first":       {steps: steps{ann, inBulk("bulk", hour, "")}, by: "ann", old: "ann", own: 2},
		"resume keeps a bulk pause":       {steps: steps{ann, bulk, resumed}, by: "bulk", old: "bulk", own: 1, past: "ann"},
		"resume keeps a scoped pause":     {steps: steps{bulk, resumed}, by: "bulk", old: "bulk", own: 1},
		"resume of an older bulk":         {steps: steps{inBulk("bulk", 0, ""), resumed}, past: "bulk"},
		"resume ends one at a time":       {steps: steps{ann, inBulk("bulk", 0, ""), resumed}, by: "bulk", old: "bulk", own: 1, past: "ann"},
		"bulk resume keeps a named pause": {steps: steps{ann, bulk, resumedIn(everyKey)}, by: "ann", old: "ann", own: 1, past: "bulk"},
		"also after an older write":       {steps: steps{ann, bulk, oldWrote, resumedIn(thisKey)}, by: "ann", old: "ann", own: 1, past: "bulk"},
		"scopes have their own ends":      {steps: steps{bulk, inBulk("k", 0, thisKey), resumedIn(thisKey)}, by: "bulk", old: "bulk", own: 1, past: "k"},
		"an older resume ends all":        {steps: steps{ann, bulk, oldResumed}, past: "ann"},
		"a rule":                          {steps: steps{rule}, by: "rule"},
		"a rule for other keys":           {steps: steps{setRule("rule", 0, otherKeys), copiedRules}},
		"an expired rule":                 {steps: steps{setRule("rule", time.Second, everyKey), copiedRules}, past: "rule"},
		"a copied rule":                   {steps: steps{rule, copiedRules}, by: "rule", old: "rule"},
		"a copy that is shorter":          {steps: steps{ann, setRule("rule", hour, everyKey), copiedRules}, by: "ann", old: "ann", own: 1},
		"a copy that is longer":           {steps: steps{named("ann", hour), rule, copiedRules}, by: "rule", old: "rule", own: 1},
		"a copy whose rule has ended":     {steps: steps{rule, copiedRules, endRule(everyKey)}, old: "rule", past: "rule"},
		"a copy whose rule was lost":      {steps: steps{rule, copiedRules, rulesLost}, by: "rule", old: "rule"},
		"an orphaned copy, expired":       {steps: steps{setRule("rule", 90*time.Second, everyKey), copiedRules, rulesLost, copiedRules}},
		"an orphaned copy, resumed":       {steps: steps{rule, copiedRules, rulesLost, resumedIn(everyKey)}},
		"rules have their own ends":       {steps: steps{rule, setRule("k", 0, thisKey), endRule(thisKey)}, by: "rule", past: "k"},
		"a new rule for the same scope":   {steps: steps{rule, setRule("next", hour, everyKey)}, by: "next", past: "rule"},
		"a lifted copy":                   {steps: steps{rule, copiedRules, oldResumed}, past: "rule"},
		"a lifted copy of two rules":      {steps: steps{rule, setRule("k", hour, thisKey), copiedRules, oldResumed}, past: "rule"},
		"a lifted copy never expires":     {steps: steps{rule, copiedRules, oldResumed, expired}, past: "rule"},
		"a pause after a lifted copy":     {steps: steps{rule, copiedRules, oldResumed, named("ann", hour)}, by: "ann", old: "ann", own: 1, past: "rule"},
		"a rule after a lifted copy":      {steps: steps{rule, copiedRules, oldResumed, setRule("k", 0, thisKey)}, by: "k", past: "rule"},
		"a replaced copy":                 {steps: steps{rule, copiedRules, oldPaused}, by: "rule", old: "old", own: 1, past: "rule"},
		"a replaced copy, later":          {steps: steps{rule, copiedRules, oldPaused, oldResumed}, by: "rule", past: "rule old"},
		"a resume lifts no rule":          {steps: steps{rule, ann, resumed}, by: "rule", old: "rule", past: "ann"},
		"history expires":                 {steps: steps{ann, resumed, named("bob", 0), bulk, expired}, by: "bob", old: "bob", own: 2},
		"a key to be forgotten":           {steps: steps{rule, ann, ignored}},
		"adopted":                         {steps: steps{adopted("first", 0)}, by: "first", old: "first", own: 1},
		"not adopted after a pause":       {steps: steps{ann, adopted("first", -hour)}, by: "ann", old: "ann", own: 1},
		"not adopted after a resume":      {steps: steps{ann, resumed, adopted("first", 0)}, past: "ann"},
		"the past is in order of ending":  {steps: steps{rule, ann, endRule(everyKey), resumed}, past: "rule ann"},
	} {
		d, at := afterSteps(c.steps...)
		want(t, name, pausedBy(d.pause(at)), c.by)
		want(t, name+", for an older version", pausedBy(d.Pause), c.old)

		own, _ := d.ownPauses()
		want(t, name+", own pauses", len(own), c.own)

		var past []string
		for _, p := range d.pastPauses(at) {
			past = append(past, p.By)
		}
		want(t, name+", past pauses", strings.Join(past, " "), c.past)
	}
}

func TestResumeReportsWhetherItEndedAPause(t *testing.T) {
	rule := setRule("rule", 0, everyKey)
	for name, c := range map[string]struct {
		steps []pauseStep
		ended [2]bool // results of Resume and ResumeScope
	}{
		"none":                      {},
		"by name":                   {steps: []pauseStep{named("ann", 0)}, ended: [2]bool{true, false}},
		"expired":                   {steps: []pauseStep{named("ann", time.Second), aMinutePasses}},
		"in the scope":              {steps: []pauseStep{inBulk("bulk", 0, everyKey)}, ended: [2]bool{false, true}},
		"by an older version":       {steps: []pauseStep{inBulk("bulk", 0, "")}, ended: [2]bool{true, true}},
		"the copy of an ended rule": {steps: []pauseStep{rule, copiedRules, endRule(everyKey)}, ended: [2]bool{false, true}},
		"the copy of another rule":  {steps: []pauseStep{setRule("k", 0, thisKey), copiedRules}},
		"an expired copy":           {steps: []pauseStep{setRule("rule", 90*time.Second, everyKey), copiedRules, aMinutePasses}},
	} {
		first, at := afterSteps(c.steps...)
		second, _ := afterSteps(c.steps...)
		want(t, name, [2]bool{first.Resume(at) == nil, second.ResumeScope(everyKey, at)}, c.ended)
	}
}

// With an uncertain clock, a pause can appear expired in one clock reading and still be in force in
// a later reading.
func TestResumeEndsPauseForEveryClockReading(t *testing.T) {
	reading := func(now time.Duration) Moment {
		return Moment{Early: clock(now - time.Second).Now, Now: clock(now).Now, Late: clock(now + time.Second).Now}
	}
	pause := backends.Pause{By: "ann", For: time.Minute}
	fast, slow := reading(61500*time.Millisecond), reading(60*time.Second)

	d := blank()
	d.SetPause(pause, clock(0))
	testutil.Check(t, d.Resume(fast))
	want(t, "paused by name", d.Paused(slow), false)

	var rules PauseRules
	rules.Set(everyKey, pause, clock(0))
	testutil.Check(t, rules.End(everyKey, fast))
	want(t, "rules in force", len(rules.InForce(slow)), 0)
}

func TestPauseRefusal(t *testing.T) {
	for lasts, left := range map[time.Duration]time.Duration{0: 0, time.Hour: 59 * time.Minute} {
		d, at := afterSteps(inBulk("bulk", lasts, everyKey), aMinutePasses)
		held := d.PauseRefusal(backends.Request{}, at)
		want(t, "since", held.Since, clock(0).Now)
		want(t, "left", held.Left, left)
		want(t, "state", d.States(at)[0].State, backends.Paused)
		want(t, "state of another key", blank().States(at)[0].State, backends.Free)
	}
}

func TestPauseFieldsSeenByOlderVersion(t *testing.T) {
	for bulk, first := range map[bool]pauseStep{true: aMinutePasses, false: named("ann", time.Hour)} {
		d, _ := afterSteps(first, setRule("rule", 0, everyKey), copiedRules)
		want(t, "resume --all ends the pause", d.Pause.Bulk, bulk)
		want(t, "scope", d.Pause.Scope, "")
	}

	d, _ := afterSteps(inBulk("bulk", 0, everyKey), oldWrote, copiedRules)
	want(t, "a dropped field is restored", d.Pause.Bulk, true)

	d, _ = afterSteps(named("ann", 0))
	want(t, "scope of a pause by name", d.Pause.Scope, "")
}

func TestWhenTheRulesAreReadAgain(t *testing.T) {
	rule := setRule("rule", 0, everyKey)
	for name, c := range map[string]struct {
		steps []pauseStep
		again bool
	}{
		"no rule":                      {steps: []pauseStep{named("ann", 0)}},
		"a rule may have ended":        {steps: []pauseStep{rule}, again: true},
		"the key has seen newer rules": {steps: []pauseStep{rule, endRule(everyKey), copiedRules, rulesLost}, again: true},
	} {
		d, at := afterSteps(c.steps...)
		want(t, name, d.NeedsCurrentRules(at), c.again)
	}
}

func TestDocumentRecordsLastPauseAction(t *testing.T) {
	for did, step := range map[string]pauseStep{"paused by ann": named("ann", 0), "resumed": resumed, "the pauses of many keys changed": copiedRules} {
		d, _ := afterSteps(step)
		want(t, "did", d.Did, did)
	}
}

func TestOnlyPauseByNameCountsAsUse(t *testing.T) {
	written := func(d *Document, at Moment) { d.Encode(at) }
	for name, c := range map[string]struct {
		steps []pauseStep
		used  time.Duration
	}{
		"a copy":                  {steps: []pauseStep{written, copiedRules, written}},
		"a bulk resume":           {steps: []pauseStep{written, resumedIn(everyKey), written}},
		"a bulk pause":            {steps: []pauseStep{written, inBulk("bulk", time.Hour, everyKey)}},
		"a pause that ends early": {steps: []pauseStep{named("ann", time.Hour), copiedRules, resumed}, used: 2 * time.Minute},
		"a lifted copy":           {steps: []pauseStep{written, named("ann", time.Hour), setRule("rule", 0, everyKey), copiedRules, oldResumed}},
	} {
		d, _ := afterSteps(c.steps...)
		want(t, name, d.LastUse().UTC(), clock(c.used).Now)
	}
}

func TestPauseRulesSetAndEnd(t *testing.T) {
	var s PauseRules
	s.Set(everyKey, backends.Pause{By: "ann", For: time.Minute}, clock(0))
	s.Set(thisKey, backends.Pause{By: "bob"}, clock(0))
	want(t, "did", s.Did, "paused by bob")
	want(t, "rules of one instant have an order", s.Rules[1].At.After(s.Rules[0].At), true)

	at := clock(time.Hour)
	want(t, "in force", len(s.InForce(at)), 1)
	want(t, "ending an expired rule", s.End(everyKey, at), backends.ErrNotHeld)
	want(t, "ending a rule that was never set", s.End(otherKeys, at), backends.ErrNotHeld)
	testutil.Check(t, s.End(thisKey, at))
	want(t, "did", s.Did, "resumed")
}

func TestDecodePauseRules(t *testing.T) {
	for text, refusal := range map[string]error{
		``:                        nil,
		`{"lockrun":1}`:           nil,
		`{}`:                      errForeignRules,
		`{"lockrun":1,"rules":1}`: errForeignRules,
		`{"lockrun":2}`:           errNewerRules,

		fmt.Sprintf(`{"lockrun":1,"token":%d}`, int64(1)<<53): errForeignRules,
	} {
		_, err := DecodePauseRules([]byte(text))
		want(t, text, err, refusal)
	}

	s, err := DecodePauseRules([]byte(`{"lockrun":1,"new":1,"rules":[{"new":2}],"ended":[{"new":3}]}`))
	testutil.Check(t, err)
	want(t, "unknown fields", strings.Count(string(MarshalPreserving(&s)), `"new"`), 3)
}
