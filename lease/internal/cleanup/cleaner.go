package cleanup

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/lease/internal/legacy"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// Cleaner cleans one store.
type Cleaner struct {
	store        *storage.Client
	legacy       *legacy.Gate
	inUse        InUse
	updateRoster RosterUpdater
}

// InUse returns the refusal that a new run would get if it wanted the key for itself, the queue included, or nil.
type InUse func(ctx context.Context, d *state.Document, at state.Moment) error

// New returns the cleaner of a store. It removes no key that is in use.
func New(store *storage.Client, gate *legacy.Gate, inUse InUse, updateRoster RosterUpdater) *Cleaner {
	return &Cleaner{store: store, legacy: gate, inUse: inUse, updateRoster: updateRoster}
}

// AfterRecord cleans up after a record or a mark was added to d. If the key has paused itself, it adds that to the history.
// Most calls send no request. What fails is left to a later one.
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

	all := overdue || d.Log.Next%16 == 15 // older releases drop Swept
	_ = s.compact(ctx, all)

	for _, directory := range directories {
		if directory.due == eachTime || (all && directory.due != ifGone) || (directory.due == ifArchived && d.Archived) {
			_ = s.sweep(ctx, directory)
		}
	}
}
