package sim

func init() { mutants = append(mutants, moveMutants...) }

// hasNewCommand is true in package state if job's description differs from that of the key's last
// run, which is a store's only sign of a new command.
const hasNewCommand = `cmp.Or(d.Log.Newest(func(r backends.Record) bool { return health.JobRan(&r) }), &backends.Record{About: job.About}).About != job.About`

// moveMutants make the rules for a moved job too narrow, so that it starts twice, or too wide, so
// that it loses a run.
var moveMutants = []mutant{
	{"moves: a new command prevents a move", PeriodOnce, inState, `case «!job.MayMove»:`, `!job.MayMove || ` + hasNewCommand},
	{"moves: a new command ends a move", PeriodOnce, inState, `|| «(hasNewTime && !isNewest())»`, `(!isNewest() && hasNewTime) || ` + hasNewCommand},
	{"moves: a new host with the old file ends a move", PeriodOnce, inState, `hasNewTime := «len(job.Previous) > 0»`, `true`},
	{"moves: a new line is no move", PeriodOnce, inState, `«last == nil» || last.About`, `true`},
	{"moves: a fifth schedule is never recorded", PeriodOnce, inState, `all = «append(all, from, to)»`, `append(slices.Clone(all), from, to)[:min(len(all)+2, maxRemembered)]`},
	{"moves: yearly ticks are never twins", PeriodOnce, inSchedule, `«period == NoPeriod» ||`, `period == NoPeriod || period == Year`},
	{"moves: schedules with a common tick have no twins", PeriodOnce, inSchedule, `a.Count(first, last) != b.Count(first, last)`, `true`},

	{"moves: only an earlier tick is a twin", MovedOnce, inState, `if «attempted» && d.Remembered.Twins`, `attempted && other.Before(own)`},
	{"moves: only a success is a twin", MovedOnce, inState, `attempted := «isTick» &&`, `isTick && !runState.Done.IsZero()`},
	{"moves: a tie is not the nearest tick", MovedOnce, inSchedule, `return «s.Has(tick)» && tick.Sub(t)`, `s.Has(tick) && t.Sub(s.Before(t)) != s.After(t).Sub(t)`},
	{"moves: the period is always a day", MovedOnce, inSchedule, `if «period == Year» {`, `true`},
	{"moves: a period ignores the twin's zone", MovedOnce, inSchedule, `tickB.In(«b.loc»)`, `a.loc`},
	{"moves: four and five Mondays are different frequencies", MovedOnce, inSchedule, `!a.Meets(b)`, `false`},
	{"moves: a move back is not recorded", MovedOnce, inState, `if «!knowsBoth» &&`, `true`},
	{"moves: a key remembers only two schedules", MovedOnce, inState, `len(all)-«maxRemembered»`, `2`},
	{"moves: an unchanged old line drops the move", MovedOnce, inState, `!slices.ContainsFunc(job.Previous, own.Same)`, `true`},
	{"moves: a forced change to the newest schedule drops the move", MovedOnce, inState, `hasNewTime && «!isNewest()»`, `true`},
	{"moves: only the first store marks a refused tick", MovedOnce, inState, `!isTwin && «seen.OtherScheduleSucceeded()»`, `false`},

	{"moves: ticks of different frequencies are twins", PeriodRuns, inSchedule, `period != b.Period()`, `false`},
	{"moves: ticks of different periods are twins", PeriodRuns, inSchedule, `period.start(«tickA.In(a.loc)»)`, `tickB.In(b.loc)`},
	{"moves: any two ticks of a period are twins", PeriodRuns, inSchedule, `a.isNearest(tickA, tickB) && b.isNearest(tickB, tickA)`, `true`},
	{"moves: yearly ticks on different dates are twins", PeriodRuns, inSchedule, `period = Day`, ``},
	{"moves: a job that gains a date has twins", PeriodRuns, inSchedule, `!changesFrequency(a, b, Latest(tickA, tickB))`, `true`},
	{"moves: a run without --attempts has twins", PeriodRuns, inState, `Schedules == nil || «r.Attempts == 0»`, `false`},
	{"moves: a forced change is a move", PeriodRuns, inState, `move := d.moveOf(«job»); move != nil`, `func() core.InstalledJob { j := job; j.MayMove = !j.Shared; return j }()`},
	{"moves: a change to a schedule that has run is a move", PeriodRuns, inState, `d.hasRunOn(to)`, `false`},
	{"moves: a move from another schedule keeps the earlier ones", PeriodRuns, inState, `if «m.Index(from) >= 0» {`, `true`},
	{"moves: a second line keeps the move", PeriodRuns, inState, `} else if «job.Shared» ||`, `false`},
	{"moves: another schedule keeps the move", PeriodRuns, inState, `(«hasNewTime» &&`, `false`},
	{"moves: a new line without --attempts is a move", PeriodRuns, inState, `if «job.Attempts == 0» ||`, `false`},
	{"moves: a new line without a description is a move", PeriodRuns, inState, `|| «job.About == ""» ||`, `false`},
	{"moves: a new line with another description is a move", PeriodRuns, inState, `last.About != job.About`, `false`},

	{"moves: a new line with a remembered schedule is a move", TruePreview, inState, `d.Remembered.Index(job.ZonedSchedule()) >= 0`, `false`},
	{"moves: a new line's notice names no holder", TruePreview, inState, `Zone: last.Zone}, Holder: «last.Holder»`, `""`},
	{"moves: --apply skips no start", TruePreview, inState, `move.Skipped = next`, ``},
	{"moves: --apply skips the twin of a failure", TruePreview, inState, `d.firstDone(twins) != ""`, `twins != nil`},
	{"moves: --apply skips a start after a failure", TruePreview, inState, `&& «d.lastRunSucceeded()»`, `true`},

	{"moves: a refusal records a success", ReportsMove, inState, `«d.setDone»(r.RunID, r.Schedule, r.Zone, at)`,
		`func(id, _, _ string, at Moment) { _ = d.MarkDone(backends.Record{Key: d.Key, RunID: id, Holder: r.Holder, Owner: r.Owner, Outcome: backends.Succeeded}, backends.Keep{}, at) }`},
	{"moves: the next start omits a tick whose twin has failed", ReportsMove, inState, `s.Attempts > 0 && «!s.Done.IsZero()»`, `true`},
	{"moves: the next start includes a tick whose twin has succeeded", ReportsMove, inHealth, `e.Remembered.Twins(own, tick, twin.ZonedSchedule, other)`, `false && e.Remembered.Twins(own, tick, twin.ZonedSchedule, other)`},
	{"moves: a refused host is not named", ReportsMove, inState, `runState.Refused = r.Holder`, ``},
	{"moves: a left-behind host has the time of the report", ReportsMove, inState, `At: «tick.UTC()»`, `at.Now`},
}
