package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/schedule"
)

// AwaitingStore returns a copy of o that makes a run wait for the store even if it is down from the
// first request. It has an effect only if Wait, Standby or CatchUp is set. The wait begins with
// this call, and each failed request calls onDown.
//
// If the run has a schedule, expr, the wait ends no later than the next tick. `ago` is the time
// since the run started, which identifies the run's own tick. Ticks are computed from the host's
// clock, because the scheduler uses that clock to start the next run.
func (o Options) AwaitingStore(expr string, ago time.Duration, onDown func(error)) Options {
	if max(o.Wait, o.Standby, o.CatchUp) == 0 {
		return o
	}

	o.started, o.nextTick = o.Now(), nextTick(expr, ago, o.Now())
	o.onDown, o.contact = onDown, new(contact)
	return o
}

// nextTick returns the time of the tick that follows this run's own tick, on the same clock as
// `now`. `ago` is the time since the current run started.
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

// AwaitsStore reports whether the run waits for an unavailable store to recover. Use AwaitingStore
// to enable this.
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

// Reach calls ask repeatedly until the store responds, for as long as o allows the run to wait. ask
// must not acquire a lease. waited is 0 if the store was available from the start.
func Reach(ctx context.Context, o Options, ask func(context.Context) error) (waited time.Duration, err error) {
	w := newWaiter(backends.Request{}, o)
	w.seen = waiting.ResolvingTick()

	err = w.loop(ctx, reading(ask))
	if w.outageReported || w.contact.hasFailed() {
		waited = w.Now() - w.run.KeyWaitStart
	}
	return waited, err
}

// Read calls f, which reads from the store, and retries after temporary failures. Callbacks passed
// to [Reach] should read the store this way, because Read records the result of every try. The run
// uses those results to determine whether the store has failed, and how long it has been responding
// since.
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
func (reading) reservation() core.Reservation                      { return core.NoReservation }
func (reading) leave()                                             {}
func (reading) giveUp(error)                                       {}
func (reading) withdraw() error                                    { return nil }
