package storeset

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	leases "github.com/lockrun/lockrun/lease"
)

// If Name fails because of an outage, it must be called again. Otherwise the run would acquire a
// tick that Name was about to refuse.
func TestNameIsCalledAgainAfterAnOutage(t *testing.T) {
	refusal := &backends.HeldError{Final: true, Reason: "too old"}
	answers := []error{errors.New("connection refused"), refusal}

	a := &Acquisition{
		Set:         New(Opened(Backend, core.Of(leases.New(memory.New(nil), backends.Options{})))),
		Request:     backends.Request{Key: "k", Owner: backends.NewOwner(), TTL: time.Minute, Slots: 1, Schedule: "0 0 29 2 *"},
		Options:     holder.Options{Wait: time.Hour},
		OnStoreDown: func(error) {},
	}
	a.Name = func(_ context.Context, a *Acquisition, _ time.Duration) (err error) {
		a.Request.RunID = "2024-02-29T00:00:00Z"
		err, answers = answers[0], answers[1:]
		return err
	}

	if err := a.Take(t.Context()); err != refusal {
		t.Errorf("got %v and the lease %v, want the refusal", err, a.Lease)
	}
}
