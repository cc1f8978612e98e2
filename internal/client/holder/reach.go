package holder

import (
	"context"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/waiting"
	"github.com/lockrun/lockrun/internal/schedule"
)

// AwaitingStore returns options with which a run that may wait also waits for a store that is down at its start, from now
// on. onDown hears of each request that fails meanwhile.
//
// A run with a schedule was started so long ago. The host's clock says when its next tick comes, as it decides when the
// next run starts.
func (o Options) AwaitingStore(expr string, ago time.Duration, onDown func(error)) Options {
	if max(o.Wait, o.Standby, o.CatchUp) == 0 {
		return o
	}

	o.started, o.nextTick = o.Now(), nextTick(expr, ago, o.Now())
	o.onDown, o.contact = onDown, new(contact)
	return o
}

// nextTick returns the tick after that of a run which was started so long ago, on the clock that shows now.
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

// AwaitsStore reports whether the options come from AwaitingStore, and allow a wait.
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

// Reach calls ask, which takes no lease, until the store answers or the wait for it is over. It returns how long it has
// waited, which is 0 unless the store was down.
func Reach(ctx context.Context, o Options, ask func(context.Context) error) (waited time.Duration, err error) {
	w := newWaiter(backends.Request{}, o)
	w.seen = waiting.ResolvingTick()

	err = w.loop(ctx, reading(ask))
	if w.outageReported || w.contact.hasFailed() {
		waited = w.Now() - w.run.KeyWaitStart
	}
	return waited, err
}

// Read is Retry for a request within Reach. The run remembers how the store has answered each try.
func Read[T any](ctx context.Context, o Options, f func(context.Context) (T, error)) (T, error) {
	return Retry(ctx, o.timeout(), func(ctx context.Context) (T, error) {
		value, err := f(ctx)
		if o.contact != nil {
			o.contact.tried(err, o.Now())
		}
		return value, err
	})
}

// reading is an errand that takes nothing, and so has nothing to give back.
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
