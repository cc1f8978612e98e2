package show

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/health"
	"github.com/lockrun/lockrun/internal/reason"
	"github.com/lockrun/lockrun/internal/schedule"
)

// indent sets off what a job printed, and the lines to paste.
const indent = "    "

// facts returns what an operator needs to know about a job in trouble, and what to do. With room, it has more of the output.
func facts(e *backends.Entry, v health.Verdict, advise Adviser, room bool) (all []string) {
	switch {
	case v.Health == health.Failed:
		all = append(all, failureFacts(withOutput(v.Last, e.Records), room)...)
		if v.PausedItself {
			all = append(all, "--pause-after has paused it; to let it run again:", indent+advise.Resume(e.Key))
		}
		all = append(all, howToRepeat(e, v.Last, advise)...)
	case v.Health == health.Slow:
		l := health.Oldest(health.OwnRuns(e))
		all = append(all, fmt.Sprintf("it runs on %s as process %d; to end it (%s):", l.Holder, l.PID, StopRisk(l)), indent+advise.Stop(l))
	case v.Health == health.Late && v.NeverFinishes():
		all = append(all, "give it a longer interval, or leave out --replace")
	case v.Health == health.Late:
		all = append(all, lateFacts(e, v, advise)...)
	}

	return all
}

// lateFacts tells a job that hosts still ask for, but whose keys are busy, from one that may be retired.
func lateFacts(e *backends.Entry, v health.Verdict, advise Adviser) []string {
	all := []string{"it has never run"}
	if v.Last != nil {
		all[0] = "it last ran on " + v.Last.Holder
	}
	runNow := howToRun("to run it now", advise, e.Key, v.Schedule, "", 0)

	if skip := latestSkip(e, v.Since); skip != nil {
		why := wrapped(fmt.Sprintf("%s has skipped its latest tick: %s", skip.Holder, skip.Reason))
		return slices.Concat(all, why, []string{"give it a longer --wait, or other times"}, runNow)
	}
	return slices.Concat(all, runNow, []string{"if the job is retired, or has another key now:", indent + advise.Forget(e.Key)})
}

// latestSkip returns the run that found a key busy at the latest tick of a job that is late since then, or nil.
func latestSkip(e *backends.Entry, since time.Time) *backends.Record {
	for _, s := range e.Ticks {
		since = schedule.Latest(since, s.Last)
	}

	for i, r := range e.Records {
		obstacle := reason.Obstacle(r.Reason)
		wasBusy := r.Outcome == backends.Skipped && (reason.IsNeeds(obstacle) || reason.IsHeld(obstacle))
		if wasBusy && r.EndedAt.After(since.Add(-earlyHost)) {
			return &e.Records[i]
		}
	}
	return nil
}

// earlyHost is how long before a tick, by the store's clock, a host may ask for it.
const earlyHost = 5 * time.Second

func howToRepeat(e *backends.Entry, run *backends.Record, advise Adviser) (all []string) {
	repeat := Repeat{Run: run}
	repeat.NoteLeases(e.States)
	for i := range e.Records {
		repeat.NoteRecord(&e.Records[i])
	}

	if repeat.RunningOn != "" {
		return []string{"it is running again on " + repeat.RunningOn}
	}

	title := "to run it again"
	if caution := repeat.Caution(); caution != "" {
		all, title = wrapped(caution), "if it is safe to start it from the beginning"
	}
	all = append(all, howToRun(title, advise, e.Key, run.Schedule, run.RunID, repeat.Attempts())...)

	if repeat.NoAttemptLeft {
		all = append(all, "if all its work is done, mark it as succeeded:", indent+advise.MarkDone(run.Key, run.RunID))
	}
	return all
}

func howToRun(title string, advise Adviser, key, schedule, runID string, attempts int) []string {
	if schedule == "" {
		return []string{title + ", with its command and its other options:", indent + advise.Run(key, runID, attempts)}
	}
	return []string{title + ", on a host that has its crontab:", indent + advise.Retry(key, runID, attempts)}
}

// withOutput returns the copy of a run that has its output, if there is one.
func withOutput(run *backends.Record, records []backends.Record) *backends.Record {
	same := func(r backends.Record) bool { return r.Output != "" && r.Token == run.Token && r.Owner == run.Owner }
	if i := slices.IndexFunc(records, same); i >= 0 {
		return &records[i]
	}
	return run
}

func failureFacts(r *backends.Record, room bool) (all []string) {
	if r.Failures > 1 {
		all = append(all, fmt.Sprintf("%d runs in a row have not succeeded", r.Failures))
	}
	if why, _, _ := reason.CutNoOutput(Reason(r)); why != "" {
		all = append(all, wrapped("reason: "+why)...)
	}

	lines := lastLines(r.Output, 5)
	switch {
	case len(lines) > 1 && room:
		all = append(all, "it printed, as lockrun logs shows in full:")
		for _, line := range lines {
			all = append(all, indent+line)
		}
	case len(lines) > 0:
		all = append(all, "it printed: "+lines[len(lines)-1])
	case r.Outcome.Started():
		all = append(all, wrapped("no output was kept: "+WhereOutputIs(r))...)
	}

	return all
}

// textWidth leaves room for the indent in a line of 100 columns.
const textWidth = 96

// wrapped breaks a text between its words.
func wrapped(text string) (lines []string) {
	for word := range strings.FieldsSeq(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(word) < textWidth {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

// lastLines returns the last n lines of an output that are not blank, each cut to a readable length.
func lastLines(output string, n int) (all []string) {
	const longest = 100

	for line := range strings.Lines(output) {
		line = strings.TrimSpace(line)
		if letters := []rune(line); len(letters) > longest {
			line = string(letters[:longest]) + "…"
		}
		if line != "" {
			all = append(all, line)
		}
	}

	return all[max(0, len(all)-n):]
}
