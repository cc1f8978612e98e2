package terminal

import (
	"cmp"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
)

// Caption identifies the run that printed l.Output, which must not be empty. essential is true if
// the output would mislead without the caption, because it is a snapshot or a newer run exists.
func (l *Log) Caption() (text string, essential bool) {
	text = "output of the run that " + describeRun(l.run)
	if l.snapshot != nil {
		text += "; captured " + ago(l.snapshot.CapturedAt, l.now)
	}
	if l.snapshot != nil && !l.snapshot.Final && l.run.Outcome != stillRunning {
		text += ", and the job may have continued after that"
	}

	newest := l.newest()
	if newest == nil || byStart(*newest, *l.run) <= 0 {
		return text, l.snapshot != nil
	}

	if failure := l.first(isFailure); !l.query.namesRun() && failure != nil && failure.Output == "" && byStart(*failure, *l.run) > 0 {
		text += "; no output was kept for a more recent failed run (" + WhereOutputIs(failure) + ")"
	}
	if l.query.RunID != "" {
		return text + "; the latest attempt of this run id " + describeRun(newest), true
	}
	return text + "; the latest run " + describeRun(newest), true
}

// WhyEmpty explains why l has no output, and where to look instead.
func (l *Log) WhyEmpty(advise Adviser) string {
	key, failure, run := l.query.Key, l.first(isFailure), l.run
	if l.query.RunID != "" {
		run = l.newest()
	}

	switch {
	case l.noRuns != "":
		return l.noRuns + "; see " + cmp.Or(advise.line("history", key), advise.Command("history"))
	case run != nil:
		return fmt.Sprintf("no output was kept for the run of %q that %s; %s", key, describeRun(run), l.remedy(run, advise))
	case l.query.Token != 0:
		return fmt.Sprintf("no run of %q has token %d; see %s", key, l.query.Token, advise.Command("history"))
	case len(l.runs) == 0:
		return fmt.Sprintf("no output was kept for %q: this store has no run of that key; see %s", key, advise.Command("status"))
	case failure != nil && byStart(*failure, *l.newest()) == 0:
		return fmt.Sprintf("no output was kept for %q: %s", key, WhereOutputIs(failure))
	}
	return fmt.Sprintf("no output was kept for %q: its latest run %s; %s", key, describeRun(l.newest()), l.remedy(l.newest(), advise))
}

// remedy suggests where to find the output of r. The text must be correct with or without
// --live-output, because the store does not record whether a run used that option.
func (l *Log) remedy(r *backends.Record, advise Adviser) string {
	ifRedirected := "; if the job redirects its output, check for a log file on " + r.Holder

	switch {
	case l.snapshot != nil:
		return fmt.Sprintf("as of %s, the job had printed nothing or had redirected its output; check for a log file on %s", utc(l.snapshot.CapturedAt), r.Holder)
	case r.Outcome == backends.NotStarted:
		return advise.Command("history") + " shows why"
	case r.Outcome == backends.Succeeded:
		return "the output of a successful run is kept only if the run is recent and used --live-output" + ifRedirected
	case r.Outcome == stillRunning, r.Outcome == missedHeartbeat, EndIsUnknown(r):
		return "the output of an unfinished run is available only if the job uses --live-output and has already saved some output" + ifRedirected
	}
	return WhereOutputIs(r)
}

// describeRun returns a phrase that follows "the run", such as "started at TIME on HOST and
// failed".
func describeRun(r *backends.Record) string {
	outcome := r.Outcome.Traits().Phrase

	switch {
	case r.Outcome == stillRunning:
		outcome = "is still running"
	case r.Outcome == missedHeartbeat:
		outcome = "has missed a heartbeat"
	case r.Outcome == unrecorded:
		outcome = "is no longer in the history"
	case r.Outcome == backends.NotStarted:
		outcome = "could not start its command"
	case r.Outcome == backends.Failed && r.ExitCode != nil:
		outcome = fmt.Sprintf("failed with exit code %d", *health.ExitCode(r))
	}
	return fmt.Sprintf("started at %s on %s and %s", utc(r.StartedAt), r.Holder, outcome)
}
