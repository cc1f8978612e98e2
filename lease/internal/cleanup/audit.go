package cleanup

import (
	"context"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// loadAuditedKeys initialises p.removed with the keys in the audit log, all marked as not yet
// removed. pruneKey marks those that it removes, so that their audit log entries can be removed
// too.
func (p *pruner) loadAuditedKeys(ctx context.Context) error {
	v, err := p.store.Timed().Load(ctx, storage.AuditLogName)
	if err != nil {
		return err
	}

	p.removed = map[string]bool{}
	for _, act := range state.ParseAuditLog(v.Items[0].Data) {
		p.removed[act.Key] = false
	}
	return nil
}

// pruneAuditLog removes expired audit log entries, and the entries of keys that were removed as
// idle.
func (p *pruner) pruneAuditLog(ctx context.Context) error {
	if len(p.removed) == 0 { // p.removed has an entry for every key in the audit log, so the log is empty
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, p.store.Timeouts.Request)
	defer cancel()

	shortened := false
	err := p.store.ChangeAuditLog(ctx, func(acts state.AuditLog, at state.Moment) state.AuditLog {
		left := slices.DeleteFunc(slices.Clone(acts), func(act state.AuditEntry) bool { return p.prunes(act, at) })
		shortened = len(left) < len(acts)

		if p.DryRun {
			return acts
		}
		return left
	})

	if shortened {
		p.sum.Documents++
	}
	return err
}

// prunes reports whether the audit log entry act should be removed. An entry that belongs to no
// single key, such as one for "pause --all" or for a host, is removed only when the whole store is
// being pruned.
func (p *pruner) prunes(act state.AuditEntry, at state.Moment) bool {
	selected := p.Only == nil || (act.Key != "" && p.Only(act.Key))
	if !strings.HasPrefix(act.Key, p.Prefix) || !selected {
		return false
	}

	keep := p.store.Retention
	if p.Keep != nil && act.Key != "" && p.Keep(act.Key).Age > 0 {
		keep = p.Keep(act.Key)
	}

	idle := p.Idle > 0 && act.EndedAt.Before(at.Early.Add(-p.Idle))
	keyIsGone := p.removed[act.Key] || state.RemovesKey(act.Record)
	return state.Expired(act.Record, keep, at) || (idle && keyIsGone)
}
