package holder

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/record/reason"
	"github.com/lockrun/lockrun/internal/storekit/backoff"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Keep renews the lease in the background. Call it once, before other goroutines use l, and call
// the returned function after releasing the lease.
func (l *Lease) Keep(listener Listener) (cancel func()) {
	l.listener = listener
	l.publishDeadlines()

	ctx, cancel := context.WithCancel(context.Background())
	for _, loop := range []func(context.Context){l.renewLoop, l.relayStop} {
		go func() {
			defer panics.Catch(func(bug error) { l.enter(Lost, bug) })
			loop(ctx)
		}()
	}

	if l.Timing.Heartbeat > rivalInterval {
		var watch context.Context
		watch, l.stopWatch = context.WithCancel(ctx)
		go l.watchRivals(watch)
	}

	return cancel
}

// StopRenewing stops the renewals and returns the lease's previous state. A renewal in flight is
// harmless, because it cannot revive a released lease.
func (l *Lease) StopRenewing() State {
	was := l.State()
	l.enter(Done, nil)

	if l.stopWatch != nil {
		l.stopWatch() // a read in flight must not delay the release
	}
	return was
}

// relayStop waits for a stop request, and forwards it to the listener. The request that follows an
// unlock is a loss of the lease instead, so that --on-lost applies and a standby may take over.
func (l *Lease) relayStop(ctx context.Context) {
	if l.listener.Stop == nil {
		return
	}

	why, err := l.granted.AwaitStop(ctx)
	if err != nil {
		return
	}
	if reason.IsUnlock(why) {
		l.enter(Lost, &core.BrokenError{})
		return
	}
	l.listener.Stop(why)
}

// StopRequested queries the store to find out whether anyone has asked this run to stop. Stop
// requests normally arrive through Listener.Stop, but a short job can finish before that callback
// is called.
func (l *Lease) StopRequested(ctx context.Context) bool {
	asked, _ := Call(ctx, l.options.timeout(), func(ctx context.Context) (bool, error) { return l.granted.StopRequested(ctx), nil })
	return asked
}

// maxRenewalDelay is the longest delay before a failed renewal is retried. It does not grow with
// the TTL: a long TTL is meant to outlast outages, which requires renewing promptly once the store
// is back.
const maxRenewalDelay = 5 * time.Second

// renewLoop renews the lease at each heartbeat, until the lease is lost or released, or ctx ends.
func (l *Lease) renewLoop(ctx context.Context) {
	every := l.Timing.Heartbeat

	// Start with a short delay, so that several retries fit in before the job must stop.
	firstDelays := backoff.Delays{First: min(max(every/20, 10*time.Millisecond), 250*time.Millisecond), Most: min(every, maxRenewalDelay)}
	delays := firstDelays

	due := l.lastSent() + every
	for l.awaitRenewal(ctx, due) && l.State() < Lost {
		ctx := l.withDeadlines(ctx)

		// If this renewal fails, the retry must start by `latest`, to leave time before the lease's
		// next deadline. Compute it now, so that a slow request does not postpone it.
		latest := l.options.Now() + backoff.Limit(ctx, l.Timing.TTL)
		err := l.renew(ctx)

		switch {
		case l.State() >= Lost:
			return
		case err == nil:
			delays = firstDelays
			due = l.lastSent() + every
		default:
			due = min(l.options.Now()+delays.Next(), latest)
		}
	}
}

// awaitRenewal sleeps until due, or until watchRivals has found a rival. It returns false if ctx
// ends first.
func (l *Lease) awaitRenewal(ctx context.Context, due time.Duration) bool {
	sleep, wake := context.WithCancel(ctx)
	defer wake()
	l.wake.Store(&wake)

	l.sleepUntil(sleep, due, max(l.Timing.Heartbeat/4, time.Second))
	return ctx.Err() == nil
}

// withDeadlines returns a context that shortens the backoff delays, so that a failed renewal is
// retried before the job must stop, and again before the lease expires. The context is not
// cancelled at either time.
//
// The expiry matters because a job may still be running after it was asked to stop.
func (l *Lease) withDeadlines(ctx context.Context) context.Context {
	deadlines, now := l.Deadlines(), l.options.Now()

	ctx = backoff.WithDeadline(ctx, deadlines.Stop-now)
	return backoff.WithDeadline(ctx, deadlines.Expiry-now)
}

// sleepUntil sleeps until due, and returns false if ctx ends first. It rechecks the clock after
// each step, because Go's timers stop while the host is suspended, whereas the lease can still
// expire.
func (l *Lease) sleepUntil(ctx context.Context, due, step time.Duration) bool {
	for {
		left := due - l.options.Now()
		if left <= 0 {
			return ctx.Err() == nil
		}
		if !retry.Sleep(ctx, min(left, step)) {
			return false
		}
	}
}

// renew sends one renewal. The new deadlines count from just before the request is sent, because
// the store may restart the TTL at any time after that.
func (l *Lease) renew(ctx context.Context) error {
	sentAt := l.options.Now()
	limit := l.renewalTimeout(sentAt)
	ctx, cancel := context.WithTimeout(limiter.ForRenewal(ctx), limit)
	defer cancel()

	err := l.granted.Renew(ctx, l.Timing.TTL)
	if err != nil {
		l.failures.Add(1)
	}

	// Close to the lease's expiry, a renewal gets less time than usual, so a timeout says little
	// about what is wrong with the store. In that case keep the previous renewal's error, if any.
	cutShort := err != nil && limit < l.options.timeout() && retry.Ended(ctx) != nil

	switch {
	case errors.Is(err, backends.ErrLost):
		l.enter(Lost, err)
	case cutShort && l.State() == Unconfirmed:
	case err != nil:
		l.enter(Unconfirmed, err)
	case l.extend(sentAt):
		l.publishDeadlines()
		l.enter(Held, nil)
	default:
		l.enter(Lost, errExpired)
	}

	return err
}

// renewalTimeout returns the timeout of one renewal, chosen so that a lost request can be retried
// before the job must stop.
func (l *Lease) renewalTimeout(now time.Duration) time.Duration {
	deadlines := l.Deadlines()

	left := (deadlines.Stop - now) / 2
	if left <= 0 {
		left = deadlines.Expiry - now
	}

	return min(l.options.timeout(), max(left, 20*time.Millisecond))
}

// extend advances the deadlines after a successful renewal. It returns false if the response
// arrived after the lease expired, because the job is then already being killed.
func (l *Lease) extend(sentAt time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.state >= Lost || l.options.Now() >= l.Timing.Deadlines(l.sentAt).Expiry {
		return false
	}

	l.sentAt = sentAt
	return true
}

func (l *Lease) publishDeadlines() {
	if l.listener.Deadlines != nil {
		l.listener.Deadlines(l.Deadlines())
	}
}
