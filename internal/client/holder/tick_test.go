package holder

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/internal/core"
)

// stalling is a backend that delays the request or the response of the first call to Now.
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

// If a run took the next tick's run id, the next tick's own run would be silently skipped.
func TestASlowStoreDoesNotChangeTheTick(t *testing.T) {
	for _, store := range []stalling{{request: 50 * time.Second}, {answer: 50 * time.Second}} {
		synctest.Test(t, func(t *testing.T) {
			store.Backend = newStore().Open()
			started := time.Now() // exactly on a tick

			tick, err := FindTick(t.Context(), &store, "* * * * *", "", 0, Options{Timeout: time.Minute, Clock: virtualClock()})
			if err != nil || !tick.At.Equal(started) {
				t.Errorf("a start at %v got the tick %v, %v", started, tick.At, err)
			}
		})
	}
}
