package multi

import (
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/lease"
)

// wrapper stands for a user's own wrapper, which has only the methods of backends.Backend.
type wrapper struct{ backends.Backend }

func TestBackendsWithoutOptionalMethodsCanBeCombined(t *testing.T) {
	second := lease.New(memory.New(nil), backends.Options{})
	both := New([]backends.Backend{wrapper{lease.New(memory.New(nil), backends.Options{})}, wrapper{second}}, 0)

	request := backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Minute, Slots: 1}
	if _, err := both.Acquire(t.Context(), request); err != nil {
		t.Fatal(err)
	}

	request.Owner = backends.NewOwner()
	if _, err := second.Acquire(t.Context(), request); !errors.As(err, new(*backends.HeldError)) {
		t.Errorf("Acquire on the second store = %v, want a HeldError", err)
	}
}
