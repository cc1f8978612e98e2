package sim

func init() { mutants = append(mutants, promiseMutants...) }

// promiseMutants each break one of the sentences in promises_test.go, and are detected by
// promiseScenarios.
var promiseMutants = []mutant{
	{"a semaphore admits one job too many", NoOverlap, inState, `taken >= limit || ownSlotsTaken`, `taken > limit || limit == 1`},
	{"a job outlives a lease that it cannot renew", HoldsLease, inHolder, `expiry := «sentAt + t.TTL - t.Drift»`, `sentAt + 2*t.TTL`},
	{"the guard's deadline is after the expiry", HoldsLease, inHolder, `Kill: «kill», Expiry`, `expiry + t.TTL`},

	{"every run continues without its store", TrueOutages, inStoreset, `«a.Options.Continues» && ctx.Err() == nil`, `true`},
	{"a job starts without a lease in silence", HoldsLease, inStoreset, `a.Outage = cmp.Or(a.Outage, err)`, ``},
	{"an outage exits as a skip", TrueResults, inRun, `r.Spec.OnUnavailable == Skip`, `true`},
	{"--on-unavailable run is ignored", FallsBack, inRun, `r.Spec.OnUnavailable == RunAnyway`, `false`},

	{"a pause hides a success", DoneOnce, inState, `«r.Replace && paused != nil && !IsFinal(err)» {`, `paused != nil`},
	{"a crash does not count as an attempt", FewAttempts, inState, `s.Provisional || grantLost`, `true`},
	{"a standby does not restart an interrupted run", TrueRefusals, inState, `r.Outcome.Traits().Conclusive && !shutDown`, `true`},
	{"a standby repeats a failure", DoneOnce, inState, `cmp.Or(«d.standbyRefusal(r.RunID)»,`, `nil`},
	{"an interrupted tick is not caught up", CatchesUp, inCatchup, `if «s.Fate == core.TickPaused» ||`,
		`s.Fate == core.TickPaused || s.Fate == core.TickInterrupted`},
	{"the catch-up period is halved", CatchesUp, inCatchup, `tick.Add(«-window»)`, `-window / 2`},

	{"a token is only the clock's time", TokensRise, inState, `cmp.Or(d.Token, d.Rules.Token)+1`, `0`},
	{"a token counts milliseconds", StoreClock, inState, `fromClock := «at.Now.UnixMicro()»`, `at.Now.UnixMilli()`},
	{"leases follow the host's clock", StoreClock, inStorage,
		`state.Moment{Early: state.Micros(early.Add(-uncertainty)), Now: state.Micros(early), Late: state.Micros(late.Add(uncertainty))}`,
		`state.Moment{Early: state.Micros(time.Now()), Now: state.Micros(time.Now()), Late: state.Micros(time.Now())}`},
	{"ticks follow the host's clock", TrueTick, inHolder, `shown, took := «timeOf(answer)»,`, `time.Now()`},
	{"a refused run keeps its other keys", AllOrNone, inHolder, `slices.Delete(slices.Clone(c.parts), i, i+1)`, `nil`},

	{"a pause in another store is ignored", PausesHold, inHolder, `held && refusal.Paused && paused == nil`, `false`},
	{"the fallback store is never used", FallsBack, inStoreset, `a.Anyway || «fallback != nil»`, `false`},
	{"a run falls back without the fallback's lock", HoldsLease, inStoreset, `return «m == down» }`, `true`},
	{"a run that falls back has a token", TokensRise, inRun, `r.Lease != nil && «r.Outage == nil» { // the fallback's tokens`, `true`},
	{"a run falls back unannounced", TrueEvents, inRun, "\t«r.emitOutage()»\n", ``},
	{"the fallback is locked only during an outage", HoldsLease, inStoreset,
		`stores = append(stores, holder.Advisory(store, BesideNote+a.Set.Name(), a.fallbackDown))`, ``},
	{"a lease in the fallback store excludes no run", NoOverlap, inHolder, `granted, err = a.Backend.Acquire(ctx, r)`, ``},
	{"the fallback store is required", OptionalFallback, inStoreset, `m.Is(Fallback) && a.Outage == nil`, `false`},
	{"an unavailable fallback causes no warning", OptionalFallback, inHolder, `a.onFailure(err)`, ``},
	{"the fallback may take a minute", OptionalFallback, inHolder, `withAtLeast(ctx, «advisoryTime»)`, `time.Minute`},
	{"the fallback gets less than a second", OptionalFallback, inHolder, `share(dial.LimitAllowance(ctx, 0), «2»)`, `10`},
	{"the fallback may take the whole TTL", OptionalFallback, inHolder, `WithTimeout(ctx, «r.TTL/4»)`, `r.TTL`},
	{"a run waits for recovery before it falls back", FallsBack, inWaiting, "m.IfDown != Awaits {\n\t\treturn «noWait»", `later(m.KeyWaitStart, m.Wait)`},
	{"an outage lets a waiter ignore the pause that it saw", PausesHold, inWaiting, `case «seen == nil»:`, `seen == nil || seen.Paused`},
	{"a standby falls back when the lease of its run expires", HoldsBack, inWaiting, `m.StandsBy && m.blockedBySameRun()`, `false`},
	{"a rejected password is no outage", FallsBack, inStoreset, `unanswered := «err != nil» &&`, `err != nil && !errors.Is(err, backends.ErrLogin)`},
	{"a store that needs migration counts as down", HoldsBack, inStoreset, `jobMayRunElsewhere := «errors.Is(err, backends.ErrVersion)»`, `false`},
	{"a misconfigured host falls back", HoldsBack, inStoreset, `|| «errors.Is(err, backends.ErrLocal)»`, `false`},
	{"the previous tick counts as missed during an outage", HoldsBack, inCatchup, "return «time.Time{}»\n}\n\n// runsOnTime",
		`map[bool]time.Time{true: before.Add(-time.Minute)}[l.key == nil && after.Before(before.Add(-time.Minute))]`},
}
