package lease

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cause"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// addHolderHealth annotates a refusal with whether the current holder is unusually slow or has missed a heartbeat. It
// sends no requests.
func addHolderHealth(d *state.Document, no *backends.HeldError, at state.Moment) {
	no.Slow = holderIsSlow(d, no, at)

	why := cause.Of(no)
	why.Silence = d.SilenceOf(no.Token, at)
	cause.With(no, why)
}

func holderIsSlow(d *state.Document, no *backends.HeldError, at state.Moment) bool {
	byOwnJob := cause.Of(no) == cause.Cause{Kind: cause.Job}
	if !byOwnJob || at.Now.Sub(no.Since) <= health.NeverSlow {
		return false
	}

	e := &backends.Entry{Key: d.Key, At: at.Now, States: d.States(at), Recent: d.Log.Records()}
	slices.SortStableFunc(e.Recent, backends.NewestFirst)

	return health.TooLong(e, no.Since)
}
