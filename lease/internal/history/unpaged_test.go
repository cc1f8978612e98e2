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
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
)

// unpaged is a store that needs 60 one-second requests to list a non-empty directory. After the
// time in freezes, its requests hang.
type unpaged struct {
	backends.Store
	freezes time.Time
}

func (s unpaged) request(ctx context.Context) error {
	time.Sleep(time.Second)
	if time.Now().After(s.freezes) {
		<-ctx.Done()
	}
	return ctx.Err()
}

func (s unpaged) Load(ctx context.Context, names ...string) ([]backends.Item, time.Time, error) {
	if err := s.request(ctx); err != nil {
		return nil, time.Time{}, err
	}
	return s.Store.Load(ctx, names...)
}

func (s unpaged) List(ctx context.Context, prefix string) ([]string, error) {
	names, err := s.Store.List(ctx, prefix)
	for i := 0; i < 60 && len(names) > 0 && err == nil; i++ {
		err = s.request(ctx)
	}
	return names, err
}

func TestLongListingTimesOutOnlyIfStoreHangs(t *testing.T) {
	commands := map[string]func(context.Context, Backend) error{
		"status": func(ctx context.Context, b Backend) error {
			_, err := survey.Collect(b.Survey(ctx, backends.Selection{}))
			return err
		},
		"history": func(ctx context.Context, b Backend) error {
			_, err := survey.Collect(b.Records(ctx, backends.Query{}, backends.Selection{}))
			return err
		},
		"prune": func(ctx context.Context, b Backend) error {
			_, err := b.Prune(ctx, backends.PruneOptions{})
			return err
		},
	}

	for name, command := range commands {
		synctest.Test(t, func(t *testing.T) {
			s := memory.New(nil)
			contested(t, s, "k", 1)

			err := command(t.Context(), host(unpaged{Store: s, freezes: time.Now().Add(time.Hour)}))
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}

			freezes := time.Now().Add(30 * time.Second)
			err = command(t.Context(), host(unpaged{Store: s, freezes: freezes}))
			if took := time.Since(freezes); !errors.Is(err, context.DeadlineExceeded) || took > 2*backends.DefaultTimeout {
				t.Errorf("%s, %v after the store froze: %v", name, took, err)
			}
		})
	}
}
