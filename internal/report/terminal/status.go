package terminal

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/schedule"
	"github.com/lockrun/lockrun/internal/ui"
)

// Status prints the state and health of the selected keys. It reports whether every key in cfg.Keys
// has a state for which match returns true.
func Status(ctx context.Context, from survey.Source, cfg *config.Config, p *Page, match func(backends.State) bool) (bool, error) {
	t := statusTable()

	sel := core.Selection{Keys: cfg.Keys, Prefix: cfg.Prefix, Queues: true}
	sel.History = func(e *core.Entry, _ int) core.Depth { return health.WithManualSkips(e, core.Depth{}) }

	allHeld := true
	for e, err := range from.Survey(ctx, sel) {
		if err != nil {
			return false, err
		}
		allHeld = allHeld && slices.ContainsFunc(e.States, match)

		lines := StatusLines(e.States, health.Evaluate(e))
		if p.asJSON {
			JSONLines(p, lines)
			continue
		}
		for _, l := range lines {
			l.advise = AdviserFor(cfg)
			t.row(l.cells(t, p, e.At)...)
		}
	}

	if !p.asJSON {
		t.print(p)
	}

	return allHeld || len(cfg.Keys) == 0, nil
}

// IsHeld reports whether s is a held lease.
func IsHeld(s backends.State) bool { return s.State == backends.Held }

// StatusLine is one line of the status report: a lease, or a key that is not held.
type StatusLine struct {
	state   backends.State
	verdict health.Verdict
	advise  Adviser
}

// StatusLines returns one line for each state of a key.
func StatusLines(states []backends.State, v health.Verdict) (lines []StatusLine) {
	for _, s := range states {
		lines = append(lines, StatusLine{state: s, verdict: v})
	}

	return lines
}

// statusTable returns an empty status table. On a narrow terminal it hides the lease details before
// the columns that show whether the job works.
func statusTable() *table {
	t := &table{head: []string{leadHeading, "KEY", "STATE", "HOLDER", "AGE", "LEFT", "ATTEMPT", "WAITERS", "TOKEN", "HEALTH",
		"LAST RUN", "AGO", "ON", "FAILED", "NEXT", "RUN ID", "REASON", "ABOUT"}}

	t.shrink = t.columns("ABOUT", "REASON", "RUN ID", "ON", "HOLDER", leadHeading, "KEY")
	t.minWidths = []int{20, 20, 20, 8, 8, 24, 20}
	t.optional = t.columns("TOKEN", "RUN ID", "ATTEMPT", "LEFT", "ABOUT", "REASON", "WAITERS", "FAILED", "AGE", "ON", "NEXT", "HOLDER", "AGO", "LAST RUN", leadHeading)
	t.colored = t.columns("STATE", "HEALTH", "LAST RUN")

	return t
}

func (l StatusLine) cells(t *table, p *Page, now time.Time) []string {
	s, v := l.state, l.verdict
	key, age, left, next, failed := shownKey(s.Key), "", "", "", ""

	if s.Slot != nil && *s.Slot > 0 {
		key += fmt.Sprintf("[%d]", *s.Slot)
	}
	if s.AcquiredAt != nil {
		age = ui.Duration(max(now.Sub(*s.AcquiredAt), 0))
	}
	if s.ExpiresIn != nil {
		left = ui.Duration(max(*s.ExpiresIn, 0))
	}
	if !v.Next.IsZero() {
		next = ui.Duration(v.Next.Sub(now).Round(time.Second))
	}
	if v.Unreliable() {
		failed = fmt.Sprintf("%d/%d", v.Bad, v.Of)
	}

	lead, about := p.namesOf(s.Key, v.About)
	return slices.Concat(
		[]string{lead, key, s.State, s.Holder, age, left, nonZero(s.Attempt), nonZero(len(s.Queue)), nonZero(s.Token), string(v.Health)},
		lastRunCells(v.Last, now),
		[]string{failed, next, s.RunID, l.reason(t, p, now), about})
}

// reason returns the REASON cell, which explains a lease or a pause, or else the last run's crash.
// It also shows a duplicate, because the last run's outcome does not.
func (l StatusLine) reason(t *table, p *Page, now time.Time) string {
	s, last := l.state, l.verdict.Last

	switch {
	case s.Overdue && p.terminal:
		t.note(shownKey(s.Key) + ": " + l.advise.Overdue(s, now))
		return joined("may be dead", s.Reason)
	case s.Overdue:
		return joined(s.Reason, l.advise.Overdue(s, now))
	case l.verdict.FailedByDuplicate():
		return joined(s.Reason, "duplicate")
	case s.Reason != "" || l.verdict.Health != health.Failed || last.Outcome != backends.Crashed:
		return s.Reason
	case p.terminal:
		return t.reasonOf(last, p)
	}
	return joined("started at "+utc(last.StartedAt), t.reasonOf(last, p))
}

// lastRunCells returns the LAST RUN, AGO and ON cells for r, which may be nil.
func lastRunCells(r *backends.Record, now time.Time) []string {
	if r == nil {
		return make([]string, 3)
	}

	how := string(r.Outcome)
	if r.Outcome == backends.Failed && r.ExitCode != nil {
		how = fmt.Sprint("exit ", *health.ExitCode(r))
	}

	when := r.EndedAt
	if EndIsUnknown(r) {
		when = schedule.Latest(r.StartedAt, LastHeartbeat(r))
	}
	if health.IsMark(r) {
		how = "marked done"
	}
	return []string{how, roughly(now.Sub(when)), r.Holder}
}

// roughly formats a duration, truncated to its largest unit.
func roughly(d time.Duration) string {
	for _, unit := range []time.Duration{24 * time.Hour, time.Hour, time.Minute} {
		if d >= unit {
			return ui.Duration(d.Truncate(unit))
		}
	}
	return ui.Duration(max(d, 0).Truncate(time.Second))
}

// verdictJSON holds the fields that status --json appends to those of backends.State. Their names
// are part of lockrun's stable interface.
type verdictJSON struct {
	Health      health.Health     `json:"health"`
	LastOutcome *backends.Outcome `json:"last_outcome"`
	NextAt      *string           `json:"next_at"`
	Queue       []queuedJSON      `json:"queue"`
}

type queuedJSON struct {
	Holder *string `json:"holder"`
	Host   *string `json:"host"`
	PID    *int    `json:"pid"`
	RunID  *string `json:"run_id"`
	Since  *string `json:"since"`
}

// MarshalJSON encodes the state and the job's health as a single object.
func (l StatusLine) MarshalJSON() ([]byte, error) {
	more := verdictJSON{Health: l.verdict.Health, NextAt: timestamp(l.verdict.Next), Queue: []queuedJSON{}}
	if l.verdict.Last != nil {
		more.LastOutcome = &l.verdict.Last.Outcome
	}
	for _, q := range l.state.Queue {
		more.Queue = append(more.Queue, queuedJSON{
			Holder: orNull(q.Holder), Host: orNull(q.Host), PID: orNull(q.PID), RunID: orNull(q.RunID), Since: timestamp(q.Since),
		})
	}

	head, err := l.state.MarshalJSON()
	if err != nil {
		return nil, err
	}
	tail, err := ui.JSON(more)
	if err != nil {
		return nil, err
	}

	return slices.Concat(head[:len(head)-1], []byte(","), tail[1:]), nil
}

func orNull[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

// timestamp formats t like the JSON fields of backends.State, or returns nil for the zero time.
func timestamp(t time.Time) *string {
	if t.IsZero() {
		return nil
	}
	return new(t.UTC().Format("2006-01-02T15:04:05.000000Z"))
}

// nonZero formats n, or returns "" for 0.
func nonZero[T int | int64](n T) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(int64(n), 10)
}
