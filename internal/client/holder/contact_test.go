package holder

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/internal/client/waiting"
)

func TestOnlyARunThatHasJustArrivedWaitsForALateReport(t *testing.T) {
	for name, c := range map[string]struct {
		arrives, starts time.Duration
		guarded         bool
	}{
		"a standby that saw the lease expire":              {arrives: time.Second, starts: time.Minute},
		"a run that finds the lease expired":               {arrives: time.Hour, starts: time.Hour + waiting.ReportTime},
		"a run that finds the lease released by the guard": {arrives: time.Second, starts: time.Second, guarded: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, began := newServer(), time.Now()
			dead := runTonight(t, s.open())
			if c.guarded {
				if err := s.open().Expire(t.Context(), "k", dead.req.Owner); err != nil {
					t.Fatal(err)
				}
			}

			time.Sleep(c.arrives)
			runTonight(t, s.open())

			if late := time.Since(began) - c.starts; late < 0 || late > time.Second {
				t.Errorf("%s starts after %s, want %s", name, time.Since(began), c.starts)
			}
		})
	}
}

// awaitingStore returns a run that waits up to an hour, both for the key and for an unavailable
// store.
func awaitingStore(s *server) *acquisition {
	a := newAcquisition(s.open(), time.Minute, time.Hour)
	a.Options = a.AwaitingStore("", 0, func(error) {})
	return a
}

func TestRunsThatWaitForTheStoreKeepTheirOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		runAndFail(t, s, "")

		s.down.Store(true)
		started := make(chan int, 6)
		for i := range cap(started) {
			go func() {
				answer, err := awaitingStore(s).Acquire(t.Context())
				started <- i
				if err == nil {
					_, err = answer.Lease.Release(t.Context(), success)
				}
				if err != nil {
					t.Error(err)
				}
			}()
			time.Sleep(1100 * time.Millisecond)
		}
		s.goDown(20 * time.Second)

		for want := range cap(started) {
			if got := <-started; got != want {
				t.Errorf("position %d in the start order went to run %d", want, got)
			}
		}
		time.Sleep(time.Minute) // let the last release finish
	})
}
