package waiting

import (
	"time"

	"github.com/lockrun/lockrun/backends"
)

const (
	// replacerRecheck is how often a run with --replace repeats its lease request while it waits
	// for the running job to stop. Repeating the request lets the run give up promptly if an
	// operator pauses the key.
	replacerRecheck = 5 * time.Second

	// stopNotice is how long a run with --replace waits for the current lease holder to confirm
	// that it will stop its job. With some stores the holder finds the stop request only by
	// polling, so stopNotice must cover the longest polling interval.
	stopNotice = 25 * time.Second
)

// replacer tracks, for a run with --replace, whether the current holder honours stop requests.
type replacer struct {
	stoppable int64 // the token of a holder that is known to honour stop requests

	unconfirmed      int64         // the token of a holder that has not yet confirmed that it honours stop requests
	unconfirmedAfter time.Duration // how long the run had waited when it first saw the unconfirmed holder
}

// limitFor returns how long, in total, a run with --replace waits for the current lease holder to
// stop. If the holder honours stop requests, the wait is unlimited, because the holder will either
// stop or lose its lease.
func (r *replacer) limitFor(holder *backends.HeldError, waited time.Duration) time.Duration {
	willStop := !holder.Unstoppable || holder.Token == r.stoppable

	switch {
	case willStop:
		r.stoppable = holder.Token
		return Forever
	case !holder.MayObey:
		return 0
	case holder.Token != r.unconfirmed:
		r.unconfirmed, r.unconfirmedAfter = holder.Token, waited
	}
	return r.unconfirmedAfter + stopNotice
}
