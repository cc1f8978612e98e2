package messages

import (
	"fmt"

	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/core"
)

var twinPages = [...]string{
	core.OtherTzdata: "docs/time-zones.md#keep-tzdata-up-to-date",
	core.OtherZone:   "docs/time-zones.md#if-the-zones-differ",
	core.Moved:       "docs/cron.md#move-a-daily-job",
}

// twinWarning explains a refusal that is due to a twin. It suggests no remedy, because it cannot
// tell which host is out of date.
func twinWarning(e run.Ending, twin *core.TwinError) string {
	return fmt.Sprintf("nothing ran: %s; see %s", e.Reason, twinPages[twin.Cause])
}
