package state

import (
	"time"

	"github.com/lockrun/lockrun/internal/schedule"
)

// A key is forgotten in three steps. One write leaves a minimal document, which says that all before it is void. Then the
// key's other documents are deleted. Last the minimal one goes, if no run has changed it and the store can check that.

// Forgetting is when a key was last forgotten. If it gets lost, some old records and done-marks may count again.
type Forgetting struct {
	Rev     int64     `json:"rev"`
	At      time.Time `json:"at"`
	unknown unknown
}

func (f Forgetting) covers(runState RunState) bool { return f.Rev > 0 && runState.Rev <= f.Rev }

// Forgotten reports whether this is such a minimal document.
func (d *Document) Forgotten() bool { return d.Rev > 0 && d.Rev == d.Forgot.Rev }

// Gone reports whether the store knows nothing about the key.
func (d *Document) Gone() bool { return d.Rev == 0 || d.Forgotten() }

// Forget keeps only the counters. It skips a page, which a run may still be writing.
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

// creationTime is how long a token for a new document stays good.
const creationTime = time.Second

// CreationTooSlow reports whether the write that created a document took so long that its token must not be used.
//
// A version protects a write only while the document exists. A write that expects no document is also accepted if, while
// it was on its way, another run got a higher token and the key was forgotten again. UntilRemovable keeps a forgotten
// key for creationTime after its last token. So a write that was faster than that cannot have missed a run, and a slower
// one is followed by another with a new token.
func CreationTooSlow(decided, now time.Time) bool { return now.Sub(decided) > creationTime }

// UntilRemovable is how long the document has to stay. After that the clock alone gives higher tokens and revisions, and
// any lower token counts as too slow, see CreationTooSlow.
func (d *Document) UntilRemovable(at Moment) time.Duration {
	uncertainty := at.Now.Sub(at.Early)
	safe := schedule.Latest(time.UnixMicro(d.Token).Add(creationTime), time.UnixMicro(d.Rev)).Add(uncertainty + time.Millisecond)
	return safe.Sub(at.Early)
}
