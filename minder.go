package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/boottime"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/process"
)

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
func startMinder(c *claim) int {
	orders := minderOrders{Config: *c.cfg, ScriptStart: process.StartOf(c.cfg.WhilePID)}
	if orders.ScriptStart == "" {
		c.ui.Err("--while-pid %d: there is no such process; use $$ for the script itself", c.cfg.WhilePID)
		return exitAs(c.cfg, codeUsage)
	}

	process.HideFiles()
	cmd := &exec.Cmd{Args: []string{minderName, c.cfg.Key}, Env: c.io.Env, Stderr: c.io.Err, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}

	var answer *minderAnswer
	minder, err := process.Start(cmd, orders, &answer)
	if err != nil {
		c.ui.Err("cannot start the background process: %v", err)
		return exitAs(c.cfg, codeInternal)
	}

	dismiss := func(code int) int {
		minder.HangUp()
		c.signals.Await(minder.Exited, time.After(holder.AbandonTime))
		return code
	}
	died := func() int {
		c.ui.Err("the background process died, so nobody renews the lease; see lockrun status")
		return exitAs(c.cfg, codeInternal)
	}

	switch sig := c.signals.Await(minder.Answered, nil); {
	case sig != 0:
		return dismiss(codeOf(interrupted(sig)))
	case answer == nil:
		return died()
	case answer.Token == 0:
		return answer.Code // the minder has said why
	}

	if code := c.printToken(answer.Token); code != codeOK {
		return dismiss(code)
	}
	if err := minder.Send(true); err != nil {
		return died()
	}
	return codeOK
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
	code := mind(newClaim(c), orders, o.ScriptStart)

	c.ui.Flush()
	process.Answer(minderAnswer{Code: code}) // only read if there was no token
	return nil
}

// mind takes the lease, and keeps it if lockrun acquire confirms that it has printed the token.
func mind(c *claim, orders *json.Decoder, scriptStart string) int {
	defer c.close()

	var confirmed bool
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_ = orders.Decode(&confirmed)
	}()

	err := c.ask(ctx)
	if err != nil && ctx.Err() != nil {
		return codeNo // lockrun acquire has hung up
	}
	if err != nil {
		return refuseScript(c, err)
	}

	script := process.Follow(c.cfg.WhilePID, scriptStart)
	c.ui.Flush()
	process.Answer(minderAnswer{Token: c.lease.Token})

	<-ctx.Done()
	if !confirmed {
		_ = c.lease.Abandon()
		return codeNo
	}

	process.Detach()
	renewWhile(c, script.Working)
	return codeOK
}

// renewWhile renews the lease until it is gone, or the script and its children are. A script that exits without a release has
// crashed.
func renewWhile(c *claim, working func() bool) {
	defer c.lease.Keep(holder.Listener{})()

	held, ended := context.WithCancel(context.Background())
	defer ended()
	go func() {
		defer ended()
		awaitRelease(held, c)
	}()

	for working() {
		if c.lease.State() == holder.Lost || !backends.Sleep(held, 200*time.Millisecond) {
			return
		}
	}

	end := backends.End{
		Outcome:  backends.Crashed,
		Reason:   fmt.Sprintf("process %d ended without releasing the lease", c.cfg.WhilePID),
		Duration: boottime.Now() - c.lease.AskedAt,
	}
	_, err := c.lease.Release(context.Background(), end)
	if err != nil || c.cfg.Record == nil {
		return
	}

	// There is no such record if the script has released the lease itself.
	if rec, crashed := holder.FindRecord(c.store, c.req.Key, c.lease.Token, c.cfg.BackendTimeout, backends.Crashed); crashed {
		c.copyRecord(context.Background(), c.set, rec)
	}
}

// awaitRelease returns when the store says that the lease is gone, or ctx ends. The next heartbeat would notice too, but may be
// minutes away. It looks often at first, so that a loop of short leases leaves no crowd of minders.
func awaitRelease(ctx context.Context, c *claim) {
	began := time.Now()

	for backends.Sleep(ctx, min(max(time.Since(began)/4, 100*time.Millisecond), 3*time.Second)) {
		_, err := holder.Call(ctx, cmp.Or(c.cfg.BackendTimeout, backends.DefaultTimeout), func(ctx context.Context) (backends.Lease, error) {
			return c.store.Attach(ctx, c.req.Key, c.lease.Token)
		})
		if errors.Is(err, backends.ErrLost) {
			return
		}
	}
}
