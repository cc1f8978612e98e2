package state

import (
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// A key is forgotten in three steps. First, its document is replaced with a minimal one that invalidates all earlier
// data. Second, the key's other documents are deleted. Finally, the minimal document is deleted, provided that it is
// unchanged and the store supports conditional deletes.

// Forgetting records when a key was last removed, for example with "lockrun forget". It hides the key's earlier data
// until cleanup deletes that data. If version 0.2.0 rewrites the document first, it drops this record, and the data may
// reappear.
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

// Forget clears the key's state, except for its revision, fencing token and migration status. The new, empty history
// starts at page d.Log.Next+1, because a concurrent run may still be writing old records to page d.Log.Next.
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

// creationTime is the time limit for the write that creates a key's document. After a slower write, the lease needs a
// new fencing token; see CreationTooSlow.
const creationTime = time.Second

// CreationTooSlow reports whether the write that created a key's document took so long that its fencing token may be
// stale. If so, the caller must write again with a new token.
//
// While the write is in flight, another run could create the key with a higher token, and the key could be deleted
// again. The write would still succeed, because it only requires that the key is absent (an ABA problem). A write that
// finishes within creationTime is safe, because a key is kept for at least that long after its last token was granted;
// see UntilRemovable.
func CreationTooSlow(decided, now time.Time) bool { return now.Sub(decided) > creationTime }

// UntilRemovable returns how long to wait before the key's document can safely be deleted.
//
// Fencing tokens and revisions are timestamps, and a recreated key takes them from the clock. The clock must therefore
// pass d.Token and d.Rev first, or those values would go backwards.
//
// d.Token must also be at least creationTime old. This lets CreationTooSlow detect any delayed write that recreates the
// key with a lower token.
func (d *Document) UntilRemovable(at Moment) time.Duration {
	uncertainty := at.Now.Sub(at.Early)
	safe := schedule.Latest(time.UnixMicro(d.Token).Add(creationTime), time.UnixMicro(d.Rev)).Add(uncertainty + time.Millisecond)
	return safe.Sub(at.Early)
}
