package lease

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
)

func tickRequest(tick time.Time) backends.Request {
	r := request(tick.UTC().Format(time.RFC3339))
	r.Schedule, r.Last = "* * * * *", true
	return r
}

func isDone(t *testing.T, b *backend, r backends.Request) bool {
	return strings.HasPrefix(said(b.Probe(t.Context(), r)), "done")
}

func TestAScheduledJobDoesNotGrow(t *testing.T) {
	now := clock(0).now
	s := memory.New(func() time.Time { return now })
	b := New(s, backends.Options{Keep: backends.Keep{Runs: 100}}).(*backend)
	failed := func(i int) bool { return i%7 == 0 }

	const ticks = 500
	for i := range ticks {
		now = clock(time.Duration(i) * day).now
		l := acquired(t, b, tickRequest(now))
		for pid := range 2 {
			rival := tickRequest(now)
			rival.PID = 1 + pid
			_, _ = b.Acquire(t.Context(), rival)
		}

		end := success
		if failed(i) {
			end.Outcome = backends.Failed
		}
		must(t, l.Release(t.Context(), end))
	}

	for folder, most := range map[string]int{"h/": 11, "s/": 60, "t/": 6, "r/": 0} {
		if names := listed(t, s, folder); len(names) > most {
			t.Errorf("%s has %d documents", folder, len(names))
		}
	}
	wantHistory(t, b, backends.Query{Key: "k", Outcomes: backends.Refusals}, 100)

	now = now.Add(time.Hour)
	for i := range ticks {
		tick := clock(time.Duration(i) * day).now
		if want := !failed(i) && i >= ticks-400; isDone(t, b, tickRequest(tick)) != want {
			t.Errorf("tick %d: want done = %v", i, want)
		}
	}

	old := tickRequest(clock(200 * day).now)
	must(t, b.ForgetRun(t.Context(), "k", old.RunID))
	for range 30 {
		now = now.Add(time.Minute)
		ran(t, b, tickRequest(now), success)
	}
	if isDone(t, b, old) {
		t.Error("a forgotten tick came back")
	}

	now = now.Add(402 * day)
	pruned(t, b, backends.PruneOptions{})
	if names := listed(t, s, ""); len(names) != 1 {
		t.Errorf("left: %v", names)
	}
}

func TestRangesKeepEachTick(t *testing.T) {
	for _, unit := range []time.Duration{7 * time.Second, time.Minute, 90 * time.Minute} {
		random := rand.New(rand.NewPCG(uint64(unit), 0))
		text, want := "", map[time.Time]run{}

		for range 100 {
			tick := clock(time.Duration(random.Int64N(int64(day/unit))) * unit).now
			mark := want[tick]
			mark.Attempts++
			if random.IntN(2) == 0 {
				mark.Done = tick
			}
			want[tick] = mark

			ranges := parseDay(text)
			ranges.add(tick, mark)
			text = ranges.encode()
		}

		ranges := parseDay(text)
		for since := time.Duration(0); since < day; since += time.Second {
			tick := clock(since).now
			if got, _ := ranges.mark(tick); got.Attempts != want[tick].Attempts || got.Done != want[tick].Done {
				t.Fatalf("%v is %+v in %s", tick, got, text)
			}
		}
	}
}

// filledByAnOlderRelease has a document for each tick and each refusal of the last n minutes.
func filledByAnOlderRelease(t *testing.T, s backends.Store, n int) {
	put := func(name, text string) {
		_, _, err := s.Swap(t.Context(), name, "", []byte(text))
		must(t, err)
	}

	put(KeyName("k"), `{"lockrun":1,"key":"k","rev":1,"token":1,"moved":true,"log":{"keep":1000}}`)
	for i := range n {
		tick := clock(time.Duration(i-n) * time.Minute).now
		r, end := tickRequest(tick), tick.Add(3*time.Second)
		mark := fmt.Sprintf(`{"rev":%d,"n":1,"at":%q,"done":%[2]q}`, end.UnixMicro(), end.Format(time.RFC3339))

		put(runNames("k", r.RunID, end, end)[0], mark)
		put(skipName("k", timeName(tick)+"-"+r.Owner), string(marshal(r.Refused(&backends.HeldError{}, tick))))
	}
}

func TestAStoreOfAnOlderReleaseShrinks(t *testing.T) {
	const n = 200
	for by, runs := range map[string]int{"runs": 70, "prune": 1} {
		now := clock(0).now
		s := memory.New(func() time.Time { return now })
		b := host(s)
		filledByAnOlderRelease(t, s, n)

		for range runs {
			ran(t, b, tickRequest(now), success)
			now = now.Add(time.Minute)
		}
		if by == "prune" {
			planned := pruned(t, b, backends.PruneOptions{DryRun: true})
			if done := pruned(t, b, backends.PruneOptions{}); done != planned {
				t.Errorf("%+v was planned, and %+v done", planned, done)
			}
		}

		if names := listed(t, s, ""); len(names) > 25 {
			t.Errorf("%s left %d documents", by, len(names))
		}
		wantHistory(t, b, backends.Query{Key: "k"}, n+runs)
		for i := range n {
			if !isDone(t, b, tickRequest(clock(time.Duration(i-n)*time.Minute).now)) {
				t.Fatalf("%s lost tick %d", by, i)
			}
		}
	}
}

// stalled is a store on which something else happens before the first write arrives.
type stalled struct {
	backends.Store
	meanwhile func()
}

func (s *stalled) Swap(ctx context.Context, name, version string, data []byte) (backends.Item, time.Time, error) {
	if f := s.meanwhile; f != nil {
		s.meanwhile = nil
		f()
	}
	return s.Store.Swap(ctx, name, version, data)
}

// The key does not exist before the other run, nor after it, so the store accepts the slow write.
func TestASlowFirstRunGetsNoOldToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		var other backends.Lease
		slow := &stalled{Store: s, meanwhile: func() {
			time.Sleep(time.Millisecond)
			other = acquired(t, host(s), request(""))
			must(t, other.Release(t.Context(), success))
			must(t, host(s).Forget(t.Context(), "k", nil))
		}}

		if token := acquired(t, host(slow), request("")).Grant().Token; token <= other.Grant().Token {
			t.Errorf("token %d came after %d", token, other.Grant().Token)
		}
	})
}
