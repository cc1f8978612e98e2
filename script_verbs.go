package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/observe"
	"github.com/lockrun/lockrun/internal/ui"
)

// acquireResult is what lockrun acquire reports: the record of a lease that has just begun, or of a refusal.
type acquireResult struct {
	Record backends.Record // has no outcome if the lease is held
	Code   int
}

func (a acquireResult) granted() bool { return a.Record.Outcome == "" }

// doAcquire takes a lease for a shell script and prints its token.
func doAcquire(invocation *call) int {
	c := newContender(invocation)

	take := takeWithoutRenewer
	if c.cfg.WhilePID != 0 {
		take = startRenewer
	}

	a := take(c)
	if !a.granted() {
		c.writeResult(a.Record, a.Code, a.Record.Reason)
	}
	return a.Code
}

// takeWithoutRenewer takes a lease that only the script renews.
func takeWithoutRenewer(c *contender) acquireResult {
	defer c.close()

	if err := c.acquire(); err != nil {
		return refuseScript(c, err)
	}

	a := c.handOver(c.record("", ""))
	if !a.granted() {
		_ = c.lease.Abandon() // without the token, nobody could release it
	}
	return a
}

// refuseScript ends an acquire that did not get the lease.
func refuseScript(c *contender, err error) acquireResult {
	e := c.refused(err)
	c.copyEnding(e)

	return acquireResult{c.finalRecord(e), e.exitCode(c.cfg)}
}

// failAcquire ends an acquire for a reason that is not the store's, and prints it.
func failAcquire(c *call, code int, format string, a ...any) acquireResult {
	reason := fmt.Sprintf(format, a...)
	c.ui.Err("%s", reason)

	return acquireResult{backends.Record{Key: c.cfg.Key, Outcome: backends.NotStarted, Reason: reason}, code}
}

// handOver tells the script about its lease. If that fails, the caller has to give the lease back. Unlike a run, acquire
// depends on the result file: the script might read the slot of an earlier lease from it.
func (c *call) handOver(lease backends.Record) acquireResult {
	if c.cfg.ResultFile != "" {
		if err := observe.WriteResult(c.cfg.ResultFile, lease, codeOK, ""); err != nil {
			c.cfg.ResultFile = "" // one complaint is enough
			return failAcquire(c, codeNo, "cannot write the result file, so the lease was released: %v", err)
		}
	}

	if err := c.printToken(lease.Token); err != nil {
		return failAcquire(c, codeNo, "cannot print the token, so the lease was released: %v", err)
	}
	return acquireResult{Record: lease}
}

// printToken avoids os.File, whose SIGPIPE would kill lockrun with the lease taken. A closed stdout counts as a failure,
// although Go has opened /dev/null in its place.
func (c *call) printToken(token int64) error {
	fd := ui.FdOf(c.io.Out)
	if fd < 0 || (fd == 1 && supervise.WasClosed(fd)) {
		return errors.New("stdout is closed")
	}

	return ui.WriteRaw(fd, strconv.FormatInt(token, 10)+"\n")
}

// doRenew restarts the TTL of a lease.
func doRenew(c *call) int {
	return c.withScriptLease(func(_ *storeset.Set, store full.Backend) error {
		ctx, cancel := context.WithTimeout(context.Background(), c.cfg.BackendTimeout)
		defer cancel()

		lease, err := holder.Attach(ctx, store, c.cfg.Key, c.cfg.Token)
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

	return c.withScriptLease(func(set *storeset.Set, store full.Backend) error {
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
func (c *call) copyRelease(set *storeset.Set, store full.Backend, outcome backends.Outcome) {
	rec, found := holder.FindRecord(store, c.cfg.Key, c.cfg.Token, c.cfg.BackendTimeout, outcome)
	if !found {
		c.ui.Warn("cannot copy the run to the --record store: its record cannot be read from %s (key %q)", store.Name(), c.cfg.Key)
		return
	}

	c.copyRecord(context.Background(), set, rec)
}

// withScriptLease opens the store for do, and explains a refusal of the lease that --key and --token name.
func (c *call) withScriptLease(do func(*storeset.Set, full.Backend) error) int {
	set := c.stores()
	defer set.Close()

	store, err := set.Combined()
	if err != nil {
		return c.failed(err)
	}

	err = do(set, store)
	held, isHeld := errors.AsType[*backends.HeldError](err)
	further, lostFurther := errors.AsType[*holder.LostKeyError](err)

	switch {
	case lostFurther:
		c.ui.Err("the lease of %q with token %d is gone, because its key %q was broken or ran out; stop the work that needs it",
			c.cfg.Key, c.cfg.Token, further.Key)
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
