package commands

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/cli/crontab"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/report/terminal"
)

// pauseMargin keeps the advised pause in force for a host whose cron starts the job late.
const pauseMargin = 5 * time.Minute

// secondStarts returns a finding for each job that its new schedule would start again today.
func secondStarts(inv *invocation.Invocation, changes []crontab.Change) (findings []crontab.Finding) {
	now := time.Now()
	moved := slices.DeleteFunc(slices.Clone(changes), func(c crontab.Change) bool {
		return c.Move == nil || !c.Move.SameDay(now, c.Move.To.After(now))
	})

	var keys []string
	for _, c := range moved {
		keys = append(keys, c.Key)
	}

	entries := map[config.Store]map[string]*core.Entry{}
	for _, c := range moved {
		var entry *core.Entry
		if stores := c.Move.Settings.Backends; len(stores) > 0 && !stores[0].IsUndefined() {
			if _, queried := entries[stores[0]]; !queried {
				entries[stores[0]] = within(inv.Cfg.BackendTimeout, func(ctx context.Context) map[string]*core.Entry {
					return entriesIn(ctx, inv, stores[0], keys)
				})
			}
			entry = entries[stores[0]][c.Key]
		}
		if !startsAgain(c.Move, entry, now) {
			continue
		}

		start := c.Move.To.After(now)
		problem := fmt.Sprintf("the new schedule would start %q a second time today, at %s", c.Key, start.Local().Format("15:04 MST"))
		adviser := terminal.AdviserOfLine(c.Flags)
		if entry == nil {
			problem, adviser = problem+", and its store cannot be queried for a pause", adviser.Unvalidated()
		}

		length := (start.Sub(now) + c.Move.Settings.Splay + pauseMargin).Round(time.Minute)
		findings = append(findings, crontab.Finding{Line: c.Line, Text: problem + "; first skip that start with: " + adviser.Pause(c.Key, length)})
	}
	return findings
}

// startsAgain reports whether the next tick of the new schedule would be the job's second start of
// the day. e is the job's entry, or nil if the store is unavailable.
func startsAgain(m *crontab.Move, e *core.Entry, now time.Time) bool {
	last, next := m.From.Before(now), m.To.After(now)

	// Assume that the old tick has run if the store cannot show it, or cannot show it yet because
	// the run may still be waiting.
	isUnknown := e == nil || !m.Recorded || now.Sub(last)-m.Settings.Splay < m.Settings.Wait
	ranToday := isUnknown && m.SameDay(last, next)
	if e == nil {
		return ranToday
	}

	if pause := health.PauseOf(e); pause != nil && (pause.ExpiresAt == nil || pause.ExpiresAt.After(next.Add(m.Settings.Splay))) {
		return false
	}

	// If the job has run on the new schedule, another host has it already, and a refusal would only
	// keep this host on the old one. Runs from before the old schedule do not count, because the
	// job is then being moved back.
	var ranOnNew bool
	for _, r := range health.StartedRuns(e) { // newest first
		tick, err := time.Parse(time.RFC3339, r.RunID)

		switch {
		case err != nil:
		case m.To.Has(tick):
			ranOnNew = true
		case ranOnNew && m.From.Has(tick):
			return false
		default:
			ranToday = ranToday || m.SameDay(tick, next) && tick.Before(next)
		}
	}
	return ranToday && (m.Recorded || !ranOnNew)
}
