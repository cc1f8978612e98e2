package messages

import (
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/schedule"
)

// tzdataWarning warns if the previous run's id is not a tick on this host, which means that the
// hosts have different rules for the same time zone. It suggests no remedy, because it cannot tell
// which host is out of date, and because an update can itself repeat or skip a run.
func tzdataWarning(req backends.Request, previous *backends.Record) string {
	if previous == nil {
		return ""
	}

	own, err := schedule.Parse(req.Schedule)
	recorded := schedule.Recorded(previous.Schedule, previous.Zone)
	previousTick, isTime := schedule.ParseTime(previous.RunID)
	if err != nil || recorded == nil || !isTime {
		return ""
	}

	// Even with equal tzdata, one of the two schedules can lack previousTick: recorded, because a
	// copy of /etc/localtime is stored as only its last POSIX rule, and own, because equivalent
	// expressions such as "*" and "0-23" differ at a daylight saving transition.
	if own.Has(previousTick) || recorded.Has(previousTick) {
		return ""
	}
	// After an update, --catch-up can run ticks of the old rules. Only the first new tick warns.
	if tick, _ := schedule.ParseTime(req.RunID); !own.Has(tick) {
		return ""
	}

	return fmt.Sprintf("%q last ran on %s for the tick %s, which is not a scheduled time by this host's rules for %s, so the job may run twice; "+
		"either the hosts have different tzdata, or tzdata was updated after that run; see docs/time-zones.md#keep-tzdata-up-to-date",
		req.Key, previous.Holder, previous.RunID, req.Zone)
}
