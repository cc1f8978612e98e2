package backends

import "slices"

// Outcome is how a run ended.
type Outcome string

// The outcomes of a run; the words are part of the contract with users.
const (
	Succeeded   Outcome = "succeeded"   // COMMAND exited 0
	Failed      Outcome = "failed"      // COMMAND exited otherwise
	Skipped     Outcome = "skipped"     // held by another, or paused
	Done        Outcome = "done"        // the run id had already succeeded
	Lost        Outcome = "lost"        // the lease was lost while COMMAND ran
	TimedOut    Outcome = "timeout"     // --timeout ended COMMAND
	Unavailable Outcome = "unavailable" // the backend could not answer for certain
	NotStarted  Outcome = "not-started" // COMMAND could not be executed
	Unlocked    Outcome = "unlocked"    // an operator broke the lease
	Crashed     Outcome = "crashed"     // nobody reported the end: the holder died, or could not reach the store
	Stopped     Outcome = "stopped"     // lockrun stop, or a run with --replace, ended COMMAND
)

// The outcomes of records that are no runs; see [Notes].
const (
	Missed    Outcome = "missed"    // nobody asked for one or more ticks
	WasPaused Outcome = "paused"    // an operator paused the key
	Resumed   Outcome = "resumed"   // an operator ended a pause
	Forgotten Outcome = "forgotten" // an operator removed what the store had of the key
)

// OutcomeKind groups the outcomes that mean the same for the health of a job, and look alike in reports.
type OutcomeKind int

// The kinds of outcomes. The first three are trouble.
const (
	KindFailure OutcomeKind = iota // the command did not do its work
	KindCutOff                     // the lease ended before the command did
	KindNoStart                    // the command should have started, and could not
	KindSuccess
	KindStop // somebody asked the command to end
	KindSkip // the command was not to start
	KindNote // no run at all
)

// Traits is all that follows from an outcome.
type Traits struct {
	Outcome Outcome
	Kind    OutcomeKind

	Refusal    bool // the run never had a lease
	Released   bool // only the holder's own release writes it
	Conclusive bool // the job itself or an operator ended the run without success, so a standby does not repeat it

	Phrase      string // follows the job's name in a sentence
	Explanation string // what happened, and what lockrun did about it
}

var outcomeTable = []Traits{
	{Outcome: Succeeded, Kind: KindSuccess, Released: true, Phrase: "succeeded",
		Explanation: "The command ended without an error, and the lease was released."},
	{Outcome: Failed, Kind: KindFailure, Released: true, Conclusive: true, Phrase: "failed",
		Explanation: "The command itself ended with an error. The lease was released, so the next run can start immediately."},
	{Outcome: Lost, Kind: KindCutOff, Phrase: "lost its lease and was stopped",
		Explanation: "The lease could not be renewed, so the command was stopped before another host could acquire the lease."},
	{Outcome: TimedOut, Kind: KindFailure, Released: true, Conclusive: true, Phrase: "ran out of time",
		Explanation: "The command reached its --timeout and was stopped. The lease was released."},
	{Outcome: NotStarted, Kind: KindNoStart, Released: true, Phrase: "could not be started",
		Explanation: "The command could not be started."},
	{Outcome: Unlocked, Kind: KindCutOff, Phrase: "was unlocked",
		Explanation: "An operator forcibly released the lease, so the command was stopped."},
	{Outcome: Crashed, Kind: KindCutOff, Phrase: "crashed",
		Explanation: "This run never reported a result: lockrun or its host either crashed or lost contact with the store. " +
			"The job was free to run again once the lease had expired."},
	{Outcome: Stopped, Kind: KindStop, Released: true, Conclusive: true, Phrase: "was stopped",
		Explanation: "The command was stopped by lockrun stop or by a run with --replace. The lease was held until the command exited."},
	{Outcome: Unavailable, Kind: KindNoStart, Refusal: true, Phrase: "could not access the store",
		Explanation: "The command was not started, because the store was unavailable and lockrun could not check whether another host was running it."},
	{Outcome: Skipped, Kind: KindSkip, Refusal: true, Phrase: "was skipped",
		Explanation: "The command was not started, because another run held the lease or the job was paused."},
	{Outcome: Done, Kind: KindSkip, Refusal: true, Phrase: "was already done",
		Explanation: "The command was not started, because a run with the same scheduled time or run id had already succeeded."},
	{Outcome: Missed, Kind: KindNote, Phrase: "was missed",
		Explanation: "The job was due, but no host started it."},
	{Outcome: WasPaused, Kind: KindNote, Phrase: "was paused",
		Explanation: "The job was paused, so no new run could start."},
	{Outcome: Resumed, Kind: KindNote, Phrase: "was resumed",
		Explanation: "The job was resumed after a pause."},
	{Outcome: Forgotten, Kind: KindNote, Phrase: "was forgotten",
		Explanation: "An operator deleted the job's history and the record of which runs had succeeded."},
}

// Notes are the outcomes of records that say what happened between runs. They count neither as runs nor as refusals, and
// a [Query] has to ask for them.
var Notes = outcomesWhere(func(t Traits) bool { return t.Kind == KindNote })

// The outcomes of runs that had a lease, of those that were refused one, and both together.
var (
	Runs     = outcomesWhere(func(t Traits) bool { return !t.Refusal && t.Kind != KindNote })
	Refusals = outcomesWhere(func(t Traits) bool { return t.Refusal })
	Outcomes = slices.Concat(Runs, Refusals)
)

func outcomesWhere(match func(Traits) bool) (all []Outcome) {
	for _, t := range outcomeTable {
		if match(t) {
			all = append(all, t.Outcome)
		}
	}
	return slices.Clip(all)
}

// Traits returns the outcome's row. An outcome of a later release counts as a failure.
func (o Outcome) Traits() Traits {
	for i := range outcomeTable {
		if outcomeTable[i].Outcome == o {
			return outcomeTable[i]
		}
	}
	return Traits{Outcome: o, Kind: KindFailure, Phrase: string(o)}
}

// Kind returns the outcome's kind.
func (o Outcome) Kind() OutcomeKind { return o.Traits().Kind }

// Refusal reports whether the outcome belongs to a run that never had a lease. Refusals are kept apart from runs.
func (o Outcome) Refusal() bool { return o.Traits().Refusal }

// Note reports whether the outcome is one of the [Notes].
func (o Outcome) Note() bool { return o.Kind() == KindNote }

// Released reports whether only the holder's own release writes this outcome. That is how a repeated release is recognised.
func (o Outcome) Released() bool { return o.Traits().Released }

// Bad reports whether a run went wrong. Skips are normal, and a stop is what somebody asked for.
func (o Outcome) Bad() bool {
	kind := o.Kind()
	return kind == KindFailure || kind == KindCutOff || kind == KindNoStart
}

// Started reports whether a run started its command.
func (o Outcome) Started() bool {
	kind := o.Kind()
	return kind != KindNoStart && kind != KindSkip && kind != KindNote
}
