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
)

// unsure is a store whose servers disagree about the time. The right one is the earliest.
type unsure struct {
	backends.Store
	blur *time.Duration
}

func (s unsure) Blur() time.Duration { return *s.blur }

func TestAnUnsureClockEndsNoPauseAndDeletesNothing(t *testing.T) {
	var blur time.Duration
	b := host(unsure{Store: memory.New(func() time.Time { return time.Now().Add(blur) }), blur: &blur})
	for i := range 40 {
		ran(t, b, request(fmt.Sprint(i)), success)
	}
	must(t, b.Pause(t.Context(), "k", backends.Pause{For: time.Hour}))

	blur = 1000 * day
	if _, err := b.Acquire(t.Context(), request("")); !strings.HasPrefix(said(err), "paused") {
		t.Fatalf("the paused key: %v", err)
	}

	must(t, b.Resume(t.Context(), "k"))
	ran(t, b, request(""), success)
	for _, id := range []string{"0", "39"} {
		if _, err := b.Acquire(t.Context(), request(id)); said(err) != "done" {
			t.Errorf("run %s: %v", id, err)
		}
	}

	blur = 0
	wantHistory(t, b, backends.Query{Outcomes: backends.Runs}, 41)
}

// immutable is a store that answers each write as if another had won.
type immutable struct{ backends.Store }

func (s immutable) Swap(ctx context.Context, name, _ string, _ []byte) (backends.Item, time.Time, error) {
	return backends.Conflict(ctx, s, name)
}

func TestAConflictWithoutAChangeIsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), backends.DefaultTimeout)
		defer cancel()

		_, err := host(immutable{memory.New(nil)}).Acquire(ctx, request(""))
		if !strings.Contains(said(err), "refuses to write") {
			t.Error(err)
		}
	})
}
