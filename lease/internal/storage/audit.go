package storage

import (
	"bytes"
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// AuditLogName is the name of the document that records operator actions; see state.AuditLog.
const AuditLogName = "p/acts"

// AddAuditEntry appends the record `act` to the audit log. Entries are kept for at least the
// default retention period, even if this job sets a shorter one, because all jobs share the log.
func (c *Client) AddAuditEntry(ctx context.Context, act backends.Record) error {
	keep := backends.Keep{Age: max(c.Retention.Age, backends.DefaultKeep.Age)}
	return c.ChangeAuditLog(ctx, func(acts state.AuditLog, at state.Moment) state.AuditLog { return acts.Add(act, keep, at) })
}

// ChangeAuditLog applies edit to the audit log and writes the result, retrying on conflict.
func (c *Client) ChangeAuditLog(ctx context.Context, edit func(state.AuditLog, state.Moment) state.AuditLog) error {
	v, err := c.Load(ctx, AuditLogName)
	if err != nil {
		return err
	}

	for {
		stored := v.Items[0]
		before := state.ParseAuditLog(stored.Data).Encode()

		after := edit(state.ParseAuditLog(stored.Data), c.Moment(v)).Encode()
		if bytes.Equal(before, after) {
			return nil
		}

		v, err = c.Write(ctx, AuditLogName, stored.Version, after)
		if !errors.Is(err, backends.ErrConflict) {
			return err
		}
	}
}
