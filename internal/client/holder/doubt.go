package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A run doubts a store that has answered it only for a few seconds; backends.Caution names the two doubts. The store then holds
// the run back although the key is free.
//
// Such a refusal is no answer yet. Nobody is in the run's way, so it must never end as a skip. It also comes from a read
// alone, and a store with a full disk would give it for ever. So the run waits until the store has answered for long
// enough. If a request fails meanwhile, the doubt begins anew, and that is an outage like any other, with the same limits.

// caution returns what the run has to doubt now, and how soon the first of these doubts ends.
func (a *asker) caution() (c backends.Caution, left time.Duration) {
	answeredFor, regroup := a.contact.progress()
	left = Forever

	if a.req.RunID != "" && answeredFor < reportTime {
		c.Unreported, left = true, reportTime-answeredFor
	}

	// To keep its order is not worth the run. So this doubt ends with the time to wait.
	waitedForStore := a.contact.wasDown() && max(a.Wait, a.Standby) > 0
	if waitedForStore && !a.queued && !a.req.Replace && answeredFor < regroup && a.patience() > 0 {
		c.Unordered, left = true, min(left, regroup-answeredFor, a.patience())
	}

	return c, left
}

// cautionForWait returns the doubts with which the run waits, and how long it may wait before it has to ask again without
// them. Doubts that are not in its way now stay out of the wait, which may last much longer.
func (a *asker) cautionForWait() (backends.Caution, time.Duration) {
	c, left := a.caution()

	switch {
	case !a.doubting && !c.Unordered:
		return backends.Caution{}, Forever
	case c != a.req.Caution: // a doubt has ended since the request was sent
		return c, 0
	}
	return c, left
}

// awaitCertainty follows a refusal for a doubt, and returns when it is worth asking again. It returns the store's error if that
// has failed since the doubt began, or has been away for so long that no time is left to settle the doubt.
func (a *asker) awaitCertainty(ctx context.Context) error {
	if failure := a.contact.takeFailure(); failure != nil && a.doubting {
		return failure
	}
	a.doubting = true

	if a.patience() > 0 {
		return a.waitInQueue(ctx, a.patience())
	}

	_, untilSure := a.cautionForWait()
	backends.Sleep(ctx, min(a.delays.Next(), untilSure))

	if a.overrun() >= a.timeout() {
		return a.contact.lastFailure()
	}
	return nil
}
