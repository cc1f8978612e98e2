package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/schedule"
)

// AwaitingStore returns a copy of o that makes a run wait for an unavailable store, even if the run has never reached that
// store. It has an effect only if Wait, Standby or CatchUp is set. The wait time counts from this call, and onDown is called
// for each request that fails during the wait.
//
// A scheduled run stops waiting at its next tick. That tick is computed from expr (the schedule) and ago (the time since the
// run started). The host's clock is used, because it determines when the scheduler starts the next run.
func (o Options) AwaitingStore(expr string, ago time.Duration, onDown func(error)) Options {
	if max(o.Wait, o.Standby, o.CatchUp) == 0 {
		return o
	}

	o.started, o.nextTick = o.Now(), nextTick(expr, ago, o.Now())
	o.onDown, o.contact = onDown, new(contact)
	return o
}

// nextTick returns the next scheduled time after the one that this run belongs to. The result uses the same clock as `now`.
// `ago` is the time since the run started.
func nextTick(expr string, ago, now time.Duration) time.Duration {
	if expr == "" {
		return Forever
	}

	s, err := schedule.Parse(expr)
	if err != nil {
		return now
	}

	wall := time.Now()
	next := s.After(s.Tick(wall.Add(-ago)))
	if next.IsZero() {
		return Forever
	}
	return now + next.Sub(wall)
}

// AwaitsStore reports whether AwaitingStore has enabled waiting for an unavailable store.
func (o Options) AwaitsStore() bool { return o.onDown != nil }

func (o Options) policy() waiting.Policy {
	switch {
	case o.Continues:
		return waiting.Continues
	case o.AwaitsStore():
		return waiting.Awaits
	}
	return waiting.GivesUp
}

// Reach calls ask repeatedly until the store responds, for as long as o allows the run to wait. ask must not acquire a
// lease. waited is 0 if the store was available from the start.
func Reach(ctx context.Context, o Options, ask func(context.Context) error) (waited time.Duration, err error) {
	w := newWaiter(backends.Request{}, o)
	w.seen = waiting.ResolvingTick()

	err = w.loop(ctx, reading(ask))
	if w.outageReported || w.contact.hasFailed() {
		waited = w.Now() - w.run.KeyWaitStart
	}
	return waited, err
}

// Read calls f, which reads from the store, and retries after temporary failures. It records whether each try reached the
// store, so that the run knows whether the store has failed, and how long it has been responding since. Use Read inside the
// callback passed to Reach.
func Read[T any](ctx context.Context, o Options, f func(context.Context) (T, error)) (T, error) {
	return Retry(ctx, o.timeout(), func(ctx context.Context) (T, error) {
		value, err := f(ctx)
		if o.contact != nil {
			o.contact.tried(err, o.Now())
		}
		return value, err
	})
}

// reading is a read-only operation. It acquires nothing, so its cleanup methods are no-ops.
type reading func(context.Context) error

func (r reading) ask(ctx context.Context, _ waiting.Step) waiting.Answer {
	return waiting.Answer{Err: r(ctx)}
}

func (reading) queue(context.Context, waiting.Step) waiting.Answer { return waiting.Answer{} }
func (reading) keyBusy(context.Context, *backends.HeldError)       {}
func (reading) lastSeen() *backends.HeldError                      { return nil }
func (reading) leave()                                             {}
func (reading) giveUp(error)                                       {}
func (reading) withdraw() error                                    { return nil }
