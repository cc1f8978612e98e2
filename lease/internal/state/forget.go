package state

import (
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// A key is forgotten in three steps. First, its document is replaced with a minimal one that invalidates all earlier
// data. Second, the key's other documents are deleted. Finally, the minimal document is deleted, provided that it is
// unchanged and the store supports conditional deletes.

// Forgetting records when a key was last forgotten. If this information is lost, old records and run states that have
// not been deleted yet may become valid again.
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

// Forget clears the key's state, but keeps its revision, fencing token, migration status and history page numbering. It
// skips one page number, because a run may still be writing that page.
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

// CreationTooSlow reports whether the write that created a document took so long that its token must not be used.
//
// Compare-and-swap has an ABA problem for missing documents: a delayed create still succeeds if, in the meantime,
// another run obtained a higher token and the key was removed again. UntilRemovable therefore keeps a forgotten key for
// creationTime after its last token. A create that finishes within creationTime therefore cannot have missed another
// run. A slower create is followed by a second write with a new token.
func CreationTooSlow(decided, now time.Time) bool { return now.Sub(decided) > creationTime }

// UntilRemovable returns how long to wait before the key's document can safely be deleted.
//
// If the key is created again, its fencing token and revision are taken from the clock. They must not go backwards, so
// the clock must first pass d.Token and d.Rev. The wait also lasts until creationTime after d.Token. If a delayed write
// then recreates the key with a lower token, that write is old enough for CreationTooSlow to detect it.
func (d *Document) UntilRemovable(at Moment) time.Duration {
	uncertainty := at.Now.Sub(at.Early)
	safe := schedule.Latest(time.UnixMicro(d.Token).Add(creationTime), time.UnixMicro(d.Rev)).Add(uncertainty + time.Millisecond)
	return safe.Sub(at.Early)
}
