package history

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// If a query filters out the middle record of a page, a reopened cursor's upper bound can be later
// than its position. The records in between have already been counted.
func TestRewindingToAnUpperBoundCountsNoRecordTwice(t *testing.T) {
	var page []backends.Record
	for n := range int64(10) {
		page = append(page, backends.Record{Token: 10 - n, EndedAt: time.Unix(10-n, 0)})
	}

	c := &cursor{left: 100, source: &pageSource{seen: map[int64]sighting{}}}
	c.retained(page, c.source.checkpoint())
	for _, at := range []int64{2, 5} {
		c.rewind(time.Unix(at, 0))
		if c.retained(page, c.source.checkpoint()); c.left != 90 {
			t.Errorf("after rewinding to second %d, %d records are left, want 90", at, c.left)
		}
	}
}
