package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/survey"
	"github.com/lockrun/lockrun/internal/ui"
)

// runningJob is a job to stop, and the store in which it was found.
type runningJob struct {
	backends.State
	store backends.Backend
}

// doStop asks the holders of a key to stop their jobs, and waits until they have. It reads all stores before it
// asks, so that it does not hit a successor. If one store fails, it says so and goes on with the others.
func doStop(c *call) int {
	key, code := c.cfg.Keys[0], codeOK

	stores := slices.Clone(c.cfg.Backends)
	if c.cfg.Fallback != nil {
		stores = append(stores, *c.cfg.Fallback)
	}

	var jobs []runningJob
	for _, st := range stores {
		store, err := openStore(c.cfg, st)
		if err == nil {
			defer holder.Close(store)
			jobs, err = c.findJobs(store, key, jobs)
		}
		if err != nil {
			code = c.failed(err)
		}
	}

	switch {
	case len(jobs) > 0 || code != codeOK:
		return cmp.Or(code, c.stopJobs(jobs))
	case c.cfg.Token != 0:
		c.ui.Err("nothing to stop: no job of %q has token %d; see lockrun status", key, c.cfg.Token)
	default:
		c.ui.Err("nothing to stop: %q is not running", key)
	}
	return codeNo
}

// findJobs appends the holders in one store that are meant, unless an earlier store has them too.
func (c *call) findJobs(store backends.Backend, key string, jobs []runningJob) ([]runningJob, error) {
	status := func(ctx context.Context) ([]backends.State, error) { return store.Status(ctx, key) }
	states, err := holder.Retry(context.Background(), c.cfg.BackendTimeout, status)

	for _, s := range states {
		meant := s.State == backends.Held && !s.Ended && (c.cfg.Token == 0 || c.cfg.Token == s.Token)
		same := func(job runningJob) bool { return survey.SameHolder(job.State, s) && *job.Slot == *s.Slot }
		if meant && !slices.ContainsFunc(jobs, same) {
			jobs = append(jobs, runningJob{State: s, store: store})
		}
	}

	return jobs, err
}

// stopJobs asks all jobs to stop, waits as long as --wait allows, and returns the exit code.
func (c *call) stopJobs(jobs []runningJob) int {
	for _, job := range jobs {
		request := func(ctx context.Context) ([]backends.State, error) {
			return job.store.(backends.Stopper).RequestStop(ctx, job.Key, job.Token, "asked to stop by "+c.operator())
		}

		_, err := holder.Retry(context.Background(), c.cfg.BackendTimeout, request)
		if err != nil && !errors.Is(err, backends.ErrNotHeld) { // it may just have ended
			return c.failed(err)
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.Wait)
	defer cancel()

	code := codeOK
	for _, job := range jobs {
		failure := c.awaitStop(ctx, job.store, job.State)
		if failure != "" {
			c.ui.Err("%s", failure)
			code = codeNo
		}
	}

	return code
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

	rec, _ := holder.FindRecord(store, job.Key, job.Token, c.cfg.BackendTimeout, backends.Unlocked, backends.Crashed)
	switch rec.Outcome {
	case backends.Unlocked: // only a lease that was broken ends before its job does
		return fmt.Sprintf("the lease of %q was %s meanwhile, so the job may still run; look on %s", job.Key, rec.Reason, job.Holder)
	case backends.Crashed:
		c.ui.Warn("%q on %s has crashed instead of stopping, so a standby may start it again; see lockrun status", job.Key, job.Holder)
	default:
		c.ui.Notice("stopped %q on %s", job.Key, job.Holder)
	}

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
