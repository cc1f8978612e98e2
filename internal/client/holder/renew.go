package holder

import (
	"context"
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/backoff"
	"github.com/lockrun/lockrun/internal/panics"
)

// Keep renews the lease in the background. Call it once, before the lease is shared, and call cancel after the release.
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

	return cancel
}

// StopRenewing returns the state until then. A renewal in flight is harmless: it cannot revive a released lease.
func (l *Lease) StopRenewing() State {
	was := l.State()
	l.enter(Done, nil)

	return was
}

// relayStop passes on a request to stop.
func (l *Lease) relayStop(ctx context.Context) {
	if l.listener.Stop == nil {
		return
	}

	reason, err := l.granted.AwaitStop(ctx)
	if err != nil {
		return
	}
	l.listener.Stop(reason)

	// The lease says that its holder obeys a stop, and a replacer relies on that. A host of 0.2.0 drops this field whenever
	// it writes the key, so a renewal puts it back.
	if backends.Sleep(ctx, time.Second) && l.State() < Lost {
		ctx, cancel := context.WithTimeout(ctx, l.options.timeout())
		defer cancel()
		_ = l.granted.Renew(ctx, l.Timing.TTL) // the deadlines depend on renewLoop alone
	}
}

// StopRequested reports whether somebody has asked the work to stop, even if it has ended before Listener.Stop heard of it.
func (l *Lease) StopRequested(ctx context.Context) bool {
	asked, _ := Call(ctx, l.options.timeout(), func(ctx context.Context) (bool, error) { return l.granted.StopRequested(ctx), nil })
	return asked
}

// maxRenewalDelay limits the pause after a failed renewal. A long lease is chosen to outlast an outage, so its holder must
// notice soon that the store is back.
const maxRenewalDelay = 5 * time.Second

// renewLoop renews when it is time, until the state is final or ctx ends.
func (l *Lease) renewLoop(ctx context.Context) {
	every := l.Timing.Heartbeat

	// Retries start early, so that several fit in before the work must stop.
	firstDelays := backends.Backoff{First: min(max(every/20, 10*time.Millisecond), 250*time.Millisecond), Most: min(every, maxRenewalDelay)}
	delays := firstDelays

	due := l.lastSent() + every
	for l.sleepUntil(ctx, due, max(every/4, time.Second)) && l.State() < Lost {
		ctx := l.withDeadlines(ctx)

		// The limit counts from before the request, because a request that times out has used up the delay already.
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

// withDeadlines adds the backoff deadlines of a renewal. The expiry matters to a job that continues after the Stop deadline.
func (l *Lease) withDeadlines(ctx context.Context) context.Context {
	deadlines, now := l.Deadlines(), l.options.Now()

	ctx = backoff.WithDeadline(ctx, deadlines.Stop-now)
	return backoff.WithDeadline(ctx, deadlines.Expiry-now)
}

// sleepUntil returns false if ctx ends first. It sleeps in steps, because Go's timers stop while the host is suspended and the
// lease does not.
func (l *Lease) sleepUntil(ctx context.Context, due, step time.Duration) bool {
	for {
		left := due - l.options.Now()
		if left <= 0 {
			return ctx.Err() == nil
		}
		if !backends.Sleep(ctx, min(left, step)) {
			return false
		}
	}
}

// renew sends one renewal. The new deadlines count from before the request, because the store may count from any later moment.
func (l *Lease) renew(ctx context.Context) error {
	sentAt := l.options.Now()
	limit := l.renewalTimeout(sentAt)
	ctx, cancel := context.WithTimeout(backends.ForRenewal(ctx), limit)
	defer cancel()

	err := l.granted.Renew(ctx, l.Timing.TTL)
	if err != nil {
		l.failures.Add(1)
	}

	// The last tries before the deadline are too short to show what is wrong.
	cutShort := err != nil && limit < l.options.timeout() && backends.Ended(ctx) != nil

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

// renewalTimeout limits one renewal, so that a lost request leaves time for another before the work must stop.
func (l *Lease) renewalTimeout(now time.Duration) time.Duration {
	deadlines := l.Deadlines()

	left := (deadlines.Stop - now) / 2
	if left <= 0 {
		left = deadlines.Expiry - now
	}

	return min(l.options.timeout(), max(left, 20*time.Millisecond))
}

// extend moves the deadlines, unless the answer came after the expiry. By then the work is being killed.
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
