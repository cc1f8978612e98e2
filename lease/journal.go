package lease

import (
	"context"
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// journal writes operator actions to the store's audit log.
type journal struct{ client *storage.Client }

// RecordAct implements core.Backend.
func (j journal) RecordAct(ctx context.Context, r backends.Record) error {
	if !slices.Contains(backends.Acts, r.Outcome) {
		return &backends.UsageError{What: "the outcome " + string(r.Outcome), Why: "only operator actions can be written to the audit log"}
	}

	return j.client.Explain("write the history", j.client.AddAuditEntry(ctx, r))
}
