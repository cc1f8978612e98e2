package backends

import "slices"

// Outcome is how a run ended.
type Outcome string

// The outcomes of a run. Their string values are a stable interface.
const (
	Succeeded   Outcome = "succeeded"   // the command exited with status 0
	Failed      Outcome = "failed"      // the command ended with any other status
	Skipped     Outcome = "skipped"     // the key was held by another run, or paused
	Done        Outcome = "done"        // the run id had already succeeded
	Lost        Outcome = "lost"        // the lease was lost while the command ran
	TimedOut    Outcome = "timeout"     // --timeout ended the command
	Unavailable Outcome = "unavailable" // the store gave no definite response
	NotStarted  Outcome = "not-started" // the command could not be executed
	Unlocked    Outcome = "unlocked"    // an operator broke the lease
	Crashed     Outcome = "crashed"     // no result: the holder died or could not reach the store
	Stopped     Outcome = "stopped"     // lockrun stop or --replace ended the command
)

// The outcomes of records that do not describe a run; see [Notes].
const (
	Missed    Outcome = "missed"    // no host requested one or more ticks
	WasPaused Outcome = "paused"    // an operator paused the key
	Resumed   Outcome = "resumed"   // an operator ended a pause
	Forgotten Outcome = "forgotten" // an operator deleted the key's data
)

// OutcomeKind groups outcomes that have the same effect on a job's health and are displayed alike
// in reports.
type OutcomeKind int

// The kinds of outcomes. The first three indicate a problem; see [Outcome.Bad].
const (
	KindFailure OutcomeKind = iota // the command failed or timed out
	KindCutOff                     // the lease ended before the command did
	KindNoStart                    // the command should have started, but could not
	KindSuccess
	KindStop // the command was stopped on request
	KindSkip // the command was deliberately not started
	KindNote // the record does not describe a run
)

// Traits lists the properties of an outcome.
type Traits struct {
	Outcome Outcome
	Kind    OutcomeKind

	Refusal  bool // the run never had a lease
	Released bool // only the holder's own release records this outcome

	// Conclusive means that the job itself or an operator ended the run unsuccessfully, so a
	// standby does not repeat it.
	Conclusive bool

	Phrase      string // follows the job's name in a sentence, such as "was skipped"
	Explanation string // what happened, and what lockrun did about it
}

var outcomeTable = []Traits{
	{Outcome: Succeeded, Kind: KindSuccess, Released: true, Phrase: "succeeded",
		Explanation: "The command ended without an error, and the lease was released."},
	{Outcome: Failed, Kind: KindFailure, Released: true, Conclusive: true, Phrase: "failed",
		Explanation: "The command itself ended with an error. The lease was released."},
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
		Explanation: "The command was not started, because a run with the same scheduled time or run id had already succeeded, or because the job had moved and had already run on its other schedule."},
	{Outcome: Missed, Kind: KindNote, Phrase: "was missed",
		Explanation: "The job was due, but no host started it."},
	{Outcome: WasPaused, Kind: KindNote, Phrase: "was paused",
		Explanation: "The job was paused, so no new run could start."},
	{Outcome: Resumed, Kind: KindNote, Phrase: "was resumed",
		Explanation: "The job was resumed after a pause."},
	{Outcome: Forgotten, Kind: KindNote, Phrase: "was forgotten",
		Explanation: "An operator deleted the job's history and the record of which runs had succeeded."},
}

// Notes lists the outcomes of records that describe events between runs. They count as neither runs
// nor refusals, and a [Query] must select them explicitly.
var Notes = outcomesWhere(func(t Traits) bool { return t.Kind == KindNote })

// Runs lists the outcomes of runs that had a lease, Refusals those of runs that did not, and
// Outcomes both.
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

// Traits returns the outcome's properties. An unknown outcome, such as one from a later release,
// counts as a failure.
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

// Refusal reports whether the outcome belongs to a run that never had a lease. Refusals are stored
// separately from runs.
func (o Outcome) Refusal() bool { return o.Traits().Refusal }

// Note reports whether the outcome is one of the [Notes].
func (o Outcome) Note() bool { return o.Kind() == KindNote }

// Released reports whether only the holder's own release records this outcome. It is used to
// recognise a retried release.
func (o Outcome) Released() bool { return o.Traits().Released }

// Bad reports whether the outcome indicates a problem. Skips are normal and stops are intentional,
// so neither is bad.
func (o Outcome) Bad() bool {
	kind := o.Kind()
	return kind == KindFailure || kind == KindCutOff || kind == KindNoStart
}

// Started reports whether a run started its command.
func (o Outcome) Started() bool {
	kind := o.Kind()
	return kind != KindNoStart && kind != KindSkip && kind != KindNote
}

// Acts lists the outcomes of operator actions, which appear in the audit log.
var Acts = []Outcome{WasPaused, Resumed, Forgotten}
