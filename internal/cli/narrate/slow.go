package narrate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/reason"
	"github.com/lockrun/lockrun/internal/report/show"
	"github.com/lockrun/lockrun/internal/ui"
)

// slowHolderWarning is for the first run that a slow holder blocks. A job that hangs would otherwise stop everywhere in silence.
// Only such a refusal costs a request.
func (n *Narrator) slowHolderWarning(err error) string {
	held, isHeld := errors.AsType[*backends.HeldError](err)
	if !isHeld || !held.Slow {
		return ""
	}

	bySameHolder := func(r backends.Record) bool {
		return reason.IsHeldBy(r.Reason, held.Holder) && strings.HasSuffix(r.Reason, backends.SlowHolder)
	}
	if n.othersHaveWarned(held.Since, bySameHolder) {
		return ""
	}

	age := held.Until.Add(-held.Left).Sub(held.Since)
	stop := show.AdviserFor(n.Cfg).Stop(backends.State{Key: held.Key, Token: held.Token, Stoppable: true})

	warning := fmt.Sprintf("nothing ran: %q has been running on %s for %s, which is too long, and blocks all further runs; "+
		"if it hangs, end it with %s", held.Key, held.Holder, ui.Duration(age), stop)
	if n.Cfg.Timeout == 0 {
		warning += ", and give the job a --timeout"
	}
	return warning
}

// othersHaveWarned looks for an earlier refusal that matches. Of runs that are refused together, at least one warns.
func (n *Narrator) othersHaveWarned(since time.Time, matches func(backends.Record) bool) bool {
	q := backends.Query{Key: n.Cfg.Key, Since: since, Outcomes: []backends.Outcome{backends.Skipped}}
	skips, _ := n.run.History(q) // without an answer, one warning too many is better than none

	skips = slices.DeleteFunc(skips, func(r backends.Record) bool { return !matches(r) })
	if len(skips) == 0 {
		return false
	}

	first := slices.MinFunc(skips, func(a, b backends.Record) int {
		return cmp.Or(a.EndedAt.Compare(b.EndedAt), strings.Compare(a.Owner, b.Owner))
	})
	return first.Owner != n.run.Request.Owner
}
