package show

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/ui"
)

// Status prints who holds what, and reports whether all the given keys are held.
func Status(ctx context.Context, b backends.Backend, cfg *config.Config, p *Page) (bool, error) {
	states, err := b.Status(ctx, cfg.Keys...)
	if err != nil {
		return false, err
	}
	if p.asJSON {
		JSONLines(p, states)
	} else {
		statusTable(ctx, b, states).print(p)
	}
	held := map[string]bool{}
	for _, s := range states {
		held[s.Key] = held[s.Key] || s.State == backends.Held
	}
	return !slices.ContainsFunc(cfg.Keys, func(key string) bool { return !held[key] }), nil
}

func statusTable(ctx context.Context, b backends.Backend, states []backends.State) *table {
	storeTime := sync.OnceValue(func() time.Time {
		if now, err := b.Now(ctx); err == nil {
			return now
		}
		return time.Now()
	})
	t := &table{head: []string{"KEY", "STATE", "HOLDER", "AGE", "LEFT", "ATTEMPT", "WAITERS", "TOKEN", "RUN ID", "REASON"},
		shrink: []int{9, 8, 2, 0}, optional: []int{6, 8, 9, 5, 7}, colored: 1}
	for _, s := range states {
		key, left, waiters := shownKey(s.Key), "", ""
		if s.Slot != nil && *s.Slot > 0 {
			key += fmt.Sprintf("[%d]", *s.Slot)
		}
		if s.ExpiresIn != nil {
			left = ui.Duration(max(*s.ExpiresIn, 0))
		}
		if s.Waiters != nil {
			waiters = nonZero(*s.Waiters)
		}
		t.row(key, s.State, s.Holder, age(s, storeTime), left, nonZero(s.Attempt), waiters, nonZero(s.Token), s.RunID, s.Reason)
	}
	return t
}

// nonZero formats n, or returns "" for 0.
func nonZero[T int | int64](n T) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(int64(n), 10)
}

// age formats how long the key has been held or paused. A state with an expiry implies the store's time, which saves a request.
func age(s backends.State, storeTime func() time.Time) string {
	switch {
	case s.State == backends.Free || s.AcquiredAt == nil:
		return ""
	case s.ExpiresAt == nil || s.ExpiresIn == nil:
		return ui.Duration(max(storeTime().Sub(*s.AcquiredAt), 0))
	}
	return ui.Duration(max(s.ExpiresAt.Sub(*s.AcquiredAt)-*s.ExpiresIn, 0))
}
