package survey

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
)

func TestFeedDeliversARunOnce(t *testing.T) {
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	record := func(owner string, token int64, outcome backends.Outcome, ago time.Duration) backends.Record {
		return backends.Record{Key: "k", Owner: owner, Token: token, Outcome: outcome, EndedAt: now.Add(-ago)}
	}

	f := &Feed{seen: map[uint64]sighting{}}
	for _, poll := range []struct {
		name    string
		records []backends.Record
		news    int
	}{
		{"a run", []backends.Record{record("a", 7, backends.Succeeded, 0)}, 1},
		{"its record in another store", []backends.Record{record("a", 90, backends.Succeeded, 0)}, 0},
		{"another run with that token", []backends.Record{record("b", 7, backends.Succeeded, 0)}, 1},
		{"a run of an earlier release", []backends.Record{record("", 8, backends.Failed, 0)}, 1},
		{"a run with two leases", []backends.Record{record("c", 10, backends.Succeeded, 0), record("c", 9, backends.Crashed, time.Second)}, 1},
		{"the same again", []backends.Record{record("c", 9, backends.Crashed, time.Second), record("c", 10, backends.Succeeded, 0)}, 0},
	} {
		if got := f.news(&core.Entry{Key: "k", At: now, Records: poll.records}); len(got) != poll.news {
			t.Errorf("%s: got %d new records", poll.name, len(got))
		}
	}
}
