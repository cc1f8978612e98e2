package lease

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestPauseScenarios(t *testing.T) {
	runScenarios(t, map[string]string{
		"a short pause of all keys does not end that of a prefix": `
			A takes key=db-1 = attempt 1
			A ends failed
			pause prefix=db- why=disks
			pause all for=1s
			wait 2s
			A takes key=db-1 = paused by ops: disks
			old looks key=db-1 = paused
			B takes = attempt 1`,
		"a short pause by name ends within a long one of all keys": `
			pause for=5s
			pause all why=maintenance
			wait 6s
			A takes = paused by ops: maintenance
			old looks = paused
			pause for=1s
			wait 2s
			A takes = paused by ops: maintenance
			old looks = paused`,
		"each resume ends only its own pause": `
			pause why=name
			pause all why=all
			pause prefix=k why=prefix
			resume
			resume = not held
			status = paused by ops: all
			resume all
			resume all = not held
			status = paused by ops: prefix
			old looks = paused
			resume prefix=k
			old looks = free
			A takes = attempt 1`,
		"a rule covers a new key, also a forgotten one": `
			pause prefix=k
			status = paused by ops
			A probes = paused by ops
			A takes last = paused by ops
			status all = k paused by ops
			forget
			A takes = paused by ops
			A takes key=other = attempt 1`,
		"a replacer is refused by a rule although the key is held": `
			A takes = attempt 1
			pause all uncopied
			B probes replace = paused by ops
			A renews
			A ends failed`,
		"the end of a rule wakes a waiter": `
			pause all
			A waits
			A is woken = no
			resume all
			A is woken = yes
			A takes again = attempt 1`,
		"a host that drops fields changes no pause": `
			pause for=1h why=name
			pause all
			old writes
			resume all
			old looks = paused
			wait 59m
			resume
			pause all
			old writes
			resume all
			old looks = free
			A takes = attempt 1`,
		"an old host's resume exempts the key from the existing rules": `
			pause for=1h
			pause all
			old resumes
			status = free
			status key=other = paused by ops
			wait 2400h
			prune = 0 idle
			A takes = attempt 1
			A ends failed
			pause prefix=k why=again
			A takes = paused by ops: again`,
		"an old host's pause ends no rule": `
			pause
			resume
			pause all
			old pauses for=1s
			wait 2s
			A takes = paused by ops`,
		"a rule neither ends nor outlives an old host's pause": `
			pause for=1s
			old pauses for=1h
			pause all
			resume all
			old looks = paused
			wait 1h
			A takes = attempt 1`,
		"a bulk pause does not count as use of a key": `
			A takes = attempt 1
			A ends failed
			A takes key=unused = attempt 1
			A gives up key=unused
			wait 3000h
			pause all uncopied
			prune idle=720h = 0 idle
			pause all
			resume all
			prune idle=720h = 2 idle`,
	})
}

// manyKeys pauses or resumes as "lockrun pause" and "lockrun resume" do with --all or --prefix. The
// option "uncopied" simulates an interruption after the rule is written, before any key's document
// is updated.
func (sr *scenarioRunner) manyKeys(action string, options map[string]string) string {
	ctx, scope := sr.Context(), backends.PrefixScope(options["prefix"])

	var err error
	if action == "pause" {
		err = sr.b.SetPauseRule(ctx, scope, backends.Pause{By: "ops", Reason: options["why"], For: duration(options["for"])})
	} else {
		err = sr.b.EndPauseRule(ctx, scope)
	}
	if _, uncopied := options["uncopied"]; uncopied || err != nil {
		return DescribeError(err)
	}

	states, err := sr.b.Status(ctx)
	for _, s := range states {
		if action == "pause" {
			testutil.Check(sr.T, sr.b.CopyPauseRules(ctx, s.Key))
		} else if err := sr.b.ResumeScope(ctx, s.Key, scope); !errors.Is(err, backends.ErrNotHeld) {
			testutil.Check(sr.T, err)
		}
	}
	return DescribeError(err)
}

// oldHost reads or changes a key's pauses as version 0.2.0 does.
func (sr *scenarioRunner) oldHost(key, action string, length time.Duration) (result string) {
	strip := func(p state.Pause) state.Pause {
		return state.Pause{By: p.By, Reason: p.Reason, At: p.At, Until: p.Until}
	}

	testutil.Check(sr.T, sr.b.store.Change(sr.Context(), key, "", func(d *state.Document, at state.Moment) error {
		paused := d.Pause != nil && (d.Pause.Until.IsZero() || at.Now.Before(d.Pause.Until))
		if action == "looks" {
			result = map[bool]string{true: "paused", false: "free"}[paused]
			return storage.ErrUnchanged
		}

		if action != "writes" && paused {
			d.Pause.Until = at.Now
			d.Pauses, d.Pause = append(d.Pauses, *d.Pause), nil
		}
		if action == "pauses" {
			d.Pause = &state.Pause{By: "old", At: at.Now, Until: at.Now.Add(length)}
		}

		d.RulesSeen, d.Used = time.Time{}, time.Time{}
		if d.Pause != nil {
			d.Pause = new(strip(*d.Pause))
		}
		for i := range d.Pauses {
			d.Pauses[i] = strip(d.Pauses[i])
		}
		return nil
	}))
	return result
}

// A change notification includes only the key's document. That document has no copy of the pause
// rule, because the key's own pause outlasted the rule.
func TestChangeNotificationDoesNotBypassPauseRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := manualNotifier{memory.New(nil), make(chan struct{})}
		sr := &scenarioRunner{T: t, store: s.Store, b: New(s, backends.Options{}).(public), actors: map[string]*actor{}, tokens: map[string]int64{}}
		do := func(line string) string { return sr.step(strings.Fields(line)) }

		do("pause")
		do("A waits")
		s.deliver <- struct{}{} // notify the waiter of its own announcement
		synctest.Wait()

		do("pause all for=1h")
		testutil.Check(t, sr.b.store.Change(t.Context(), "k", "", func(d *state.Document, _ state.Moment) error {
			d.Pause = nil // a resume by an older version
			return nil
		}))
		s.deliver <- struct{}{}
		synctest.Wait()

		if got := do("A takes again"); !strings.HasPrefix(got, "paused by ops") {
			t.Errorf("got %q, want a refusal by the pause rule", got)
		}
	})
}

// A newer version may store rules with other scopes in the same document.
func TestRulesOfAnUnknownScopeStay(t *testing.T) {
	const rule = `{"at":"2000-01-01T00:00:00Z","by":"ops","more":1,"scope":"region:k"}`

	s, ctx := memory.New(nil), context.Background()
	_, _, err := s.Swap(ctx, storage.PauseRulesName, "", []byte(`{"lockrun":1,"rules":[`+rule+`]}`))
	testutil.Check(t, err)

	b := host(s)
	testutil.Check(t, b.SetPauseRule(ctx, backends.PrefixScope(""), backends.Pause{}))
	testutil.Check(t, b.EndPauseRule(ctx, backends.PrefixScope("")))
	testutil.Check(t, core.Of(b).Probe(ctx, core.Plain(Request(""))))

	items, _, err := s.Load(ctx, storage.PauseRulesName)
	if err != nil || !strings.Contains(string(items[0].Data), rule) {
		t.Errorf("the rule is gone from %s: %v", items[0].Data, err)
	}
}
