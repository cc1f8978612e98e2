package legacy_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/layout0"
	"github.com/lockrun/lockrun/lease"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// oldData is a fake layout0.Source with one key. Package compat tests the real sources.
type oldData struct {
	key     layout0.Key
	records []layout0.Record
	marks   []layout0.Mark
	checks  atomic.Int32
}

func (o *oldData) Found(context.Context) (bool, error) {
	o.checks.Add(1)
	return o.key.Name != "", nil
}

func (o *oldData) Fence(context.Context) error { return nil }

func (o *oldData) Keys(context.Context) ([]layout0.Key, error) { return []layout0.Key{o.key}, nil }

func (o *oldData) Records(context.Context, string) ([]layout0.Record, error) {
	return slices.Clone(o.records), nil
}

func (o *oldData) Marks(_ context.Context, _ string, each func([]layout0.Mark) error) (err error) {
	for some := range slices.Chunk(o.marks, layout0.Batch) {
		err = errors.Join(err, each(some))
	}
	return err
}

// twoLayouts is a store that also has data in layout 0. If around is set, it wraps every write, and
// may skip the write.
type twoLayouts struct {
	*memory.Store
	old    *oldData
	around func(write func() error) error
}

func (s twoLayouts) Layout0(time.Duration) layout0.Source { return s.old }

func (s twoLayouts) write(f func() error) error {
	if s.around == nil {
		return f()
	}
	return s.around(f)
}

func (s twoLayouts) Swap(ctx context.Context, name, version string, data []byte) (is backends.Item, now time.Time, err error) {
	err = s.write(func() (err error) {
		is, now, err = s.Store.Swap(ctx, name, version, data)
		return err
	})
	return is, now, err
}

func (s twoLayouts) Delete(ctx context.Context, names ...string) error {
	return s.write(func() error { return s.Store.Delete(ctx, names...) })
}

func (s twoLayouts) backend() backends.Backend {
	return lease.New(s, backends.Options{Timeout: time.Minute})
}

func (s twoLayouts) migrate(t *testing.T) error {
	_, err := lease.Migrate(t.Context(), s.backend(), lease.MigrateOptions{})
	return err
}

func requestOfRun(id string) backends.Request {
	return backends.Request{Key: "k", RunID: id, Owner: backends.NewOwner(), TTL: time.Minute, Slots: 2}
}

// runMany performs n successful runs, stopping early if the key is held or paused. It returns the
// number of runs performed.
func runMany(t *testing.T, b backends.Backend, name string, n int) int {
	for i := range n {
		l, err := b.Acquire(t.Context(), requestOfRun(fmt.Sprint(name, i)))
		if errors.As(err, new(*backends.HeldError)) {
			return i
		}
		if err == nil {
			err = l.Release(t.Context(), backends.End{Outcome: backends.Succeeded})
		}
		if err != nil {
			t.Errorf("run %s%d: %v", name, i, err)
		}
	}
	return n
}

const oldRecords, newRecords = 24, 16

func newTwoLayouts(t *testing.T) twoLayouts {
	then := state.Micros(time.Now().Add(-time.Hour))
	old := &oldData{
		key: layout0.Key{Name: "k", Token: 1 << 52, Pause: &layout0.Pause{By: "ops", At: then},
			Leases: []layout0.Lease{{Token: 99, At: then, Expires: then, Hold: then.Add(2 * time.Hour)}}},
		marks: []layout0.Mark{
			{RunID: "done", Attempts: 1, At: then, Done: then},
			{RunID: "failed", Attempts: 3, At: then},
			{RunID: "new0", Attempts: 2, At: then},
			{RunID: "new15", Attempts: 2, At: then},
		},
	}
	for i := range oldRecords - 1 { // the expired lease adds a crash record
		r := backends.Record{Key: "k", Token: int64(i), Outcome: backends.Failed, EndedAt: then.Add(time.Duration(i) * time.Second)}
		if i < 3 {
			r.Token, r.Outcome = 0, backends.Skipped
		}
		old.records = append(old.records, layout0.Record{Record: r})
	}

	store := memory.New(nil)
	runMany(t, lease.New(store, backends.Options{}), "new", newRecords)
	return twoLayouts{Store: store, old: old}
}

func (s twoLayouts) checkMerged(t *testing.T, records int) {
	t.Helper()
	ctx, b := t.Context(), s.backend()

	history, err := b.History(ctx, backends.Query{})
	if err != nil || len(history) != records {
		t.Errorf("the history has %d records, want %d: %v", len(history), records, err)
	}
	states, err := b.Status(ctx, "k")
	if err != nil || len(states) != 1 || !states[0].Ended || states[0].Pause == nil {
		t.Errorf("want one minimum hold and a pause, got %+v, %v", states, err)
	}

	for _, id := range []string{"done", "new0", "new15"} {
		if _, err := b.Acquire(ctx, requestOfRun(id)); !errors.As(err, new(*backends.DoneError)) {
			t.Errorf("run %q is done, but got %v", id, err)
		}
	}

	_ = b.Resume(ctx, "k")
	l, err := b.Acquire(ctx, requestOfRun("failed"))
	if err != nil {
		t.Fatal(err)
	}
	if g := l.Grant(); g.Attempt != 4 || g.Token <= s.old.key.Token || g.Warning != "" {
		t.Errorf("the next grant is %+v", g)
	}
}

// atEachWrite calls try for n = 1, 2, ... with a new store each time, until a migration needs fewer
// than n writes. reached counts a write, and reports true from the nth write on.
func atEachWrite(t *testing.T, try func(s twoLayouts, reached func() bool)) {
	for n := int32(1); !t.Failed(); n++ {
		var writes atomic.Int32
		try(newTwoLayouts(t), func() bool { return writes.Add(1) >= n })
		if t.Failed() || writes.Load() < n {
			t.Logf("stopped at write %d", n)
			return
		}
	}
}

func TestMigrationIsInterruptedAtEachWrite(t *testing.T) {
	t.Parallel()
	for _, arrives := range []bool{false, true} {
		atEachWrite(t, func(s twoLayouts, reached func() bool) {
			var killed atomic.Bool
			doomed := s
			doomed.around = func(write func() error) error {
				if !reached() {
					return write()
				}
				if arrives {
					_ = write()
				}
				killed.Store(true)
				return errors.New("killed")
			}

			if err := doomed.migrate(t); (err != nil) != killed.Load() {
				t.Errorf("killed: %t, but Migrate returned %v", killed.Load(), err)
			}
			if err := s.migrate(t); err != nil {
				t.Error(err)
			}
			s.checkMerged(t, oldRecords+newRecords)
		})
	}
}

func TestMigrationWithConcurrentWriterAtEachWrite(t *testing.T) {
	t.Parallel()
	rivals := map[string]func(t *testing.T, s twoLayouts) (runs int){
		"a run":          func(t *testing.T, s twoLayouts) int { return runMany(t, s.backend(), "rival", 1) },
		"a page of runs": func(t *testing.T, s twoLayouts) int { return runMany(t, s.backend(), "rival", state.PageSize+1) },
		"a migration": func(t *testing.T, s twoLayouts) int {
			if err := s.migrate(t); err != nil {
				t.Error(err)
			}
			return 0
		},
	}

	for name, rival := range rivals {
		t.Run(name, func(t *testing.T) {
			atEachWrite(t, func(s twoLayouts, reached func() bool) {
				var once sync.Once
				slow, runs := s, 0
				slow.around = func(write func() error) error {
					if reached() {
						once.Do(func() { runs = rival(t, s) })
					}
					return write()
				}

				if err := slow.migrate(t); err != nil {
					t.Error(err)
				}
				s.checkMerged(t, oldRecords+newRecords+runs)
			})
		})
	}
}

func TestMigrationPacksTheTicksOfABusySchedule(t *testing.T) {
	s := newTwoLayouts(t)
	s.old.marks = nil
	for i := range 1500 {
		tick := time.Now().UTC().Truncate(time.Hour).Add(-time.Duration(i) * time.Hour)
		s.old.marks = append(s.old.marks, layout0.Mark{RunID: tick.Format(time.RFC3339), Attempts: 1, At: tick, Done: tick})
	}
	if err := s.migrate(t); err != nil {
		t.Fatal(err)
	}

	for some := range slices.Chunk(s.old.marks, 97) {
		if _, err := s.backend().Acquire(t.Context(), requestOfRun(some[0].RunID)); !errors.As(err, new(*backends.DoneError)) {
			t.Errorf("tick %s is done, but got %v", some[0].RunID, err)
		}
	}
	if names, _ := s.List(t.Context(), "r/"); len(names) > 1100 {
		t.Errorf("%d ticks have documents of their own", len(names))
	}
}

func TestOnlyFirstRunOfKeyChecksForOldData(t *testing.T) {
	s := twoLayouts{Store: memory.New(nil), old: &oldData{}}
	for _, name := range []string{"a", "b", "c"} {
		runMany(t, s.backend(), name, 1)
	}

	if n := s.old.checks.Load(); n != 1 {
		t.Errorf("three runs checked for old data %d times, want 1", n)
	}
}

func TestOldDataRefusesANewKeyAndWarnsOfAUsedOne(t *testing.T) {
	b, r := newTwoLayouts(t).backend(), requestOfRun("")
	l, err := b.Acquire(t.Context(), r)
	if err != nil || !strings.Contains(l.Grant().Warning, "lockrun migrate") {
		t.Errorf("a used key got %v, %v", l, err)
	}

	r.Key = "new"
	_, err = b.Acquire(t.Context(), r)
	if !errors.Is(err, backends.ErrVersion) || !backends.IsPermanent(err) {
		t.Errorf("a new key got %v", err)
	}
}
