package messages

import (
	"testing"

	"github.com/lockrun/lockrun/backends"
)

// After a late update, --catch-up can run ticks that were stored under the old rules. Only the first
// run under the new rules warns.
func TestRunsOfOutdatedTicksDoNotWarnAboutTzdata(t *testing.T) {
	const expr = "CRON_TZ=Asia/Tokyo 30 13 * * *" // 04:30 UTC
	previous := &backends.Record{RunID: "2026-10-09T03:30:00Z", Schedule: expr, Zone: "Asia/Tokyo"}

	for id, warns := range map[string]bool{previous.RunID: false, "2026-10-10T03:30:00Z": false, "2026-10-11T04:30:00Z": true} {
		got := tzdataWarning(backends.Request{Key: "k", RunID: id, Schedule: expr, Zone: previous.Zone}, previous)
		if (got != "") != warns {
			t.Errorf("run %s: got %q, want a warning: %v", id, got, warns)
		}
	}
}
