package lease

import (
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestAnUnlockIsNotRepeatedBecauseTheClockJumped(t *testing.T) {
	now := time.Now()
	store := memory.New(func() time.Time {
		now = now.Add(500 * time.Millisecond) // a jump far longer than a request takes
		return now
	})

	steady := New(memory.New(nil), backends.Options{})
	r := backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Hour, Slots: 1}
	if _, err := steady.Acquire(t.Context(), r); err != nil {
		t.Fatal(err)
	}

	held, _, _ := steady.(public).store.Raw.Load(t.Context(), storage.KeyName("k"))
	if _, _, err := store.Swap(t.Context(), storage.KeyName("k"), "", held[0].Data); err != nil {
		t.Fatal(err)
	}

	broken, err := New(store, backends.Options{}).Break(t.Context(), "k", 0, "by ann")
	if err != nil || len(broken) != 1 {
		t.Errorf("got %v, %v; want the lease that was broken", broken, err)
	}
}

func TestWaiterFromTheFutureStillProtectsALostLease(t *testing.T) {
	runScenarios(t, map[string]string{"payment": `
		A takes run=r attempts=1 = attempt 1
		B waits run=r attempts=1 standby
		lose
		clock -10m
		C takes run=r attempts=1 = after B, place 2`})
}
