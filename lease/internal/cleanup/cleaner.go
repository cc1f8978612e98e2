package cleanup

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Cleaner removes expired and obsolete data from one store.
type Cleaner struct {
	store        *storage.Client
	legacy       *legacy.Gate
	inUse        InUse
	updateRoster RosterUpdater
}

// InUse checks whether a key is in use. It returns nil if the key is free and has no waiters.
// Otherwise it returns the error that a new run would get if it requested an exclusive lease on the
// key.
type InUse func(ctx context.Context, d *state.Document, at state.Moment) error

// New returns a Cleaner for store. The Cleaner never removes a key that is in use.
func New(store *storage.Client, gate *legacy.Gate, inUse InUse, updateRoster RosterUpdater) *Cleaner {
	return &Cleaner{store: store, legacy: gate, inUse: inUse, updateRoster: updateRoster}
}

// AfterRecord performs any cleanup that is due after a record or run state was added to d. It also
// writes an audit log entry if the key was paused automatically by --pause-after. Usually nothing
// is due, and no request is sent. Errors are ignored, because a later call repeats the work.
func (c *Cleaner) AfterRecord(ctx context.Context, d *state.Document, at state.Moment) {
	if act, found := d.AutoPauseRecord(at); found {
		ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.Request)
		_ = c.store.AddAuditEntry(ctx, act)
		cancel()
	}

	s := c.sweeper(d, at)
	overdue := d.Swept > 0 && at.Now.Sub(time.Unix(d.Swept, 0)).Abs() > min(s.retention.Age, s.retention.DoneAge)/8
	due := overdue || d.Log.FullPage() != nil || len(d.RunIDsToArchive()) >= 2*state.RecentRunStates

	if s.rosterDue(due, overdue) && d.Scheduled() {
		_ = s.saveRoster(ctx)
	}
	if !due {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, c.store.Timeouts.Request)
	defer cancel()

	// Do a full cleanup if the last one, at d.Swept, was too long ago. Also do one every 16 history
	// pages, which covers a busy key and a stored document that lacks d.Swept.
	all := overdue || d.Log.Next%16 == 15
	_ = s.compact(ctx, all)

	for _, directory := range directories {
		if directory.due == eachTime || (all && directory.due != ifGone) || (directory.due == ifArchived && d.Archived) {
			_ = s.sweep(ctx, directory)
		}
	}
}
