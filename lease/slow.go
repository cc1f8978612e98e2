package lease

import (
	"slices"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core/health"
	"github.com/lockrun/lockrun/internal/record/refusal"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// addHolderHealth annotates a refusal with whether the current holder is unusually slow or has
// missed a heartbeat. It sends no requests.
func addHolderHealth(d *state.Document, refused *backends.HeldError, at state.Moment) {
	refused.Slow = holderIsSlow(d, refused, at)

	why := refusal.Of(refused)
	why.Silence = d.SilenceOf(refused.Token, at)
	refusal.With(refused, why)
}

func holderIsSlow(d *state.Document, refused *backends.HeldError, at state.Moment) bool {
	byOwnJob := refusal.Of(refused) == refusal.Cause{Kind: refusal.Job}
	if !byOwnJob || at.Now.Sub(refused.Since) <= health.NeverSlow {
		return false
	}

	e := &backends.Entry{Key: d.Key, At: at.Now, States: d.States(at), Recent: d.Log.Records()}
	slices.SortStableFunc(e.Recent, backends.NewestFirst)

	return health.TooLong(e, refused.Since)
}
