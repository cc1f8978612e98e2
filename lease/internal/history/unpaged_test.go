package history_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// unpaged wraps s in a store that needs 60 one-second requests to list a non-empty directory. After
// the time in freezes, its requests hang.
func unpaged(s backends.Store, freezes time.Time) backends.Store {
	request := func(ctx context.Context) error {
		time.Sleep(time.Second)
		if time.Now().After(freezes) {
			<-ctx.Done()
		}
		return ctx.Err()
	}

	return &hookstore.Store{
		Store: s,
		Before: func(ctx context.Context, r hookstore.Request) error {
			if r.Op == hookstore.Load {
				return request(ctx)
			}
			return nil
		},
		OnList: func(ctx context.Context, prefix string) ([]string, error) {
			names, err := s.List(ctx, prefix)
			for i := 0; i < 60 && len(names) > 0 && err == nil; i++ {
				err = request(ctx)
			}
			return names, err
		},
	}
}

func TestLongListingTimesOutOnlyIfStoreHangs(t *testing.T) {
	commands := map[string]func(context.Context, Backend) error{
		"status": func(ctx context.Context, b Backend) error {
			_, err := survey.Collect(b.Survey(ctx, core.Selection{}))
			return err
		},
		"history": func(ctx context.Context, b Backend) error {
			_, err := survey.Collect(b.Records(ctx, backends.Query{}, core.Selection{}))
			return err
		},
		"prune": func(ctx context.Context, b Backend) error {
			_, err := b.Prune(ctx, core.PruneOptions{})
			return err
		},
	}

	for name, command := range commands {
		synctest.Test(t, func(t *testing.T) {
			s := memory.New(nil)
			contested(t, s, "k", 1)

			err := command(t.Context(), host(unpaged(s, time.Now().Add(time.Hour))))
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}

			freezes := time.Now().Add(30 * time.Second)
			err = command(t.Context(), host(unpaged(s, freezes)))
			if took := time.Since(freezes); !errors.Is(err, context.DeadlineExceeded) || took > 2*backends.DefaultTimeout {
				t.Errorf("%s, %v after the store froze: %v", name, took, err)
			}
		})
	}
}
