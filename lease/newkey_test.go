package lease

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// creating is a backends.Creator: it can make a write conditional on a second document.
type creating struct{ *counted }

func (s creating) CreateIf(ctx context.Context, name string, data []byte, other backends.Item) (backends.Item, time.Time, error) {
	s.n.Add(1)
	if items, _, _ := s.Store.Load(ctx, other.Name); items[0].Version != other.Version {
		return backends.Item{}, time.Time{}, backends.ErrConflict
	}

	return s.Store.Swap(ctx, name, "", data)
}

func order(n int) backends.Request {
	r := Request("")
	r.Key = fmt.Sprint("order", n)

	return r
}

func TestRequestCountsWithManyNewKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := creating{&counted{Store: memory.New(nil)}}
		b := host(s)

		var got []int32
		for _, n := range []int{1, 2, 3, 4, 1, 1, 5, 1, 6, 7, 8} {
			Ran(t, b, order(n), Success)
			got = append(got, s.n.Swap(0))
		}

		if want := "[3 3 2 2 4 3 3 3 3 3 2]"; fmt.Sprint(got) != want {
			t.Errorf("the runs sent %v requests, want %s", got, want)
		}
	})
}

func TestCreateWithoutReadGetsTokenAboveRemovedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ahead time.Duration
		s := creating{&counted{Store: memory.New(func() time.Time { return time.Now().Add(ahead) })}}
		b := host(s)
		Ran(t, b, order(1), Success)
		Ran(t, b, order(2), Success)

		// While b still has a cached reading of the store's clock, another host uses and forgets a
		// key at a later store time.
		ahead = time.Hour
		l := Acquired(t, host(s), order(3))
		testutil.Check(t, l.Release(t.Context(), Success))
		ahead += time.Minute
		testutil.Check(t, host(s).Forget(t.Context(), "order3", nil))
		ahead = 0

		if token := Acquired(t, b, order(3)).Grant().Token; token <= l.Grant().Token {
			t.Errorf("token %d follows %d", token, l.Grant().Token)
		}
	})
}

func TestCreateWithoutReadHonoursNewPauseRule(t *testing.T) {
	for _, scope := range []backends.PauseScope{backends.PrefixScope(""), backends.PrefixScope("order"), backends.HostScope("host")} {
		s := creating{&counted{Store: memory.New(nil)}}
		b := host(s)
		for n := range 3 {
			Ran(t, b, order(n), Success)
		}

		testutil.Check(t, host(s).SetPauseRule(t.Context(), scope, backends.Pause{By: "ops"}))
		if _, err := b.Acquire(t.Context(), order(3)); !strings.Contains(DescribeError(err), "paused by ops") {
			t.Errorf("%s: got %v", scope, err)
		}
	}
}
