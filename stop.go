package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storeset"
	"github.com/lockrun/lockrun/internal/ui"
)

// doStop asks the holders of a key to stop their jobs, and waits until they have.
func doStop(c *call) int { return c.withStores(c.stop) }

func (c *call) stop(ctx context.Context, set *storeset.Set) (int, error) {
	key := c.cfg.Keys[0]
	jobs, err := set.Stop(ctx, storeset.StopRequest{
		Key: key, Token: c.cfg.Token, Reason: "asked to stop by " + c.operator(), Wait: c.cfg.Wait,
		Asked: func(job backends.State) { c.ui.Notice("asked %s to stop %q", job.Holder, key) },
	})

	switch notHeld := errors.Is(err, backends.ErrNotHeld); {
	case notHeld && c.cfg.Token != 0:
		c.ui.Err("nothing to stop: no job of %q has token %d; see lockrun status", key, c.cfg.Token)
		return codeNo, nil
	case notHeld:
		c.ui.Err("nothing to stop: %q is not running", key)
		return codeNo, nil
	}

	code := codeOK
	for _, job := range jobs {
		if !c.tellFate(job) {
			code = codeNo
		}
	}
	return code, err
}

// tellFate says what became of a job, and reports whether it is gone.
func (c *call) tellFate(s storeset.Stopped) bool {
	switch job := s.Job; s.Fate {
	case storeset.Ended:
		c.ui.Notice("stopped %q on %s", job.Key, job.Holder)
		return true
	case storeset.Crashed:
		c.ui.Warn("%q on %s has crashed instead of stopping, so a standby may start it again; see lockrun status", job.Key, job.Holder)
		return true
	case storeset.Unstoppable:
		c.ui.Err("%s", unstoppable(job.Key, job.Holder, job.Token))
	case storeset.Unlocked:
		c.ui.Err("the lease of %q was %s meanwhile, so the job may still run; look on %s", job.Key, s.Reason, job.Holder)
	case storeset.Vanished:
		c.ui.Err("the lease of %q has vanished without a record, so the job may still run; look on %s", job.Key, job.Holder)
	default:
		c.ui.Err("%q on %s has not stopped within %s, and the request stands; if that host is gone: %s",
			job.Key, job.Holder, ui.Duration(c.cfg.Wait), unlockLine(job.Key, job.Token))
	}

	return false
}

// unstoppable explains a holder that does not look for requests to stop.
func unstoppable(key, holder string, token int64) string {
	return fmt.Sprintf("%q is held on %s by a script, or by a lockrun too old to obey a stop; end it there, or break its lock: %s",
		key, holder, unlockLine(key, token))
}

func unlockLine(key string, token int64) string {
	return fmt.Sprintf("lockrun unlock %s --token %d", ui.ShellWord(key), token)
}
