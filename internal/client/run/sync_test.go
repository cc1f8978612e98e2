package run

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
)

// disk is a store whose writes are durable only after Sync.
type disk struct {
	backends.Store
	firstSync func() error // if not nil, determines the result of the first sync

	syncs atomic.Int32
	dirty atomic.Bool // a write has not been synced
}

func newDisk(firstSync func() error) *disk {
	return &disk{Store: memory.New(nil), firstSync: firstSync}
}

func (d *disk) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	d.dirty.Store(true)
	return d.Store.Swap(ctx, name, version, data)
}

func (d *disk) Sync(context.Context) error {
	if d.syncs.Add(1) == 1 && d.firstSync != nil {
		return d.firstSync()
	}
	d.dirty.Store(false)
	return nil
}

// syncWarnings collects the failures of the step SyncAttempt.
type syncWarnings struct {
	Silent
	errs []error
}

func (w *syncWarnings) Missed(step Step, err error) {
	if step == SyncAttempt {
		w.errs = append(w.errs, err)
	}
}

func TestALimitedAttemptIsSyncedOnceInEachStore(t *testing.T) {
	for name, c := range map[string]struct {
		spec   Spec
		stores int
		syncs  int32
	}{
		"no limit":       {Spec{}, 1, 0},
		"one store":      {Spec{Attempts: 1}, 1, 1},
		"script":         {Spec{Attempts: 2, Script: true}, 1, 1},
		"two stores":     {Spec{Attempts: 1}, 2, 1},
		"additional key": {Spec{Attempts: 1, With: []holder.Key{{Name: "db", Slots: 1}}}, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var disks []*disk
			var members []*storeset.Member
			for range c.stores {
				d := newDisk(nil)
				disks, members = append(disks, d), append(members, storeset.Opened(storeset.Backend, connect(d)))
			}

			c.spec.RunID = "1"
			r := newRun(t, disks[0], c.spec)
			r.Stores = storeset.New(members...)
			if err := r.Ask(Unprepared{}); err != nil {
				t.Fatal(err)
			}

			for i, d := range disks {
				if syncs, dirty := d.syncs.Load(), d.dirty.Load(); syncs != c.syncs || dirty != (c.syncs == 0) {
					t.Errorf("store %d has %d syncs, want %d; unsynced writes: %t", i, syncs, c.syncs, dirty)
				}
			}
		})
	}
}

func TestAHungSyncDelaysTheJobOnlyBriefly(t *testing.T) {
	for _, timeout := range []time.Duration{time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			hang := func() error { <-t.Context().Done(); return nil }
			r := newRun(t, newDisk(hang), Spec{RunID: "1", Attempts: 1, BackendTimeout: timeout})
			warnings := &syncWarnings{}
			r.Listener = warnings

			began := r.clock()
			e := r.Do(job(func() Result {
				want := min(timeout, (r.Lease.Deadlines().Stop-began)/10)
				if waited := r.clock() - began; waited != want {
					t.Errorf("the job starts after %s, want %s", waited, want)
				}
				time.Sleep(3 * r.Spec.TTL)
				return Result{}
			}))

			if e.Outcome != backends.Succeeded || e.Reason != "" || e.ReleaseErr != nil || len(warnings.errs) != 1 {
				t.Errorf("the run ends with %+v and the warnings %v", e, warnings.errs)
			}
		})
	}
}

func TestTheJobStartsAfterAFailedSync(t *testing.T) {
	errDisk := errors.New("input/output error")
	r := newRun(t, newDisk(func() error { return errDisk }), Spec{RunID: "1", Attempts: 1})
	warnings := &syncWarnings{}
	r.Listener = warnings

	e := r.Do(jobReturning(Result{}))
	if e.Outcome != backends.Succeeded || len(warnings.errs) != 1 || !errors.Is(warnings.errs[0], errDisk) {
		t.Errorf("the run ends with %+v and the warnings %v", e, warnings.errs)
	}
}

func TestAShutdownDuringTheSyncDoesNotUseTheAttempt(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	store := newDisk(func() error { cancel(); <-t.Context().Done(); return nil })
	spec := Spec{RunID: "1", Attempts: 1}

	r := newRun(t, store, spec)
	warnings := &syncWarnings{}
	r.Listener, r.shutdown = warnings, &ContextShutdown{Context: ctx}
	if e := r.Do(jobReturning(Result{})); e.Exit != Interrupted || len(warnings.errs) > 0 {
		t.Errorf("the run ends with %+v and the warnings %v", e, warnings.errs)
	}
	if e := newRun(t, store, spec).Do(jobReturning(Result{})); e.Outcome != backends.Succeeded {
		t.Errorf("the next run ends with %+v", e)
	}
}
