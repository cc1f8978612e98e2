package waiting

import (
	"time"

	"github.com/lockrun/lockrun/backends"
)

const (
	// replacerRecheck is how often a replacer looks whether it still waits for a holder to stop, and not for a pause to end.
	replacerRecheck = 5 * time.Second

	// stopNotice is how long a replacer gives a holder to show that it obeys. It covers the stores that are polled most rarely.
	stopNotice = 25 * time.Second
)

// replacer is what a run with --replace has learnt about the holders that it has asked to stop.
type replacer struct {
	stoppable int64 // the token of a holder that is known to obey

	unconfirmed      int64         // the token of a holder that may or may not obey
	unconfirmedAfter time.Duration // how long the replacer had waited when it first saw that holder so
}

// limitFor returns how long the replacer waits for this holder in all. One that obeys stops, or its lease expires.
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
