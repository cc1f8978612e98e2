package lease

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// manualNotifier is a store that sends a change notification, with the current document, only when
// it receives from deliver.
type manualNotifier struct {
	*memory.Store
	deliver chan struct{}
}

func (s manualNotifier) Next(ctx context.Context, name, _ string) (backends.Item, error) {
	select {
	case <-s.deliver:
	case <-ctx.Done():
		return backends.Item{}, ctx.Err()
	}

	items, _, err := s.Load(ctx, name)
	if err != nil {
		return backends.Item{}, err
	}
	return items[0], nil
}

func TestAWaiterFindsItsRunDoneInTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// A run waits for the key.
		s := manualNotifier{Store: memory.New(nil), deliver: make(chan struct{})}
		holder := Acquired(t, host(s), Request(""))
		b, r := host(s), Request("r")
		woken := make(chan error)
		go func() { woken <- b.Wait(t.Context(), r) }()
		synctest.Wait()

		// The waiter's run id succeeds elsewhere, followed by enough other run ids that its
		// done-mark is archived.
		succeeded := func(id string) {
			testutil.Check(t, host(s).Record(t.Context(), backends.Record{Key: "k", RunID: id, Outcome: backends.Succeeded}))
		}
		succeeded("r")
		for i := range 30 {
			succeeded(fmt.Sprint(i))
		}

		// The waiter's first notification is a document in which the key is free and the waiter's
		// run id is absent.
		testutil.Check(t, holder.Release(t.Context(), Success))
		s.deliver <- struct{}{}
		testutil.Check(t, <-woken)

		if _, err := b.Acquire(t.Context(), r); DescribeError(err) != "done" {
			t.Errorf("the run id has already succeeded: got %v, want a DoneError", err)
		}
	})
}

func TestStaleCachedDocumentDoesNotFailRenewal(t *testing.T) {
	s := memory.New(nil)
	shared := func() backends.Request {
		r := Request("")
		r.Slots, r.Attachable = 2, true
		return r
	}

	// A process takes one slot, and caches the document.
	b := host(s)
	Acquired(t, b, shared())

	// A script takes the other slot, and passes its token to that process.
	token := Acquired(t, host(s), shared()).Grant().Token
	handed, err := b.Attach(t.Context(), "k", token)
	testutil.Check(t, err)

	// The script's lease is in the stored document, but not in the cached copy.
	if err := handed.Renew(t.Context(), time.Minute); err != nil {
		t.Errorf("a live lease cannot be renewed: %v", err)
	}
}
