package script

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/run"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/process"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/sys/boottime"
)

// RenewerName is the name of the background process that acquires and renews a lease for
// --while-pid.
//
// The lease's holder is the script, which relies on the lease regardless of what happens to the
// renewer. The renewer therefore ignores signals, and if it is killed, the lease remains until it
// expires.
const RenewerName = "lockrun-minder" // visible in ps, so it must not change

// renewerRequest is the first message from lockrun acquire to the renewer. The second message
// confirms that the token was printed; without it, the renewer abandons the lease.
type renewerRequest struct {
	Config      config.Config
	ScriptStart string // see process.StartOf
}

// startRenewer starts a renewer, waits for it to acquire the lease, and prints the token.
func startRenewer(inv *invocation.Invocation, signals *invocation.Signals) acquireResult {
	request := renewerRequest{Config: *inv.Cfg, ScriptStart: process.StartOf(inv.Cfg.WhilePID)}
	if request.ScriptStart == "" {
		return failAcquire(inv, run.Usage,
			"--while-pid %d: there is no such process; use $$ for the script itself", inv.Cfg.WhilePID)
	}

	process.HideFiles()
	cmd := &exec.Cmd{Args: []string{RenewerName, inv.Cfg.Key}, Env: inv.Env, Stderr: inv.Err, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}

	var response *acquireResult
	renewer, err := process.Start(cmd, request, &response)
	if err != nil {
		return failAcquire(inv, run.Internal, "cannot start the background process that renews the lease: %v", err)
	}

	dismiss := func(a acquireResult) acquireResult {
		renewer.HangUp()
		signals.Await(renewer.Exited, time.After(holder.AbandonTime))
		return a
	}
	died := func() acquireResult {
		return failAcquire(inv, run.Internal,
			"the background process died, so the lease is not being renewed; see %s", terminal.AdviserFor(inv.Cfg).Command("status"))
	}

	switch sig := signals.Await(renewer.Answered, nil); {
	case sig != 0:
		return dismiss(refuse(newRun(inv, signals), &run.InterruptedError{Request: invocation.Interruption(sig)}))
	case response == nil:
		return died()
	case !response.granted():
		return *response // the renewer has printed the reason
	}

	a := handOver(inv, response.Record)
	if !a.granted() {
		return dismiss(a)
	}
	if err := renewer.Send(true); err != nil {
		return died()
	}
	return a
}

// RenewerMain is the renewer's main function. It configures inv with the options that lockrun
// acquire sends.
func RenewerMain(inv *invocation.Invocation) error {
	var request renewerRequest
	decoder := process.Orders()
	if err := decoder.Decode(&request); err != nil {
		return err
	}
	_ = os.Chdir("/") // so that the renewer does not block an unmount

	inv.Configure(&request.Config)
	refusal := takeAndRenew(inv, decoder, request.ScriptStart)

	inv.UI.Flush()
	if refusal != nil {
		process.Answer(refusal)
	}
	return nil
}

// takeAndRenew acquires the lease, and renews it if lockrun acquire confirms that the token was
// printed. It returns the refusal, if there is one to report.
func takeAndRenew(inv *invocation.Invocation, decoder *json.Decoder, scriptStart string) *acquireResult {
	invocation.Listen() // catch signals in order to ignore them

	var confirmed bool
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer cancel()
		_ = decoder.Decode(&confirmed)
	}()

	r := newRun(inv, &run.ContextShutdown{Context: ctx})
	defer r.Close()

	err := r.Ask(noJob{})
	if err != nil && ctx.Err() != nil {
		return nil // lockrun acquire has closed the pipe
	}
	if err != nil {
		return new(refuse(r, err))
	}

	script := process.Follow(inv.Cfg.WhilePID, scriptStart)
	inv.UI.Flush()
	process.Answer(acquireResult{Record: r.SoFar()})

	<-ctx.Done()
	if !confirmed {
		_ = r.Lease.Abandon()
		return nil
	}

	process.Detach()
	renewWhile(r, inv.Cfg.WhilePID, script.Working)
	return nil
}

// renewWhile renews the lease until the lease ends or the script and its children have exited. A
// script that exits without releasing the lease is recorded as crashed.
func renewWhile(r *run.Run, pid int, working func() bool) {
	defer r.Lease.Keep(holder.Listener{})()

	held, ended := context.WithCancel(context.Background())
	defer ended()
	go func() {
		defer ended()
		awaitRelease(held, r)
	}()

	for working() {
		if r.Lease.State() == holder.Lost || !retry.Sleep(held, 200*time.Millisecond) {
			return
		}
	}

	end := backends.End{
		Outcome:  backends.Crashed,
		Reason:   fmt.Sprintf("process %d ended without releasing the lease", pid),
		Duration: boottime.Now() - r.Lease.AskedAt,
	}
	if _, err := r.Lease.Release(context.Background(), end); err == nil {
		// Ignore the error: there is no crash record if the script released the lease itself.
		_ = r.CopyScriptRecord(r.Lease.Token, backends.Crashed)
	}
}

// awaitRelease polls the store until the lease is gone or ctx ends. The next heartbeat would also
// detect that, but may be minutes away. Polling is frequent at first, so that a loop of short
// leases does not accumulate renewers.
func awaitRelease(ctx context.Context, r *run.Run) {
	began := time.Now()

	for retry.Sleep(ctx, min(max(time.Since(began)/4, 100*time.Millisecond), 3*time.Second)) {
		_, err := holder.Call(ctx, r.Spec.Timeout(), func(ctx context.Context) (backends.Lease, error) {
			return r.Store.Attach(ctx, r.Spec.Key, r.Lease.Token)
		})
		if errors.Is(err, backends.ErrLost) {
			return
		}
	}
}
