package commands

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/memory"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/hookstore"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	"github.com/lockrun/lockrun/internal/ui"
	"github.com/lockrun/lockrun/lease"
)

func TestUnlockSucceedsSilentlyIfPauseCannotBeRead(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"an error": func(context.Context) error { return errors.New("connection reset") },
		"a stall":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			stderr := testutil.Must(os.Create(filepath.Join(t.TempDir(), "stderr")))
			defer stderr.Close()

			// Start the printer's goroutine outside the bubble, because it never exits.
			printer := ui.New(stderr, ui.Options{})
			printer.Err("first line")

			synctest.Test(t, func(t *testing.T) {
				store := &hookstore.Store{Store: memory.New(time.Now)}
				b := lease.New(store, backends.Options{})
				_, err := b.Acquire(t.Context(), backends.Request{Key: "k", Owner: "o", Holder: "h", TTL: time.Hour, PauseAfter: 1})
				testutil.Check(t, err)

				var unlocked atomic.Bool
				store.Before = func(ctx context.Context, r hookstore.Request) error {
					if unlocked.Load() {
						return fault(ctx)
					}
					unlocked.Store(strings.Contains(string(r.Data), "broken by"))
					return nil
				}

				inv := &invocation.Invocation{Cfg: &config.Config{Keys: []string{"k"}}, UI: printer}
				set := storeset.New(storeset.Opened(storeset.Backend, core.Of(b)))
				set.Timeout = time.Second

				start := time.Now()
				testutil.Check(t, unlock(t.Context(), inv, set))
				// The unlock's remaining requests can use one timeout, and reading the pause another.
				if took := time.Since(start); took > 2*set.Timeout {
					t.Errorf("unlock took %s, with a timeout of %s", took, set.Timeout)
				}
				if !unlocked.Load() {
					t.Error("the store never failed")
				}
			})

			printer.Flush()
			if got := testutil.ReadFile(t, stderr.Name()); got != "lockrun: first line\n" {
				t.Errorf("unlock printed %q", got)
			}
		})
	}
}
