package cleanup_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/storage"
)

func TestAForgottenKeyWithATokenFromTheFutureStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		token := time.Now().Add(time.Hour).UnixMicro()
		put(t, s, storage.KeyName("k"), fmt.Sprintf(`{"lockrun":1,"key":"k","rev":1,"token":%d}`, token))
		put(t, s, storage.KeyName("used"), fmt.Sprintf(`{"lockrun":1,"key":"used","rev":%d}`, time.Now().UnixMicro()))

		Pruned(t, host(s), core.PruneOptions{Idle: time.Minute})
		if text := Stored(t, s, storage.KeyName("k")); !strings.Contains(text, "forgotten") {
			t.Errorf("the key's document is %q, want it marked as forgotten", text)
		}

		time.Sleep(2 * time.Hour)
		prunedAsPlanned(t, s, core.PruneOptions{})
		if left := Listed(t, s, "k/"); !slices.Equal(left, []string{"k/used"}) {
			t.Errorf("remaining documents: %v", left)
		}
	})
}

// expiring is a context whose deadline passes, without cancelling it, when overdue is set.
type expiring struct {
	context.Context
	overdue atomic.Bool
}

func (c *expiring) Deadline() (time.Time, bool) { return time.Now(), c.overdue.Load() }

func TestForgetReportsADeadlineBeforeTheRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		Ran(t, host(s), Request(""), Success)

		ctx := &expiring{Context: t.Context()}
		slow := &hookstore.Store{Store: s, Before: func(_ context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Swap && r.Names[0] == storage.PauseRulesName { // the last write before the removal
				ctx.overdue.Store(true)
			}
			return nil
		}}

		err := host(slow.WithOptional()).Forget(ctx, "k", nil)
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want the deadline's error", err)
		}
		if text := Stored(t, s, storage.KeyName("k")); !strings.Contains(text, "forgotten") {
			t.Errorf("the key's document is %q, want it marked as forgotten", text)
		}
	})
}

func TestCleanupDoesNotRecreateForgottenKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := memory.New(nil)
		slow := beforeFirst(t, s, "swap", storage.Pages, func() { testutil.Check(t, host(s).Forget(t.Context(), "k", nil)) })
		for range untilCompaction {
			Ran(t, host(slow), Request(""), Success)
		}

		if left := Listed(t, s, "k/"); len(left) > 0 {
			t.Errorf("the forgotten key was recreated: %s", Stored(t, s, left[0]))
		}
	})
}

func TestTokensIncreaseAfterKeyRemovalAndClockRollback(t *testing.T) {
	for name, remove := range map[string]func(*testing.T, Backend){
		"forget": func(t *testing.T, b Backend) { testutil.Check(t, b.Forget(t.Context(), "k", nil)) },
		"prune":  func(t *testing.T, b Backend) { Pruned(t, b, core.PruneOptions{Idle: time.Second}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var off time.Duration
			s := memory.New(func() time.Time { return time.Now().Add(off) })
			before := Acquired(t, host(s), Request(""))
			testutil.Check(t, before.Release(t.Context(), Success))

			time.Sleep(time.Minute)
			remove(t, host(s))
			if left := Listed(t, s, "k/"); len(left) > 0 {
				t.Fatalf("%s left %v", name, left)
			}

			off = -10 * time.Minute
			if token := Acquired(t, host(s), Request("")).Grant().Token; token <= before.Grant().Token {
				t.Errorf("after %s, token %d follows %d", name, token, before.Grant().Token)
			}
		})
	}
}
