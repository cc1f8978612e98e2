package lease

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

// The model in model_test.go checks the rules on one document. This one checks whole backends whose requests interleave,
// while an operator stops, forgets and prunes.

// world is what has really happened.
type world struct {
	*testing.T
	store *memory.Store

	mu      sync.Mutex
	random  *rand.Rand
	running bool
	token   int64
	done    map[string]time.Time // when the release was sent
	forgot  map[string]time.Time // when the last request to forget the id ended; "" stands for the key
}

func (w *world) pick(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.IntN(n)
}

func (w *world) idle(most time.Duration) { time.Sleep(time.Duration(w.pick(1000)) * most / 1000) }

// runID is a tick or another id.
func (w *world) runID() string {
	if w.pick(2) == 0 {
		return fmt.Sprint(w.pick(20))
	}
	return tickRequest(clock(time.Duration(w.pick(20)) * time.Minute).now).RunID
}

// laggard is a store with a clock of whole seconds. Requests are slow, and some answers get lost.
type laggard struct {
	*memory.Store
	w *world
}

func (laggard) Blur() time.Duration { return time.Second }

func (s laggard) lag() {
	s.w.idle(100 * time.Millisecond)
	if s.w.pick(40) == 0 {
		s.w.idle(8 * time.Second)
	}
}

func (s laggard) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	return backends.LoadEach(ctx, names, func(ctx context.Context, name string) (backends.Item, time.Time, error) {
		s.lag()
		items, now, err := s.Store.Load(ctx, name)
		return items[0], now, err
	})
}

func (s laggard) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	s.lag()
	item, now, err := s.Store.Swap(ctx, name, version, data)
	if s.w.pick(30) == 0 {
		return backends.Item{}, time.Time{}, errors.New("the answer was lost")
	}
	return item, now, err
}

func (s laggard) Remove(ctx context.Context, name, version string) error {
	s.lag()
	return s.Store.Remove(ctx, name, version)
}

func (w *world) host() *backend {
	return New(laggard{Store: w.store, w: w}, backends.Options{Timeout: time.Minute}).(*backend)
}

// run is one run, from the first request to the release.
func (w *world) run() {
	b, ctx := w.host(), w.Context()
	r := request("")
	r.TTL, r.Last, r.Rerun, r.Replace = time.Hour, w.pick(2) == 0, w.pick(8) == 0, w.pick(8) == 0
	if w.pick(4) > 0 {
		r.RunID, r.Schedule = w.runID(), "* * * * *"
	}

	l, err := b.Acquire(ctx, r)
	for began := time.Now(); err != nil; l, err = b.Acquire(ctx, r) {
		if final(err) || r.Last && backends.Positive(err) {
			return
		}
		if time.Since(began) > 10*time.Minute {
			w.Errorf("a run starves: %v", err)
			return
		}
		if backends.Positive(err) {
			_ = b.Wait(ctx, r)
		}
	}

	w.begin(r, l.Grant().Token)
	end := success
	if _, err := backends.Within(ctx, time.Duration(w.pick(4))*time.Second, l.(*held).AwaitStop); err == nil {
		end.Outcome = backends.Stopped
	}
	w.end(r, end)

	_ = backends.UntilAnswered(ctx, func() error { return l.Release(ctx, end) })
}

func (w *world) begin(r backends.Request, token int64) {
	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case w.running:
		w.Error("two runs overlap")
	case token <= w.token:
		w.Errorf("token %d came after %d", token, w.token)
	case !r.Rerun && w.done[r.RunID].After(latest(w.forgot[r.RunID], w.forgot[""])):
		w.Errorf("%s runs again", r.RunID)
	}
	w.running, w.token = true, token
}

func (w *world) end(r backends.Request, end backends.End) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.running = false
	if end.Outcome == backends.Succeeded && r.RunID != "" {
		w.done[r.RunID] = time.Now()
	}
}

// forgetting allows a run id to run again if it succeeded before forget returned, unless that was refused.
func (w *world) forgetting(id string, forget func() error) {
	note := func(t time.Time) (before time.Time) {
		w.mu.Lock()
		defer w.mu.Unlock()

		before, w.forgot[id] = w.forgot[id], t
		return before
	}

	before := note(time.Now().Add(day))
	if err := forget(); id == "" && backends.Positive(err) {
		note(before)
	} else {
		note(time.Now())
	}
}

// operate is one command. One in about rarely forgets the key.
func (w *world) operate(rarely int) {
	b, ctx, id := w.host(), w.Context(), w.runID()

	switch n := w.pick(3); {
	case w.pick(rarely) == 0:
		w.forgetting("", func() error { return b.Forget(ctx, "k", nil) })
	case n == 0:
		w.forgetting(id, func() error { return b.ForgetRun(ctx, "k", id) })
	case n == 1:
		_, _ = b.Prune(ctx, backends.PruneOptions{Idle: time.Millisecond})
	default:
		_, _ = b.RequestStop(ctx, "k", 0, "by ops")
	}
}

var fleets = flag.Uint64("fleets", 6, "how many random fleets to simulate")

func TestRandomFleets(t *testing.T) {
	for seed := range *fleets {
		synctest.Test(t, func(t *testing.T) {
			w := &world{
				T:      t,
				store:  memory.New(func() time.Time { return time.Now().Truncate(time.Second) }),
				random: rand.New(rand.NewPCG(seed, 0)),
				done:   map[string]time.Time{},
				forgot: map[string]time.Time{},
			}
			operate := func() { w.operate([]int{2, 30}[seed%2]) }

			var all sync.WaitGroup
			for _, act := range []func(){w.run, w.run, w.run, w.run, operate} {
				all.Go(func() {
					for range 40 {
						w.idle(20 * time.Second)
						act()
					}
				})
			}
			all.Wait()

			if t.Failed() {
				t.Log("seed", seed)
			}
		})
	}
}
