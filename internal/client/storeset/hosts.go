package storeset

import (
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/roster"
)

// withRosters selects all keys, with the data that shows which hosts have requested each key: the
// key's roster of hosts, and the history records that the roster does not include yet.
var withRosters = core.Selection{Roster: roster.Always, History: roster.Unsummed}

// PauseHost prevents new runs from starting on the host named holder. It writes a pause rule to
// every available store, and fails if a store with the Backend role is unavailable. seen reports
// whether the host has recently used any key.
//
// A lease request that is already in progress could miss the rule, and start a job after AwaitHost
// has found the host idle. Like Pause, PauseHost therefore rewrites every key's document, which
// makes such a request fail its compare-and-swap. The write also wakes the host's waiting runs.
func (s *Set) PauseHost(ctx context.Context, holder string, p backends.Pause) (seen bool, _ error) {
	v := s.Visit(Backend)
	v.eachPauser(ctx, func(ctx context.Context, rules core.RulePauser) error {
		return rules.SetPauseRule(ctx, backends.HostScope(holder), p)
	})

	v.change(ctx, v.find(ctx, Leases, Keys{}, isKnown), func(ctx context.Context, m *Member, b core.Backend, key string) error {
		if !m.Is(Leases) {
			return nil
		}
		return b.CopyPauseRules(ctx, key)
	})

	seenIn := v.findIn(ctx, Leases, withRosters, func(e *core.Entry) bool { return hasRun(e, holder) || hasAsked(e, holder) })
	return len(seenIn) > 0, v.Err()
}

func hasRun(e *core.Entry, holder string) bool {
	return runsOn(e, holder) || slices.ContainsFunc(e.Recent, func(r backends.Record) bool { return r.Holder == holder })
}

func runsOn(e *core.Entry, holder string) bool {
	return slices.ContainsFunc(e.Running(), func(s backends.State) bool { return s.Holder == holder })
}

func hasAsked(e *core.Entry, holder string) bool {
	r := roster.Of(e)
	return r != nil && slices.ContainsFunc(r.Hosts, func(h core.Attendance) bool { return h.Holder == holder && !h.Asked.IsZero() })
}

// AwaitHost waits until no job is running on the host named by holder, or until limit has elapsed.
// Like [Set.Await], it returns the keys that are still running.
func (s *Set) AwaitHost(ctx context.Context, holder string, limit time.Duration, waiting func(running []string)) ([]string, error) {
	return s.await(ctx, Keys{}, func(e *core.Entry) bool { return runsOn(e, holder) }, limit, waiting)
}

// ResumeHost undoes PauseHost, so that runs can start again on the host named by holder. ended
// reports whether the host was paused. ResumeHost fails if a store with the Backend role is
// unavailable.
//
// There are no waiting runs to wake, because runs on a paused host give up instead of waiting.
func (s *Set) ResumeHost(ctx context.Context, holder string) (ended bool, _ error) {
	v := s.Visit(Backend)
	return v.endDrain(ctx, holder), v.Err()
}

func (v *Visit) endDrain(ctx context.Context, holder string) (ended bool) {
	v.eachPauser(ctx, func(ctx context.Context, rules core.RulePauser) error {
		err := rules.EndPauseRule(ctx, backends.HostScope(holder))
		ended = ended || err == nil
		return err
	})
	return ended
}

// Drains returns the rules that currently pause a whole host (see PauseHost), from all available
// stores.
func (r Report) Drains(ctx context.Context) (all []core.PauseRule) {
	r.Visit(0).eachPauser(ctx, func(ctx context.Context, rules core.RulePauser) error {
		inForce, err := rules.PauseRules(ctx)
		for _, rule := range inForce {
			if _, ofHost := rule.Scope.Host(); ofHost {
				all = append(all, rule)
			}
		}
		return err
	})

	return all
}

// Retired is the result of RetireHost.
type Retired struct {
	Keys    []string // the keys for which the host had requested a lease
	Drained bool     // the host had been paused by PauseHost, and that pause was removed
}

// RetireHost removes the host named by holder from every job's list of hosts, and undoes any
// PauseHost call for that host. If any store is unavailable, it changes nothing.
func (s *Set) RetireHost(ctx context.Context, holder string) (done Retired, _ error) {
	v := s.Visit(Any)

	done.Keys = v.findIn(ctx, Any, withRosters, func(e *core.Entry) bool { return hasAsked(e, holder) })
	if v.Err() != nil {
		return Retired{}, v.Err()
	}

	v.change(ctx, done.Keys, func(ctx context.Context, _ *Member, b core.Backend, key string) error {
		return b.Retire(ctx, key, holder)
	})
	done.Drained = v.endDrain(ctx, holder)

	return done, v.Err()
}
