package holder

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyARunThatHasJustArrivedWaitsForALateReport(t *testing.T) {
	for name, c := range map[string]struct {
		arrives, starts time.Duration
		guarded         bool
	}{
		"a standby that saw the lease run out": {arrives: time.Second, starts: time.Minute},
		"a run that finds it run out":          {arrives: time.Hour, starts: time.Hour + reportTime},
		"one that finds it ended by its guard": {arrives: time.Second, starts: time.Second, guarded: true},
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

// awaitingStore returns a run that waits for an hour, also for its store.
func awaitingStore(s *server) *attempt {
	a := askFor(s.open(), time.Minute, time.Hour)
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
				t.Errorf("start %d is that of run %d", want, got)
			}
		}
		time.Sleep(time.Minute) // the last release
	})
}

func TestAfterAnOutageAKeyWithoutADocumentGetsOneTTL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		running := mustAcquire(t, s.open(), time.Minute, "")

		s.goDown(10 * time.Second)
		s.loseData()

		_, err := awaitingStore(s).Acquire(t.Context())
		if err != nil || running.State() != Lost {
			t.Errorf("the waiter got %v while the lost lease is in state %d", err, running.State())
		}
	})
}

func TestJobsThatShareAFurtherKeyKeepTheirOrderAfterAnOutage(t *testing.T) {
	for name, losesData := range map[string]bool{"with their keys": false, "in an empty store": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer()
				jobs := []string{"a", "b", "c", "d", "e", "f"}
				for _, job := range jobs {
					mustRelease(t, runWith(s, 0, job, "shared").must(t), success)
				}

				s.down.Store(true)
				if losesData {
					s.loseData()
				}

				var all sync.WaitGroup
				var started []string
				for _, job := range jobs {
					run := awaitingStore(s)
					run.Request.Key, run.With = job, []Key{{Name: "shared", Slots: 1}}

					all.Go(func() {
						lease := run.must(t)
						started = append(started, job)
						time.Sleep(time.Second)
						mustRelease(t, lease, success)
					})
					time.Sleep(1100 * time.Millisecond)
				}
				s.goDown(20 * time.Second)
				all.Wait()

				if !slices.Equal(started, jobs) {
					t.Errorf("the jobs started as %v", started)
				}
			})
		})
	}
}
