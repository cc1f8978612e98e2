package sim

func init() { mutants = append(mutants, moveMutants...) }

// moveMutants make the rules for a moved job too narrow, so that it starts twice, or too wide, so
// that it loses a run.
var moveMutants = []mutant{
	{"moves: only an earlier tick is a twin", MovedOnce, inState, `if «attempted» && d.Remembered.Twins`, `attempted && other.Before(own)`},
	{"moves: only a success is a twin", MovedOnce, inState, `attempted := «isTick» &&`, `isTick && !runState.Done.IsZero()`},
	{"moves: a tie is not the nearest tick", MovedOnce, inSchedule, `return «s.Has(tick)» && tick.Sub(t)`, `s.Has(tick) && t.Sub(s.Before(t)) != s.After(t).Sub(t)`},
	{"moves: the period is always a day", MovedOnce, inSchedule, `return «period != NoPeriod» && period ==`, `period == Day`},
	{"moves: a period ignores the twin's zone", MovedOnce, inSchedule, `tickB.In(«b.loc»)`, `a.loc`},
	{"moves: a move back is not recorded", MovedOnce, inState, `!(«knowsFrom && knowsTo»)`, `false`},
	{"moves: a key remembers only two schedules", MovedOnce, inState, `len(all)-«maxRemembered»`, `2`},
	{"moves: an unchanged old line drops the move", MovedOnce, inState, `!isNewest() && «!keepsTime»`, `true`},
	{"moves: a taken schedule stays taken", MovedOnce, inState, `m.Taken.Zone); «c != nil && c.Latest > m.TakenUntil»`, `c != nil && false`},
	{"moves: --apply does not mark the tick that it skips", MovedOnce, inStoreset, `RunID: «schedule.RunID(start.Tick)»`, `twin.RunID`},

	{"moves: ticks of different frequencies are twins", PeriodRuns, inSchedule, `period == b.Period()`, `true`},
	{"moves: ticks of different periods are twins", PeriodRuns, inSchedule, `period.start(«tickA.In(a.loc)»)`, `tickB.In(b.loc)`},
	{"moves: any two ticks of a period are twins", PeriodRuns, inSchedule, `a.isNearest(tickA, tickB) && b.isNearest(tickB, tickA)`, `true`},
	{"moves: a run without --attempts has twins", PeriodRuns, inState, `Schedules == nil || «r.Attempts == 0»`, `false`},
	{"moves: a forced change is a move", PeriodRuns, inState, `!job.MayMove`, `false`},
	{"moves: a change to a schedule that has run is a move", PeriodRuns, inState, `d.hasRunOn(to)`, `false`},
	{"moves: a change to a time that another job has left is a move", PeriodRuns, inState, `d.Remembered.IsEarlier(to)`, `false`},
	{"moves: another job's move keeps the earlier schedules", PeriodRuns, inState, `if «knowsFrom» {`, `true`},
	{"moves: a new command keeps the move", PeriodRuns, inState, `isOtherJob || «job.NewCommand»`, `false`},
	{"moves: a second line keeps the move", PeriodRuns, inState, "|| «job.Shared» {\n\t\t\tm.Remembered", `false`},
	{"moves: another schedule keeps the move", PeriodRuns, inState, `isOtherJob := «!isNewest()»`, `false`},
	{"moves: a region does not take the other's time", PeriodRuns, inState, `|| «d.hasAlternated(job)»`, `false`},
	{"moves: a new host does not take the old time", PeriodRuns, inState, `m.IsEarlier(own) && «!hadMovedJob»`, `hadMovedJob && false`},
	{"moves: a copy with its own command does not take its time", PeriodRuns, inState, `if «keepsTime» && job.NewCommand`, `false`},
	{"moves: a schedule is taken only until its next tick", PeriodRuns, inState, `taken.Cron().After(began)`, `began`},
	{"moves: a second line does not take the old time", PeriodRuns, inState, `return had, «true»`, `false`},
	{"moves: --apply skips the twin of a failure", PeriodRuns, inState, `done := «d.firstDone(twins)»`, `append(twins, "")[0]`},

	{"moves: --apply skips no start", SkipsSecondStart, inState, `moved.Remembered.Schedules = «d.schedulesAfterMove(job)»`, `nil`},
	{"moves: --apply skips a start after a failure", SkipsSecondStart, inState, `done != "" && «d.lastRunSucceeded()»`, `true`},
}
