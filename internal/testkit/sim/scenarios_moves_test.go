package sim

import "time"

func init() { promiseScenarios = append(promiseScenarios, moveScenarios...) }

const (
	dailyAt3  = "0 3 * * *"
	dailyAt6  = "0 6 * * *"
	dailyAt9  = "0 9 * * *"
	dailyAt14 = "0 14 * * *"
	dailyAt23 = "0 23 * * *"

	twiceMonthly = "0 3 1,15 * *"
)

// payment returns the first run that cron starts on host for schedule, from n days after the epoch.
func payment(n time.Duration, host, schedule, about string) Run {
	return Run{At: calendarOf(schedule).next(n*day) + s, Host: host, Schedule: schedule, Attempts: 1, About: about}
}

func apply(at time.Duration, host, from, to, about string) Install {
	return Install{At: at, Host: host, From: from, To: to, Attempts: 1, About: about}
}

// oneFile returns a plan in which the hosts a and b begin with the same line, and then take steps.
func oneFile(schedule string, steps ...Step) Plan {
	first := []Step{apply(time.Minute, "a", "", schedule, "pay"), apply(5*time.Minute, "b", "", schedule, "pay")}
	return Plan{Moves: true, OneFile: true, Steps: append(first, steps...)}
}

var moveScenarios = []scenario{
	{"a job gets a new command, and moves before its next run", "succeeded succeeded done",
		oneFile(dailyAt6,
			payment(1, "a", dailyAt6, "pay"),
			apply(day+20*time.Hour, "a", dailyAt6, dailyAt6, "pay v2"),
			apply(day+21*time.Hour, "a", dailyAt6, dailyAt3, "pay v2"),
			payment(2, "a", dailyAt3, "pay v2"),
			payment(2, "b", dailyAt6, "pay"),
		)},

	{"a move survives a release that a host misses", "succeeded succeeded done",
		oneFile(dailyAt6,
			apply(20*time.Hour, "a", dailyAt6, dailyAt3, "pay"),
			payment(1, "a", dailyAt3, "pay"),
			apply(day+20*time.Hour, "a", dailyAt3, dailyAt3, "pay v2"),
			payment(2, "a", dailyAt3, "pay v2"),
			payment(2, "b", dailyAt6, "pay"),
		)},

	{"a move to a fifth schedule is remembered", "succeeded done",
		oneFile(dailyAt6,
			apply(18*time.Hour, "a", dailyAt6, dailyAt3, "pay"),
			apply(19*time.Hour, "a", dailyAt3, dailyAt23, "pay"),
			apply(20*time.Hour, "a", dailyAt23, dailyAt9, "pay"),
			payment(1, "a", dailyAt9, "pay"),
			apply(day+10*time.Hour, "a", dailyAt9, dailyAt14, "pay"),
			payment(1, "a", dailyAt14, "pay"),
		)},

	{"a failed tick that became done refuses its twin, after the schedule that succeeded is displaced", "failed succeeded done done",
		oneFile(dailyAt6,
			apply(18*time.Hour, "a", dailyAt6, dailyAt3, "pay"),
			Run{At: day + 3*time.Hour, Host: "a", Schedule: dailyAt3, Attempts: 2, About: "pay", Fails: true},
			Run{At: day + 6*time.Hour, Host: "b", Schedule: dailyAt6, Attempts: 2, About: "pay"},
			Run{At: day + 7*time.Hour, Host: "a", Schedule: dailyAt3, Attempts: 2, About: "pay"},
			apply(day+10*time.Hour, "a", dailyAt3, dailyAt9, "pay"),
			apply(day+11*time.Hour, "a", dailyAt9, "0 7 * * *", "pay"),
			apply(day+12*time.Hour, "a", "0 7 * * *", dailyAt14, "pay"),
			Command{At: day + 13*time.Hour, Verb: Status},
			Run{At: day + 14*time.Hour, Host: "a", Schedule: dailyAt14, Attempts: 2, About: "pay"},
		)},

	{"a job moves after a new line that was no move", "succeeded done",
		oneFile(dailyAt6,
			apply(20*time.Hour, "c", "", dailyAt9, "pay v2"),
			payment(1, "c", dailyAt9, "pay v2"),
			apply(day+10*time.Hour, "c", dailyAt9, dailyAt14, "pay v2"),
			payment(1, "c", dailyAt14, "pay v2"),
		)},

	{"a new line without --attempts is no move", "succeeded succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", dailyAt6, "pay"),
			Install{At: day + 20*time.Hour, Host: "c", To: dailyAt3, About: "pay"},
			Run{At: 2*day + 3*time.Hour, Host: "c", Schedule: dailyAt3, About: "pay"},
			payment(2, "a", dailyAt6, "pay"),
		}}},

	{"a new line without a description is no move", "succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", dailyAt6, ""),
			apply(day+7*time.Hour, "c", "", dailyAt9, ""),
			payment(1, "c", dailyAt9, ""),
		}}},

	{"a second line drops a move", "succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			apply(20*time.Hour, "a", dailyAt6, dailyAt3, "pay"),
			apply(21*time.Hour, "a", dailyAt3, dailyAt3+lineSeparator+dailyAt6, "pay"),
			payment(1, "a", dailyAt3, "pay"),
			payment(1, "a", dailyAt6, "audit"),
		}}},

	{"a forced rollback drops a move", "succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			apply(20*time.Hour, "a", dailyAt6, dailyAt3, "pay"),
			payment(1, "a", dailyAt3, "pay"),
			Install{At: day + 4*time.Hour, From: dailyAt3, To: dailyAt6, Attempts: 1, Force: true},
			payment(1, "a", dailyAt6, "pay"),
		}}},

	{"a move survives a host that is forced to the new time", "succeeded done",
		Plan{Moves: true, Steps: []Step{
			apply(20*time.Hour, "a", dailyAt6, dailyAt3, "pay"),
			Install{At: 21 * time.Hour, Host: "b", From: dailyAt6, To: dailyAt3, Attempts: 1, Force: true},
			payment(1, "a", dailyAt3, "pay"),
			payment(1, "c", dailyAt6, "pay"),
		}}},

	{"a one-off line runs again on its new date", "succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", "0 9 2 3 *", "pay"),
			apply(70*day, "a", "0 9 2 3 *", "0 9 6 4 *", "pay"),
			payment(70, "a", "0 9 6 4 *", "pay"),
		}}},

	{"a yearly job that changes only its hour runs once", "succeeded done",
		oneFile("0 9 2 3 *",
			payment(1, "a", "0 9 2 3 *", "pay"),
			apply(61*day+10*time.Hour, "a", "0 9 2 3 *", "0 14 2 3 *", "pay"),
			payment(1, "a", "0 14 2 3 *", "pay"),
		)},

	{"a job that gains a date runs at its next tick", "succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(40, "a", twiceMonthly, "pay"), // on a Tuesday
			apply(46*day, "a", twiceMonthly, "0 3 1,10,20 * *", "pay"),
			payment(46, "a", "0 3 1,10,20 * *", "pay"), // on Sunday
		}}},

	{"a job that moves one of its two dates runs once", "succeeded done",
		oneFile(twiceMonthly,
			payment(40, "a", twiceMonthly, "pay"),
			apply(46*day, "a", twiceMonthly, "0 3 1,16 * *", "pay"),
			payment(46, "a", "0 3 1,16 * *", "pay"),
		)},

	{"--apply does not skip the twin of a failure, although a backfill has succeeded since", "failed succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			Run{At: 2*day + 6*time.Hour, Schedule: dailyAt6, Attempts: 2, Fails: true},
			Run{At: 2*day + 7*time.Hour, Schedule: dailyAt6, Attempts: 2, RunID: nameOf(day + 6*time.Hour)},
			Install{At: 2*day + 8*time.Hour, From: dailyAt6, To: dailyAt9, Attempts: 2},
			Run{At: 2*day + 9*time.Hour, Schedule: dailyAt9, Attempts: 2},
		}}},
}
