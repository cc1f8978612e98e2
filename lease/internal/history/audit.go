package history

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

var errLimit = errors.New("record limit reached")

// historyWithAuditLog emits the run records and audit log entries that match q, merged by time. If
// q selects only operator actions, no keys are read.
func (r *reporter) historyWithAuditLog(ctx context.Context, q backends.Query, emit func(backends.Record) error) error {
	if !slices.ContainsFunc(backends.Acts, q.AsksFor) {
		return r.history(ctx, q, emit)
	}

	acts, err := r.acts(ctx, q)
	if err != nil {
		return err
	}

	emitted := 0
	limited := func(rec backends.Record) error {
		if q.Limit > 0 && emitted == q.Limit {
			return errLimit
		}

		emitted++
		return emit(rec)
	}

	isNoAct := func(o backends.Outcome) bool { return !slices.Contains(backends.Acts, o) }
	if q.Outcomes == nil || slices.ContainsFunc(q.Outcomes, isNoAct) {
		err = r.history(ctx, q, func(rec backends.Record) error {
			for ; len(acts) > 0 && acts[0].EndedAt.After(rec.EndedAt); acts = acts[1:] {
				if err := limited(acts[0]); err != nil {
					return err
				}
			}
			return limited(rec)
		})
	}

	for ; err == nil && len(acts) > 0; acts = acts[1:] {
		err = limited(acts[0])
	}

	if err == errLimit {
		return nil
	}
	return err
}

// acts returns the audit log entries that match q, newest first.
func (r *reporter) acts(ctx context.Context, q backends.Query) (all []backends.Record, err error) {
	v, err := r.reader.Load(ctx, storage.AuditLogName)
	if err != nil {
		return nil, err
	}

	for _, line := range slices.Backward(state.ParseAuditLog(v.Items[0].Data)) {
		act := line.Record
		act.Key, act.Backend = keyOfAction(act, q), r.store.Name()

		if q.Matches(act) && !state.Expired(act, r.store.Retention, r.store.Moment(v)) {
			all = append(all, act)
		}
	}

	slices.SortStableFunc(all, core.NewestFirst)
	return all, nil
}

// keyOfAction returns the key to display for the audit log entry act in the results of q.
//
// An action can apply to a key prefix, such as a pause of all keys under "db/". A query for the
// single key "db/backup" shows that action under "db/backup", and a query that names no key shows
// it under "db/*". For an action on a host, the result is empty.
func keyOfAction(act backends.Record, q backends.Query) string {
	prefix, ofKeys := act.Scope.Prefix()

	switch {
	case !ofKeys:
		return act.Key
	case q.Key != "" && strings.HasPrefix(q.Key, prefix):
		return q.Key
	case q.Key != "":
		return ""
	case strings.HasPrefix(q.Prefix, prefix):
		return q.Prefix + "*"
	}
	return prefix + "*"
}
