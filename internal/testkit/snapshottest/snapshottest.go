// Package snapshottest tests output snapshots against a real store.
package snapshottest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
	"github.com/lockrun/lockrun/internal/storekit/besteffort"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/lease"
)

// timeout is long enough that only a failing test reaches it.
const timeout = time.Minute

// run holds a lease.
type run struct {
	t       *testing.T
	backend core.Backend
	lease   backends.Lease
	key     string
}

func start(t *testing.T, store backends.Store, key string) *run {
	t.Helper()
	r := &run{t: t, backend: core.Of(lease.New(store, backends.Options{Timeout: timeout})), key: key}

	var err error
	r.lease, err = r.backend.Acquire(t.Context(), core.Plain(backends.Request{Key: key, Owner: backends.NewOwner(), Holder: "host", TTL: time.Hour, Slots: 1}))
	r.must(err)
	return r
}

func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// save passes no version, like a run that never received the response to its earlier writes.
func (r *run) save(ctx context.Context, output string, final bool) error {
	grant := r.lease.Grant()
	s := snapshot.Snapshot{Key: r.key, Token: grant.Token, CapturedAt: grant.AcquiredAt, Final: final, Output: output}

	_, err := r.backend.SaveSnapshot(besteffort.Mark(ctx), s, "")
	return err
}

func (r *run) wantOutput(want string) {
	r.t.Helper()

	s, err := r.backend.Snapshot(r.t.Context(), r.key, r.lease.Grant().Token)
	if err != nil || s == nil {
		r.t.Fatalf("no snapshot: %v", err)
	}
	if s.Output != want {
		r.t.Errorf("the snapshot is %.40q, want %.40q", s.Output, want)
	}
}

// Lifecycle sends every kind of request that --live-output needs, so it also tests whether a user's
// permissions suffice.
func Lifecycle(t *testing.T, store backends.Store, key string) {
	ctx := t.Context()
	largest := strings.Repeat("\x00\xff\n'", 16<<10)

	success := start(t, store, key)
	success.must(success.save(ctx, largest, false))
	success.must(success.backend.TrimSnapshots(ctx, key))
	success.wantOutput(largest)

	success.must(success.lease.Release(ctx, backends.End{Outcome: backends.Succeeded}))
	success.must(success.save(ctx, "final", true))
	success.must(success.save(ctx, "a delayed periodic write", false))
	success.wantOutput("final")

	failure := start(t, store, key)
	failure.must(failure.save(ctx, "running", false))
	failure.must(failure.lease.Release(ctx, backends.End{Outcome: backends.Failed}))
	failure.must(failure.backend.TrimSnapshots(ctx, key))

	tokens, err := failure.backend.SnapshotTokens(ctx, key)
	if want := []int64{success.lease.Grant().Token}; err != nil || !slices.Equal(tokens, want) {
		t.Errorf("SnapshotTokens = %v, %v; want %v", tokens, err, want)
	}
}

// SurvivesFault checks that the first renewal after a failed snapshot succeeds on the same client.
// sabotage injects a fault and calls save, which writes a snapshot.
func SurvivesFault(t *testing.T, store backends.Store, key string, sabotage func(save func(context.Context) error)) {
	r := start(t, store, key)
	sabotage(func(ctx context.Context) error { return r.save(ctx, "running", false) })

	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()

	r.must(r.lease.Renew(limiter.ForRenewal(ctx), time.Hour))
	r.must(r.lease.Release(ctx, backends.End{Outcome: backends.Succeeded}))
}
