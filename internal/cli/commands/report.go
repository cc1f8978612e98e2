package commands

import (
	"context"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/proc/supervise"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/ui"
)

// These are the values of allowPartial, which lets a report use the other stores while the main
// store is down; see [storeset.Report]. Monitoring must use requireMain so that it detects the
// outage.
const (
	partialOK   = true
	requireMain = false
)

func newPage(inv *invocation.Invocation) *terminal.Page {
	return terminal.NewPage(inv.Out, inv.Env, inv.Cfg.JSON)
}

// show prints the report that query writes, and returns ErrFailed if query returns false. Each
// store request has a timeout, but the report as a whole does not.
func show(inv *invocation.Invocation, allowPartial bool, query func(context.Context, survey.Source, *config.Config, *terminal.Page) (bool, error)) error {
	from, err := openSource(inv, allowPartial)
	if err != nil {
		return err
	}
	defer from.Close()

	p := newPage(inv)
	ok, err := query(storeContext(inv), from, inv.Cfg, p)
	writeErr := p.Flush() // even after an error, so that the last line is complete

	switch {
	case err != nil:
		return err
	case !ok:
		return inv.Printed(writeErr, invocation.ErrFailed)
	}
	return inv.Printed(writeErr, nil)
}

// showUntilStopped prints a continuously updated report. Like tail -f, it exits 128+N on signal N,
// and treats the loss of its reader as SIGPIPE.
func showUntilStopped(inv *invocation.Invocation, report func(context.Context, survey.Source, *config.Config, *terminal.Page, terminal.Printer) error) error {
	from, err := openSource(inv, partialOK)
	if err != nil {
		return err
	}
	defer from.Close()

	stops := make(chan os.Signal, 2)
	defer supervise.NotifyEnd(stops)()

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go awaitHangUp(ctx, ui.FdOf(inv.Out), stops)

	p, ended := newPage(inv), make(chan error, 1)
	go func() { ended <- report(ctx, from, inv.Cfg, p, inv.UI) }()

	select {
	case err := <-ended:
		if err != nil {
			return err
		}
		return inv.Printed(p.Flush(), nil)
	case sig := <-stops:
		cancel()
		select {
		case <-ended: // the report has restored the terminal
		case <-time.After(time.Second): // the report is blocked on a write
		}
		return invocation.Signalled(sig.(syscall.Signal))
	}
}

// awaitHangUp sends SIGPIPE on stops when fd no longer has a reader, even if there is nothing to
// write.
func awaitHangUp(ctx context.Context, fd int, stops chan<- os.Signal) {
	for retry.Sleep(ctx, 250*time.Millisecond) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, err := unix.Poll(fds, 0)
		if err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
			stops <- unix.SIGPIPE
			return
		}
	}
}

// openSource returns a read-only view of the configured stores.
func openSource(inv *invocation.Invocation, allowPartial bool) (storeset.Report, error) {
	set, err := openStores(inv)
	return storeset.Report{Set: set, AllowPartial: allowPartial}, err
}
