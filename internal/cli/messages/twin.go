package messages

import (
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/core"
)

// twinWarning explains a refusal that wraps a *core.TwinError. It suggests no remedy, because it
// cannot tell which host is out of date.
func twinWarning(e run.Ending) string {
	page := "docs/time-zones.md#keep-tzdata-up-to-date"
	if twin, isTwin := errors.AsType[*core.TwinError](e.Refusal); isTwin && twin.Moved() {
		page = "docs/cron.md#move-a-daily-job"
	}
	return fmt.Sprintf("nothing ran: %s; see %s", e.Reason, page)
}
