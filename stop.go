package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/ui"
)

// doStop asks the holders of a key to stop their jobs, and waits until they have. With several stores it uses the first in which
// the key is held.
func doStop(c *call) int {
	key := c.cfg.Keys[0]

	for _, st := range c.cfg.Backends {
		code, err := c.stopIn(st, key)
		switch {
		case errors.Is(err, backends.ErrNotHeld):
		case err != nil:
			return c.failed(err)
		default:
			return code
		}
	}

	if c.cfg.Token != 0 {
		c.ui.Err("nothing to stop: no job of %q has token %d; see lockrun status", key, c.cfg.Token)
	} else {
		c.ui.Err("nothing to stop: %q is not running", key)
	}
	return codeNo
}

// stopIn stops the jobs that hold the key in one store.
func (c *call) stopIn(st config.Store, key string) (int, error) {
	store, err := openStore(c.cfg, st)
	if err != nil {
		return 0, err
	}
	defer holder.Close(store)

	holders, err := holder.Retry(context.Background(), c.cfg.BackendTimeout, func(ctx context.Context) ([]backends.State, error) {
		return store.(backends.Stopper).RequestStop(ctx, key, c.cfg.Token, "asked to stop by "+c.operator())
	})
	if err != nil {
		return 0, err
	}

	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.Wait)
	defer cancel()

	code := codeOK
	for _, job := range holders {
		if failure := c.awaitStop(ctx, store, job); failure != "" {
			c.ui.Err("%s", failure)
			code = codeNo
		}
	}

	return code, nil
}

// awaitStop returns "" once the job is gone, and otherwise what to tell the operator.
func (c *call) awaitStop(ctx context.Context, store backends.Backend, job backends.State) (failure string) {
	if !job.Stoppable {
		return unstoppable(job.Key, job.Holder, job.Token)
	}
	c.ui.Notice("asked %s to stop %q", job.Holder, job.Key)

	delays := backends.Backoff{First: 50 * time.Millisecond, Most: time.Second}
	for c.mayRun(store, job) {
		if !backends.Sleep(ctx, delays.Next()) {
			return fmt.Sprintf("%q on %s has not stopped within %s, and the request stands; if that host is gone: %s",
				job.Key, job.Holder, ui.Duration(c.cfg.Wait), unlockLine(job.Key, job.Token))
		}
	}

	// Only a lease that was broken ends before its job does.
	if rec, broken := holder.FindRecord(store, job.Key, job.Token, c.cfg.BackendTimeout, backends.Unlocked); broken {
		return fmt.Sprintf("the lease of %q was %s meanwhile, so the job may still run; look on %s", job.Key, rec.Reason, job.Holder)
	}

	c.ui.Notice("stopped %q on %s", job.Key, job.Holder)
	return ""
}

// mayRun is false once the store has confirmed that the job's lease is over.
func (c *call) mayRun(store backends.Backend, job backends.State) bool {
	states, err := holder.Call(context.Background(), c.cfg.BackendTimeout, func(ctx context.Context) ([]backends.State, error) {
		return store.Status(ctx, job.Key)
	})

	return err != nil || slices.ContainsFunc(states, func(s backends.State) bool {
		return s.State == backends.Held && s.Token == job.Token && !s.Ended
	})
}

// unstoppable explains a holder that does not look for requests to stop.
func unstoppable(key, holder string, token int64) string {
	return fmt.Sprintf("%q is held on %s by a script, or by a lockrun too old to obey a stop; end it there, or break its lock: %s",
		key, holder, unlockLine(key, token))
}

func unlockLine(key string, token int64) string {
	return fmt.Sprintf("lockrun unlock %s --token %d", ui.ShellWord(key), token)
}
