package storage

import (
	"bytes"
	"context"
	"errors"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// AuditLogName is the one document with what operators did, see state.Journal.
const AuditLogName = "p/acts"

// AddAuditEntry adds an act to the journal. That belongs to many jobs, so the settings of one shorten nothing there.
func (c *Client) AddAuditEntry(ctx context.Context, act backends.Record) error {
	keep := backends.Keep{Age: max(c.Retention.Age, backends.DefaultKeep.Age)}
	return c.ChangeAuditLog(ctx, func(acts state.AuditLog, at state.Moment) state.AuditLog { return acts.Add(act, keep, at) })
}

// ChangeAuditLog reads the journal, and writes what edit makes of it, until nobody else was faster.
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
