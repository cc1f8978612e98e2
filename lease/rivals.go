package lease

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/internal/sys/boottime"
	"github.com/lockrun/lockrun/lease/internal/state"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

// HasRival implements core.Lease. It bypasses the cache, which only the holder's writes update.
func (l *held) HasRival(ctx context.Context) bool {
	ctx, cancel := storage.Lingering(ctx) // keep the connection intact for releasing the lease
	defer cancel()

	v, err := l.b.store.Load(ctx, storage.KeyName(l.key))
	if err != nil {
		return false
	}

	d, err := state.Decode(l.key, v.Items[0].Data)
	return err == nil && d.HasLiveRival(&l.slot, l.b.store.Moment(v))
}

// exclusiveUntil returns the store's time at which the job ended or its lease was due to expire,
// whichever came first. Unlike c.ended, the job's end is not rounded up to the current time,
// because the next run can start within that difference.
func (c *reportCall) exclusiveUntil() time.Time {
	ended := c.at.Now.Add(c.endedAt - boottime.Now())

	expires := c.slot.Expires
	if renewed := c.expires.Load(); renewed != nil {
		expires = *renewed
	}

	// An imprecise clock can date a successor's grant slightly before the expiry.
	expires = expires.Add(-c.at.Late.Sub(c.at.Early))

	if expires.Before(ended) {
		return expires
	}
	return ended
}
