package sim

import "time"

func init() { promiseScenarios = append(promiseScenarios, moveScenarios...) }

const (
	dailyAt3  = "0 3 * * *"
	dailyAt6  = "0 6 * * *"
	dailyAt9  = "0 9 * * *"
	dailyAt14 = "0 14 * * *"
)

// payment returns the run that cron starts on host for schedule, n days after the epoch.
func payment(n time.Duration, host, schedule, work string) Run {
	return Run{At: calendarOf(schedule).next(n*day) + s, Host: host, Schedule: schedule, Attempts: 1, Work: work}
}

func move(at time.Duration, host, from, to string) Install {
	return Install{At: at, Host: host, From: from, To: to, Attempts: 1}
}

// moveScenarios are orders of hosts that few seeds reach.
var moveScenarios = []scenario{
	{"a new host adds a second job at the old time between two hosts' moves", "succeeded succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", dailyAt6, ""),
			move(day+20*time.Hour, "a", dailyAt6, dailyAt3),
			move(day+21*time.Hour, "c", "", dailyAt6),
			move(day+22*time.Hour, "b", dailyAt6, dailyAt3),
			payment(2, "b", dailyAt3, ""),
			payment(2, "c", dailyAt6, "second"),
		}}},

	{"a copy gets its own command, and then its own time", "succeeded succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", dailyAt6, ""),
			Install{At: day + 20*time.Hour, Host: "b", From: dailyAt6, To: dailyAt6, Attempts: 1, NewCommand: true},
			move(day+21*time.Hour, "b", dailyAt6, dailyAt9),
			payment(2, "a", dailyAt6, ""),
			payment(2, "b", dailyAt9, "second"),
		}}},

	{"a region takes a time that another has left before its first run", "succeeded succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "c", dailyAt14, "regional"),
			move(day+20*time.Hour, "a", dailyAt6, dailyAt3),
			move(day+21*time.Hour, "c", dailyAt14, dailyAt6),
			move(day+22*time.Hour, "b", dailyAt6, dailyAt3),
			payment(2, "b", dailyAt3, ""),
			payment(2, "c", dailyAt6, "regional"),
		}}},

	{"the second job's time runs before the last host leaves it", "succeeded succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", dailyAt6, ""),
			move(2*day+4*time.Hour, "a", dailyAt6, dailyAt3+lineSeparator+dailyAt6),
			payment(2, "a", dailyAt6, "second"),
			move(2*day+7*time.Hour, "b", dailyAt6, dailyAt3),
			payment(3, "b", dailyAt3, ""),
			payment(3, "a", dailyAt6, "second"),
		}}},

	{"--apply does not skip the twin of a failure, although a backfill has succeeded since", "failed succeeded succeeded",
		Plan{Moves: true, Steps: []Step{
			Run{At: 2*day + 6*time.Hour, Schedule: dailyAt6, Attempts: 2, Fails: true},
			Run{At: 2*day + 7*time.Hour, Schedule: dailyAt6, Attempts: 2, RunID: nameOf(day + 6*time.Hour)},
			Install{At: 2*day + 8*time.Hour, From: dailyAt6, To: dailyAt9, Attempts: 2},
			Run{At: 2*day + 9*time.Hour, Schedule: dailyAt9, Attempts: 2},
		}}},

	{"a region moves again once the time that it has taken has run twice", "succeeded succeeded done",
		Plan{Moves: true, Steps: []Step{
			payment(1, "a", dailyAt6, ""),
			payment(1, "c", dailyAt14, "regional"),
			payment(2, "a", dailyAt6, ""),
			payment(2, "c", dailyAt14, "regional"),
			move(2*day+20*time.Hour, "c", dailyAt14, dailyAt6),
			move(2*day+21*time.Hour, "a", dailyAt6, dailyAt3),
			payment(3, "a", dailyAt3, ""),
			payment(3, "c", dailyAt6, "regional"),
			payment(4, "a", dailyAt3, ""),
			payment(4, "c", dailyAt6, "regional"),
			move(4*day+7*time.Hour, "c", dailyAt6, dailyAt9),
			payment(4, "c", dailyAt9, "regional"),
		}}},
}
