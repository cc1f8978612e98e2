package state

import (
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// Removing a key, as "lockrun forget" does, takes three steps. First, the key's document is
// replaced with a minimal one that marks all earlier data as invalid. Second, the key's other
// documents, such as history pages, are deleted. Finally, the minimal document is deleted, provided
// that it is unchanged and the store supports conditional deletes.

// Forgetting records when a key was last removed, for example by "lockrun forget". Older data is
// hidden until cleanup deletes it.
type Forgetting struct {
	Rev     int64     `json:"rev"`
	At      time.Time `json:"at"`
	unknown unknown
}

func (f Forgetting) covers(runState RunState) bool { return f.Rev > 0 && runState.Rev <= f.Rev }

// Forgotten reports whether d is the minimal document that Forget leaves behind.
func (d *Document) Forgotten() bool { return d.Rev > 0 && d.Rev == d.Forgot.Rev }

// Gone reports whether the key does not exist or has been forgotten.
func (d *Document) Gone() bool { return d.Rev == 0 || d.Forgotten() }

// Forget clears the key's state, except for its revision, fencing token and migration status. The
// new, empty history starts at page d.Log.Next+1, because a concurrent run may still be writing old
// records to page d.Log.Next.
func (d *Document) Forget(at Moment) {
	*d = Document{
		Format: format,
		Did:    "forgotten",
		Key:    d.Key,
		Rev:    d.Rev,
		Token:  d.Token,
		Layout: LayoutNote{Checked: d.Layout.Checked},
		Log:    Log{First: d.Log.Next + 1, Next: d.Log.Next + 1},
		Forgot: Forgetting{Rev: d.NextRev(at), At: at.Early},
	}
}

// creationTime is the time limit for the write that creates a key's document. After a slower write,
// the lease needs a new fencing token; see CreationTooSlow.
const creationTime = time.Second

// CreationTooSlow reports whether the write that created a key's document took so long that its
// fencing token may be stale. If so, the caller must write again with a new token.
//
// The write succeeds whenever the key is absent, which allows an ABA problem: while the write is in
// flight, another run creates the key with a higher token, and the key is deleted again. The write
// then recreates the key with the lower token. This cannot happen within creationTime, because a
// key is kept for at least that long after its last token was granted; see UntilRemovable.
func CreationTooSlow(decided, now time.Time) bool { return now.Sub(decided) > creationTime }

// UntilRemovable returns how long to wait before the key's document can safely be deleted.
//
// If the key is recreated, its fencing token and revision restart from the current time. Deletion
// must therefore wait until the clock has passed d.Token and d.Rev, or those values would go
// backwards.
//
// A write that is still in flight could also recreate the key with a lower token. CreationTooSlow
// detects such a write only if it takes longer than creationTime, so deletion also waits until
// d.Token is that old.
func (d *Document) UntilRemovable(at Moment) time.Duration {
	uncertainty := at.Now.Sub(at.Early)
	safe := schedule.Latest(time.UnixMicro(d.Token).Add(creationTime), time.UnixMicro(d.Rev)).Add(uncertainty + time.Millisecond)
	return safe.Sub(at.Early)
}
