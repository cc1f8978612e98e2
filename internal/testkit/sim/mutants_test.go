package sim

// The directories of the packages that the mutants modify.
const (
	inBackoff  = "internal/storekit/backoff"
	inCatchup  = "internal/client/catchup"
	inHolder   = "internal/client/holder"
	inRun      = "internal/client/run"
	inStoreset = "internal/client/storeset"
	inWaiting  = "internal/client/waiting"
	inLease    = "lease"
	inCleanup  = "lease/internal/cleanup"
	inState    = "lease/internal/state"
	inStorage  = "lease/internal/storage"
)

// mutants are deliberate bugs in lockrun. For each mutant, at least one fixed seed must violate the
// mutant's rule.
//
// If you edit code that a mutant quotes, update the mutant and run make sim-mutants MISTAKE='part
// of its name'.
var mistakes = []mistake{
	{"a lease ignores the clock's uncertainty", NoOverlap, inState, `at.Early.Before(l.Expires)`, `at.Now.Before(l.Expires)`},
	{"a step of the clock goes unnoticed", NoOverlap, inStorage, `100*time.Millisecond`, `time.Hour`},
	{"provisional leases are not confirmed", UndisturbedRun, inHolder, `concurrently(«provisional»,`, `0`},
	{"a holder runs on although its lease is gone", NoOverlap, inLease, `return «d.Renew(l.slot.Owner, l.slot.Token, ttl, at)»`, `nil`},
	{"a holder takes a loss for an outage", Notices, inHolder, "case «errors.Is(err, backends.ErrLost)»:\n\t\tl.enter(Lost", `false`},

	{"a snapshot outlasts the gap between renewals", HarmlessSnapshots, inHolder, `min(«untilDue», l.options.timeout())`, `time.Hour`},

	{"a last attempt is never unresolved", ListsUnresolved, inState, `l.Attempt >= l.MaxAttempts`, `l.Attempt > l.MaxAttempts`},
	{"an ordinary failure is unresolved", ListsUnresolved, inState, `neverStarted || «!health.Interrupted(rec)»`, `false`},

	{"a release starts no lock delay", Delays, inState, `case «!endedByItself(end)»:`, `false`},
	{"a renewal does not move the lock delay", Delays, inState, "l.Provisional = false\n\t«l.startLockDelay(0, at)»", ``},
	{"the guard starts no lock delay", Delays, inState, "«l.startLockDelay(0, at)»\n\tl.Expires = at.Early", ``},
	{"a lock delay follows every job", TrueRefusals, inState, `return «finished && !askedToEnd && !killed»`, `finished && askedToEnd && killed`},

	{"a later attempt clears the done-mark", DoneOnce, inState, "«runState.Done.IsZero()» {\n\t\trunState.Done = done", `true`},
	{"an operator's mark leaves no done-mark", DoneOnce, inState, `d.countAttempts(id, 0, «at.Now», at)`, `time.Time{}`},
	{"a conflict does not lead to the archive", DoneOnce, inStorage, `conflict && «runID == ""»`, `true`},
	{"a run without a lock asks no other store", DoneOnce, inStoreset, `holder.Veto(ctx, c.others(ctx), c.Request, c.Options)`, `nil`},
	{"an owed tick repeats a failure", DoneOnce, inCatchup, `r.Rerun = «true», false`, `false`},
	{"a success is reported only once", Reports, inHolder, `«r.mayBeLate()» && !shutDown`, `false`},
	{"a standby hurries to repeat", StaysFinished, inWaiting, `«answeredFor < reportTime» {`, `false`},
	{"a report ends before a waiter does", StaysFinished, inHolder, `o.CatchUp, «o.Wait», shortestReport`, `0`},
	{"a report never ends", NoPileUp, inHolder, `«shortestReport»), longestReport`, `time.Hour`},
	{"waiters for the store lose their order", InOrder, inWaiting, `answeredFor < requeue`, `false`},
	{"a success after data loss sets no done-mark", DoneOnce, inState, `if «isLastAttempt || rec.Outcome == backends.Succeeded» {`,
		`live || r.Known != nil || d.running(l.RunID)`},
	{"a report after data loss does not restore the attempt", FewAttempts, inState, `«forgotten > 0» {`, `false`},
	{"one attempt too many", FewAttempts, inState, `n < r.Attempts`, `n <= r.Attempts`},

	{"a doubt ends as a skip", TrueRefusals, inWaiting, `case «refusal.Of(held).Kind == refusal.Doubt»:`, `refusal.Of(held).Kind == refusal.Doubt && false`},
	{"a new password has to come within seconds", LosesNoRun, inWaiting, `errorSince+«errorTime»`, `10 * time.Second`},
	{"a standby gives up a refused login at once", AwaitsStore, inWaiting, `max(m.outageDeadline(), «m.NextTick»)`, `noWait`},
	{"a run that waits already gives up at a wrong answer", AwaitsStore, inWaiting, `case «waitsAlready»:`, `false`},
	{"an error that lasts is waited out like an outage", AwaitsStore, inWaiting, "case «isOutage(err)»:\n\t\tuntil", `isOutage(err) || m.Standby >= time.Hour`},
	{"only a refused login is worth a wait", LosesNoRun, inWaiting, `case «errors.Is(err, backends.ErrVersion)», panics`,
		`backends.IsPermanent(err) && !errors.Is(err, backends.ErrLogin)`},
	{"a wrong answer ends a report", StaysFinished, inHolder, `if «!isUnanswered(err)» || panics.Is(err) || ctx`, `backends.IsPermanent(err) || !isUnanswered(err)`},
	{"a wrong answer ends the renewals", UndisturbedRun, inHolder, `case «l.State() >= Lost»:`, `l.State() >= Lost || backends.IsPermanent(err)`},
	{"backoff: a delay runs past the deadline", LosesNoRun, inBackoff, `max(left/2, minDelay)`, `delay`},
	{"backoff: a rejected password ignores the deadline", LosesNoRun, inBackoff, `return «found» && left <=`, `false`},
	{"backoff: a rejected password is sent too often", NoLockout, inBackoff, `case «now.Sub(t.recent[maxAttempts-1]) < window»:`, `false`},
	{"nobody waits for the store", AwaitsStore, inHolder, `= «onDown», new(contact)`, `nil`},
	{"a wait for the store changes the tick", TrueTick, inHolder, `at := s.Tick(«r.started»)`, `timeOf(r.answer)`},
	{"a refusal counts as an outage", TrueOutages, inStoreset, `«IsOutage(err)» &&`, `err != nil`},
	{"a waiter runs past the lease that it saw", Remembers, inStoreset, `errors.Is(err, waiting.ErrLastSeen)`, `false`},
	{"a waiter forgets a lease that the store has lost", Remembers, inLease, `l.LostIn(d, m.born)`, `false`},

	{"a further key is not locked", NoOverlap, inHolder, `Key: «f.key.Name», Slots`, `f.key.Name + r.Owner`},
	{"a further key gets the job's records", AllOrNone, inHolder, `Job: «r.Key»,`, `""`},
	{"a waiter moves to the back of each queue", InOrder, inHolder, `case «!r.Last»:`, `false`},
	{"a waiter loses its ticket between keys", Progress, inHolder, `k.ticket.Store(ticket)`, ``},

	{"tokens only count", TokensRise, inState, `wanted = at.Now.UnixMicro()`, ``},
	{"the queue is ignored", InOrder, inLease, `o.QueueEntry == nil`, `true`},
	{"a pause is ignored", PausesHold, inState, `case «paused != nil»:`, `false`},
	{"a drain is ignored", DrainsHold, inState, `err := «d.Rules.drainRefusal(r, at)»`, `error(nil)`},
	{"a pause refuses the nested run of a running job", TrueRefusals, inState, `p.Scope.Covers(outer.Key)`, `false`},
	{"a nested run passes any pause", PausesHold, inState, `p.Scope.Covers(outer.Key)`, `true`},
	{"a drain refuses the nested run of a running job", TrueRefusals, inState, `outer.Holder == r.Holder`, `false`},
	{"a key pauses itself one failure late", PausesItself, inState, `s.Count >= s.Limit`, `s.Count > s.Limit`},
	{"the run that finds a crash slips through", PausesItself, inState, `count >= limit`, `false`},
	{"a success does not end a streak", TrueRefusals, inState, "!success.corrects {\n\t\td.Streak.Count = «0»", `d.Streak.Count`},
	{"a minimum hold is ten times too long", TrueRefusals, inState, `at.Now.Add(«r.HoldAtLeast»)`, `10*r.HoldAtLeast`},
	{"a renewal comes too late", UndisturbedRun, inHolder, `every := «l.Timing.Heartbeat»`, `l.Timing.TTL`},
	{"a replacer is never overtaken", NewestWins, inState, `p.Ticket < d.Queue.Replacer`, `false`},
	{"a holder does not look for a stop", StopsWork, inHolder, `l.listener.Stop == nil`, `true`},

	{"a stopped job exits with its own code", TrueAnswers, inRun, `backends.Stopped, «Stopped»,`, `JobsOwn`},
	{"an outage is no problem", TrueEvents, inRun, `if «e.Outcome.Bad()» {`, `e.Outcome == backends.Failed`},
	{"only a granted run tells of a crash", TrueEvents, inLease, `backends.Positive(err) && «len(a.crashes) > 0» {`, `false`},
	{"hooks wait for a late report", TrueEvents, inRun, "func() {\n\t\t«r.emitOutcome(e)»", ``},
	{"a second start is silent", SaysWhatHappened, inLease, `interrupted: «d.InterruptedBefore(l, r, at)»`, `nil`},
	{"a refusal hides that the job has begun", SaysWhatHappened, inState, `; «!failedByItself» {`, `failedByItself`},
	{"an end without a lease is lost", Reports, inRun, `case «job.Cause == LeaseLost»:`, `job.Cause == LeaseLost || leaseLost`},
	{"no job ever recovers", TrueEvents, inRun, `if «r.recovered(e)» {`, `false`},

	{"each run is recorded as a success", TrueHistory, inState, `= «end.Outcome», end.Reason`, `backends.Succeeded`},
	{"a late report hides a missed tick", EachTick, inState, `«s.entry != skipped» || from`, `true`},
	{"a run waits for the store past its next tick", NoPileUp, inHolder, `o.Now(), «nextTick(expr, ago, o.Now())»`, `Forever`},
	{"ticks without a start are not entered", OneFate, inState, `cron, «past.entryAt(to)», from+1`, `absent`},
	{"the oldest owed tick is passed", CatchesUp, inCatchup, `!s.Last.After(after)`, `true`},
	{"the window counts from the start", CatchesUp, inCatchup, `windowStart(«s.current.At», s.window)`, `s.current.Started`},
	{"a tick is chosen only before the wait", CatchesUp, inCatchup, `«!s.passesOwedTick(ctx, c)» {`, `true`},
	{"a standby starts an old tick", NoOldTick, inStoreset, `LatestTick = «true»`, `false`},
	{"forget leaves the folders", Bounded, inCleanup, `«kind.Dir(key)» })`, `kind.Dir("other")`},
	{"a reserve looks too rarely", Progress, inLease, `Sleep(ctx, «o.longest»)`, `4 * o.longest`},
	{"a waiter sleeps through an expiry", Progress, inLease, `WithTimeout(ctx, «o.longest»)`, `time.Hour`},
}
