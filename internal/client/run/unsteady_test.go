package run

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
)

// errHang makes a flakyStore block the request until its context ends.
var errHang = errors.New("hang")

// flakyStore is a store whose requests fail with the error that fault returns for the store's
// current age.
type unsteady struct {
	backends.Store
	born  time.Time
	fault func(age time.Duration) error
}

func newUnsteady(store backends.Store, fault func(time.Duration) error) unsteady {
	return unsteady{Store: store, born: time.Now(), fault: fault}
}

func (s unsteady) reach(ctx context.Context) error {
	time.Sleep(5 * time.Millisecond)

	err := s.fault(time.Since(s.born))
	if err == errHang {
		<-ctx.Done()
		return ctx.Err()
	}
	return err
}

func (s unsteady) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if err := s.reach(ctx); err != nil {
		return nil, time.Time{}, err
	}
	return s.Store.Load(ctx, names...)
}

func (s unsteady) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if err := s.reach(ctx); err != nil {
		return backends.Item{}, time.Time{}, err
	}
	return s.Store.Swap(ctx, name, version, data)
}

func (s unsteady) List(ctx context.Context, prefix string) ([]string, error) {
	if err := s.reach(ctx); err != nil {
		return nil, err
	}
	return s.Store.List(ctx, prefix)
}

func (s unsteady) Delete(ctx context.Context, names ...string) error {
	if err := s.reach(ctx); err != nil {
		return err
	}
	return s.Store.Delete(ctx, names...)
}

// flappingFaults returns a fault function for a store that alternates between outages of up to
// three seconds and short periods of availability.
func comingAndGoing(seed uint64) func(time.Duration) error {
	const step = 10 * time.Millisecond

	random := rand.New(rand.NewPCG(seed, 0))
	kinds := []error{syscall.ECONNREFUSED, syscall.ECONNRESET, errHang}

	var faults []error
	for range 20 {
		fault := kinds[random.IntN(len(kinds))]
		for range random.IntN(300) {
			faults = append(faults, fault)
		}
		faults = append(faults, make([]error, random.IntN(1<<random.IntN(8)+1))...)
	}

	return func(age time.Duration) error { return faults[int(age/step)%len(faults)] }
}

func TestAShortWaitEndsInTimeWhileTheStoreComesAndGoes(t *testing.T) {
	const (
		timeout = 3 * time.Second
		wayOut  = time.Second
	)

	holder := &backends.Request{TTL: time.Hour}
	crashed := &backends.Request{TTL: time.Millisecond, RunID: "r"}

	for name, c := range map[string]struct {
		spec  Spec
		other *backends.Request
	}{
		"a free key":              {Spec{Wait: time.Second}, nil},
		"a held key":              {Spec{Wait: time.Second}, holder},
		"a longer wait":           {Spec{Wait: 5 * time.Second}, holder},
		"a tick":                  {Spec{Wait: time.Second, Schedule: "@daily"}, nil},
		"a tick, and a held key":  {Spec{Wait: time.Second, Schedule: "@daily"}, holder},
		"a crash":                 {Spec{Wait: time.Second, RunID: "r"}, crashed},
		"a crash and a long wait": {Spec{Wait: 5 * time.Second, RunID: "r"}, crashed},
	} {
		var longest time.Duration
		var worstSeed uint64

		for seed := range uint64(100) {
			synctest.Test(t, func(t *testing.T) {
				store := memory.New(nil)
				if c.other != nil {
					take(t, store, *c.other)
				}

				c.spec.BackendTimeout = timeout
				r := newRun(t, newUnsteady(store, comingAndGoing(seed)), c.spec)
				if _ = r.Ask(Unprepared{}); r.Asked > longest {
					longest, worstSeed = r.Asked, seed
				}

				time.Sleep(time.Minute) // let the remaining retries finish
			})
		}

		if longest > c.spec.Wait+timeout+wayOut {
			t.Errorf("%s: with seed %d, a wait of %s takes %s", name, worstSeed, c.spec.Wait, longest)
		}
	}
}

// holdElsewhere acquires the key k on behalf of another host.
func take(t *testing.T, store backends.Store, r backends.Request) {
	r.Key, r.Owner, r.Holder, r.Slots = "k", backends.NewOwner(), "other", max(r.Slots, 1)
	if _, err := connect(store).Acquire(t.Context(), core.Plain(r)); err != nil {
		t.Fatal(err)
	}
}

func TestAStandbyOutlastsAStoreThatIsBackOnlyForAMoment(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newUnsteady(withKnownKey(t), func(age time.Duration) error {
			if age < 10*time.Second || (age > 12*time.Second && age < 87*time.Second) {
				return syscall.ECONNREFUSED
			}
			return nil
		})

		e := newRun(t, store, Spec{RunID: "r", Standby: 2 * time.Hour}).Do(ending(Result{}))
		if e.Outcome != backends.Succeeded {
			t.Errorf("unexpected ending: %+v", e)
		}
	})
}

// outageListener records when a run reports that it is waiting for its store.
type patience struct {
	Silent
	toldAt time.Time
}

func (p *patience) StoreDown(error) { p.toldAt = time.Now() }

func TestARefusedLoginAtTheStart(t *testing.T) {
	for name, c := range map[string]struct {
		spec Spec
		lag  time.Duration // how long the host keeps using the old password
		exit Exit
		by   time.Duration
	}{
		"a standby runs":              {Spec{RunID: "r", Standby: 2 * time.Hour}, time.Minute, JobsOwn, 80 * time.Second},
		"a catch-up runs":             {Spec{RunID: "r", CatchUp: time.Hour}, time.Minute, JobsOwn, 80 * time.Second},
		"a standby gives up":          {Spec{RunID: "r", Standby: 2 * time.Hour}, time.Hour, Unavailable, 130 * time.Second},
		"--wait alone does not retry": {Spec{RunID: "r", Wait: time.Hour}, time.Minute, Unavailable, time.Second},
	} {
		inBubble(t, name, func(t *testing.T) {
			store := newUnsteady(memory.New(nil), func(age time.Duration) error {
				if age < c.lag {
					return &backends.Error{Err: backends.ErrLogin, Permanent: true}
				}
				return nil
			})

			r, person := newRun(t, store, c.spec), &patience{}
			r.Listener = person

			if e := r.Do(ending(Result{})); e.Exit != c.exit || time.Since(store.born) > c.by {
				t.Errorf("the run ends after %s with %+v", time.Since(store.born), e)
			}
			if toldAtOnce := !person.toldAt.IsZero() && person.toldAt.Sub(store.born) < time.Second; c.spec.Wait == 0 && !toldAtOnce {
				t.Errorf("StoreDown was called at %v, want immediately", person.toldAt)
			}
		})
	}
}

func TestASuccessCountsAlthoughTheStoreHasLostTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &struct{ backends.Store }{memory.New(nil)}
		spec := Spec{RunID: "r", KeepAfter: time.Second} // delay renewals, so that nothing uses the store while it is replaced

		e := newRun(t, store, spec).Do(job(func() Result {
			store.Store = memory.New(nil)
			return Result{}
		}))
		if e.Outcome != backends.Succeeded || e.Exit != JobsOwn || !strings.Contains(e.Reason, "may have overlapped") {
			t.Errorf("unexpected ending: %+v", e)
		}

		if again := newRun(t, store, spec).Do(ending(Result{})); again.Exit != Done {
			t.Errorf("the same run id ends with %+v", again)
		}
	})
}
