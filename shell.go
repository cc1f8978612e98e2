package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/process"
	"github.com/lockrun/lockrun/internal/supervise"
	"github.com/lockrun/lockrun/internal/take"
	"github.com/lockrun/lockrun/internal/ui"
)

// doAcquire takes a lease for a shell script and prints its token.
func doAcquire(c *call) int {
	if c.cfg.WhilePID != 0 {
		return c.withRunner((*runner).startMinder)
	}
	return c.withRunner(func(r *runner) int {
		defer r.close()
		if err := r.acquire(); err != nil {
			return r.refused(err).exitCode(r.cfg)
		}
		code := r.printToken(r.lease.Grant().Token)
		if code != codeOK {
			_ = take.Abandon(r.store, r.req, take.AbandonTime) // without the token, nobody could release it
		}
		return code
	})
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
	return c.withLease(func(ctx context.Context, b backends.Backend, l backends.Lease) error {
		ttl := cmp.Or(c.cfg.TTL, l.Grant().TTL)
		err := l.Renew(ctx, ttl)
		if err == nil {
			c.ui.Info("renewed token %d of %q on %s for %s", c.cfg.Token, c.cfg.Key, b.Name(), ui.Duration(ttl))
		}
		return err
	})
}

// doRelease releases a lease and records a success. A script that fails exits without it, which is recorded as a crash.
func doRelease(c *call) int {
	return c.withLease(func(ctx context.Context, b backends.Backend, l backends.Lease) error {
		at, err := b.Now(ctx)
		if err != nil {
			return err
		}
		took := max(at.Sub(l.Grant().AcquiredAt), 0)
		err = l.Release(ctx, backends.End{Outcome: backends.Succeeded, Duration: took})
		if err == nil {
			c.ui.Info("released token %d of %q on %s after %s", c.cfg.Token, c.cfg.Key, b.Name(), ui.Duration(took))
		}
		return err
	})
}

// withLease calls do with the lease that --key and --token name.
func (c *call) withLease(do func(context.Context, backends.Backend, backends.Lease) error) int {
	return c.withBackend(func(ctx context.Context, b backends.Backend) (int, error) {
		l, err := b.Attach(ctx, c.cfg.Key, c.cfg.Token)
		if err == nil {
			err = do(ctx, b, l)
		}
		var held *backends.HeldError
		switch {
		case errors.Is(err, backends.ErrLost):
			c.ui.Err("the lease of %[2]q with token %[1]d is gone: it was released, broken or ran out; stop the work that needs it", c.cfg.Token, c.cfg.Key)
			return codeLost, nil
		case errors.As(err, &held):
			c.ui.Err("token %d belongs to a running job on %s; to stop that job: lockrun unlock %q --token %[1]d", held.Token, held.Holder, c.cfg.Key)
			return codeSkipped, nil
		}
		return codeOK, err
	})
}

// minderName is the name of the background process that takes and renews a lease for --while-pid.
//
// The holder is the script, which relies on the lease whatever happens to the minder. So the minder ignores signals, and if it
// is killed the lease lasts until it expires.
const minderName = "lockrun-minder"

// minderOrders are followed by a confirmation once the token is printed. Without that, the minder abandons the lease.
type minderOrders struct {
	Config      config.Config
	ScriptStart string // see process.StartOf
}

// minderAnswer has the token, or else the exit code for lockrun acquire.
type minderAnswer struct {
	Token int64
	Code  int
}

// startMinder has a minder take the lease, and prints the token.
func (r *runner) startMinder() int {
	orders := minderOrders{*r.cfg, process.StartOf(r.cfg.WhilePID)}
	if orders.ScriptStart == "" {
		r.ui.Err("--while-pid %d: there is no such process; use $$ for the script itself", r.cfg.WhilePID)
		return exitAs(r.cfg, codeUsage)
	}
	process.HideFiles()
	var answer *minderAnswer
	cmd := &exec.Cmd{Args: []string{minderName, r.cfg.Key}, Env: r.io.Env, Stderr: r.io.Err, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	minder, err := process.Start(cmd, orders, &answer)
	if err != nil {
		r.ui.Err("cannot start the background process: %v", err)
		return exitAs(r.cfg, codeInternal)
	}
	code := codeNo
	switch sig := r.signals.Await(minder.Answered, nil); {
	case sig != 0:
		code = codeOf(interrupted(sig))
	case answer != nil && answer.Token == 0:
		return answer.Code // the minder has said why
	case answer != nil && r.printToken(answer.Token) != codeOK:
	case answer != nil && minder.Send(true) == nil:
		return codeOK
	default:
		r.ui.Err("the background process died, so nobody renews the lease; see lockrun status")
		return exitAs(r.cfg, codeInternal)
	}
	minder.HangUp()
	r.signals.Await(minder.Exited, time.After(take.AbandonTime))
	return code
}

// minderMain is the main function of the minder.
func minderMain(std IO) error {
	var o minderOrders
	orders := process.Orders()
	if err := orders.Decode(&o); err != nil {
		return err
	}
	_ = os.Chdir("/") // so that it keeps no file system busy
	c := &call{cfg: &o.Config, io: std, ui: newUI(&o.Config, std.Err), open: openBackend}
	code := c.withRunner(func(r *runner) int { return r.mind(orders, o.ScriptStart) })
	c.ui.Flush()
	process.Answer(minderAnswer{Code: code}) // only read if there was no token
	return nil
}

// mind takes the lease, and keeps it if lockrun acquire confirms that it has printed the token.
func (r *runner) mind(orders *json.Decoder, scriptStart string) int {
	defer r.close()
	var confirmed bool
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_ = orders.Decode(&confirmed)
	}()
	if err := r.ask(ctx); err != nil {
		if ctx.Err() != nil {
			return codeNo // lockrun acquire has hung up
		}
		return r.refused(err).exitCode(r.cfg)
	}
	r.ui.Flush()
	process.Answer(minderAnswer{Token: r.lease.Grant().Token})
	if <-ctx.Done(); !confirmed {
		_ = take.Abandon(r.store, r.req, take.AbandonTime)
		return codeNo
	}
	process.Detach()
	r.renewWhile(r.cfg.WhilePID, scriptStart)
	return codeOK
}

// renewWhile renews the lease until it is gone or the script exits. A script that exits without a release has crashed.
func (r *runner) renewWhile(pid int, start string) {
	defer r.lease.start()()
	for ; r.lease.current() != stateLost; time.Sleep(200 * time.Millisecond) {
		r.signals.Pending() // they were meant for the script, and must not hurry the release
		if process.StartOf(pid) != start {
			reason := fmt.Sprintf("process %d ended without releasing the lease", pid)
			_, _ = r.release(backends.End{Outcome: backends.Crashed, Reason: reason, Duration: boottime.Now() - r.lease.askedAt})
			return
		}
	}
}
