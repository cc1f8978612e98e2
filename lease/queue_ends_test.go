package lease

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// paged hides every optional interface except backends.Pager.
type paged struct {
	backends.Store
	backends.Pager
}

func TestARunThatJoinsALongQueueListsOnlyItsEnds(t *testing.T) {
	const waiters = 160

	for _, wrap := range []func(*memory.Store) backends.Store{
		func(s *memory.Store) backends.Store { return s },
		func(s *memory.Store) backends.Store { return paged{Store: s, Pager: s} },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := memory.New(nil)
			l := Acquired(t, host(s), Request(""))
			served := queueUp(t, wrap(s), waiters, time.Millisecond)
			time.Sleep(time.Second)

			var listed atomic.Int32
			counter := countNames(s, &listed)
			counter.OnListFrom = func(ctx context.Context, prefix, after string, limit int) ([]string, error) {
				names, err := s.ListFrom(ctx, prefix, after, limit)
				listed.Add(int32(len(names)))
				return names, err
			}

			last := make(chan backends.Lease)
			go func() { last <- await(t.Context(), host(counter.WithOptional()), Request("")) }()

			synctest.Wait()
			if n := listed.Load(); n > 60 {
				t.Errorf("a run that came after %d others has listed %d names", waiters, n)
			}

			began := time.Now()
			testutil.Check(t, l.Release(t.Context(), Success))
			served() // also checks their order
			<-last

			if took := time.Since(began); took > waiters*100*time.Millisecond {
				t.Errorf("%d handovers took %s", waiters, took)
			}
		})
	}
}
