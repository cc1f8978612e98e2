package narrate

import (
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/report/show"
	"github.com/lockrun/lockrun/internal/ui"
)

// slowHolderWarning is for the first run that a slow holder blocks. A job that hangs would otherwise stop everywhere in silence.
// Only such a refusal costs a request.
func (n *Narrator) slowHolderWarning(err error) string {
	held, isHeld := errors.AsType[*backends.HeldError](err)
	if !isHeld || !held.Slow || !n.run.FirstToWarn(fmt.Sprint("slow ", held.Token)) {
		return ""
	}

	age := held.Until.Add(-held.Left).Sub(held.Since)
	lease := backends.State{Key: held.Key, Token: held.Token, Stoppable: true}

	warning := fmt.Sprintf("nothing ran: %q has been running on %s for %s, which is too long, and blocks all further runs; "+
		"if it hangs, end it (%s) with %s", held.Key, held.Holder, ui.Duration(age), show.StopRisk(lease), show.AdviserFor(n.Cfg).Stop(lease))
	if n.Cfg.Timeout == 0 {
		warning += ", and give the job a --timeout"
	}
	return warning
}
