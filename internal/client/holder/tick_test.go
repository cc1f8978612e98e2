package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/internal/core"
)

// stalling is a backend whose first request for the time, or the answer to it, is held up.
type stalling struct {
	core.Backend
	request, answer time.Duration
}

func (s *stalling) Now(ctx context.Context) (time.Time, error) {
	time.Sleep(s.request)
	now, err := s.Backend.Now(ctx)
	time.Sleep(s.answer)

	s.request, s.answer = 0, 0
	return now, err
}

// A run that took the next tick's name would drop that run in silence.
func TestASlowStoreDoesNotChangeTheTick(t *testing.T) {
	for _, store := range []stalling{{request: 50 * time.Second}, {answer: 50 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			store.Backend = newStore().Open()
			started := time.Now() // at a full minute

			tick, err := FindTick(t.Context(), &store, "* * * * *", 0, Options{Timeout: time.Minute, Clock: virtualClock()})
			if err != nil || !tick.At.Equal(started) {
				t.Errorf("a start at %v got the tick %v, %v", started, tick.At, err)
			}
		})
	}
}
