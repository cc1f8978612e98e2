package main

import (
	"cmp"
	"context"
	"errors"
	"strconv"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/storeset"
	"github.com/lockrun/lockrun/internal/supervise"
	"github.com/lockrun/lockrun/internal/ui"
)

// doAcquire takes a lease for a shell script and prints its token.
func doAcquire(invocation *call) int {
	c := newClaim(invocation)
	if c.cfg.WhilePID != 0 {
		return startMinder(c)
	}
	defer c.close()

	if err := c.acquire(); err != nil {
		return refuseScript(c, err)
	}

	code := c.printToken(c.lease.Token)
	if code != codeOK {
		_ = c.lease.Abandon() // without the token, nobody could release it
	}
	return code
}

// refuseScript ends an acquire that did not get the lease.
func refuseScript(c *claim, err error) int {
	e := c.refused(err)
	c.copyEnding(e)

	return e.exitCode(c.cfg)
}

// printToken avoids os.File, whose SIGPIPE would kill lockrun with the lease taken. A closed stdout counts as a failure,
// although Go has opened /dev/null in its place.
func (c *call) printToken(token int64) int {
	err := errors.New("stdout is closed")
	if fd := ui.FdOf(c.io.Out); fd >= 0 && !(fd == 1 && supervise.WasClosed(fd)) {
		err = ui.WriteRaw(fd, strconv.FormatInt(token, 10)+"\n")
	}

	if err != nil {
		c.ui.Err("cannot print the token, so the lease was released: %v", err)
		return codeNo
	}
	return codeOK
}

// doRenew restarts the TTL of a lease.
func doRenew(c *call) int {
	return c.withScriptLease(func(_ *storeset.Set, store backends.Backend) error {
		ctx, cancel := context.WithTimeout(context.Background(), c.cfg.BackendTimeout)
		defer cancel()

		lease, err := store.Attach(ctx, c.cfg.Key, c.cfg.Token)
		if err != nil {
			return err
		}

		ttl := cmp.Or(c.cfg.TTL, lease.Grant().TTL)
		if err := lease.Renew(ctx, ttl); err != nil {
			return err
		}

		c.ui.Info("renewed token %d of %q on %s for %s", c.cfg.Token, c.cfg.Key, store.Name(), ui.Duration(ttl))
		return nil
	})
}

// doRelease ends a script's lease as a job with the exit code of --status would. Without that, it records a success.
func doRelease(c *call) int {
	end := backends.End{Outcome: backends.Succeeded, ExitCode: c.cfg.Status}
	if c.cfg.Status != nil && *c.cfg.Status != 0 {
		end.Outcome = backends.Failed
	}

	return c.withScriptLease(func(set *storeset.Set, store backends.Backend) error {
		held, err := holder.ReleaseDetached(context.Background(), store, c.cfg.Key, c.cfg.Token, end, holderOptions(c.cfg))
		if err != nil {
			return err
		}

		c.ui.Info("released token %d of %q on %s after %s", c.cfg.Token, c.cfg.Key, store.Name(), ui.Duration(held))
		if c.cfg.Record != nil {
			c.copyRelease(set, store, end.Outcome)
		}
		return nil
	})
}

// copyRelease copies the record of a script to the --record store. Only the lease's store knows how that run began.
func (c *call) copyRelease(set *storeset.Set, store backends.Backend, outcome backends.Outcome) {
	rec, found := holder.FindRecord(store, c.cfg.Key, c.cfg.Token, c.cfg.BackendTimeout, outcome)
	if !found {
		c.ui.Warn("cannot copy the run to the --record store: its record cannot be read from %s (key %q)", store.Name(), c.cfg.Key)
		return
	}

	c.copyRecord(context.Background(), set, rec)
}

// withScriptLease opens the store for do, and explains a refusal of the lease that --key and --token name.
func (c *call) withScriptLease(do func(*storeset.Set, backends.Backend) error) int {
	set := c.stores()
	defer set.Close()

	store, err := set.Combined()
	if err != nil {
		return c.failed(err)
	}

	err = do(set, store)
	held, isHeld := errors.AsType[*backends.HeldError](err)

	switch {
	case errors.Is(err, backends.ErrLost):
		c.ui.Err("the lease of %q with token %d is gone: it was released, broken or ran out; stop the work that needs it",
			c.cfg.Key, c.cfg.Token)
	case isHeld:
		c.ui.Err("token %d belongs to a running job on %s; to stop that job: lockrun stop %s --token %[1]d",
			held.Token, held.Holder, ui.ShellWord(c.cfg.Key))
	case err != nil:
		return c.failed(err)
	}

	return exitAs(c.cfg, codeOf(err))
}
