package lock_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/lock"
)

// slowStore delays its first write.
type slowStore struct {
	*testStore
	first sync.Once
}

func (s *slowStore) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	s.first.Do(func() { time.Sleep(500 * time.Millisecond) })
	return s.testStore.Swap(ctx, name, version, data)
}

func TestLateGrantDoesNotCountAsAttempt(t *testing.T) {
	t.Parallel()

	store := &slowStore{testStore: inMemory()}
	client, err := lock.Open(func(*backends.URL, backends.Options) (backends.Store, error) { return store, nil }, "memory://")
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	calls := 0
	pay := func(context.Context) error { calls++; return nil }

	// With this TTL and grace period, the cancellation deadline passes before the slow store grants
	// the lease, so the function must not be called.
	err = client.Run(t.Context(), "k", pay, lock.RunID("1"), lock.Attempts(1), lock.TTL(time.Second), lock.Grace(600*time.Millisecond))
	wantError(t, err, lock.ErrLost)
	store.wantOutcome(t, backends.NotStarted)

	if err := client.Run(t.Context(), "k", pay, lock.RunID("1"), lock.Attempts(1)); err != nil || calls != 1 {
		t.Errorf("the second Run returned %v after %d calls, want nil after 1", err, calls)
	}
}
