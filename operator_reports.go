package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/show"
	"github.com/lockrun/lockrun/internal/storeset"
	"github.com/lockrun/lockrun/internal/survey"
	"github.com/lockrun/lockrun/internal/ui"
)

// doStatus shows who holds what.
func doStatus(c *call) int {
	if c.cfg.Watch {
		return c.showUntilStopped(show.Watch)
	}

	code := c.show(show.Status)
	if code == codeOK || code == codeNo {
		c.noteLocalStore()
	}

	return code
}

// noteLocalStore tells a person who may expect the whole fleet that no other host shares these locks.
func (c *call) noteLocalStore() {
	who := "this host"
	for _, st := range c.cfg.Backends {
		if st.URL == "" {
			who = "this host and user"
		} else if !strings.HasPrefix(st.URL, "sqlite:") {
			return
		}
	}

	c.ui.Notice("this store is for %s only; to see a shared one, use --backend", who)
}

// doHistory shows finished and refused runs.
func doHistory(c *call) int {
	if c.cfg.Follow {
		return c.showUntilStopped(show.Follow)
	}
	return c.show(show.History)
}

// doCheck names the jobs that need a look.
func doCheck(c *call) int { return c.show(show.Check) }

// doLogs prints the last output of a run that did not succeed.
func doLogs(c *call) int {
	return c.show(func(ctx context.Context, from survey.Source, cfg *config.Config, p *show.Page) (bool, error) {
		found, err := show.Logs(ctx, from, cfg, p)
		if err == nil && !found {
			c.ui.Err("no output was kept for %q; to keep what failed runs print, use --keep-output 16KB", cfg.Keys[0])
		}
		return found, err
	})
}

func (c *call) page() *show.Page { return show.NewPage(c.io.Out, c.io.Env, c.cfg.JSON) }

// show prints the answer of ask, and exits 1 if the answer is no. Each request has a timeout, and the report has none.
func (c *call) show(ask func(context.Context, survey.Source, *config.Config, *show.Page) (bool, error)) int {
	from, err := c.openSource()
	if err != nil {
		return c.failed(err)
	}
	defer from.Close()

	p := c.page()
	yes, err := ask(context.Background(), from, c.cfg, p)
	unwritten := p.Flush() // also after an error, so that the last line is whole

	switch {
	case err != nil:
		return c.failed(err)
	case !yes:
		return c.printed(unwritten, codeNo)
	}
	return c.printed(unwritten, codeOK)
}

// showUntilStopped prints a report that goes on. Like tail -f, it exits 128+N after signal N, and as after SIGPIPE once
// its reader is gone.
func (c *call) showUntilStopped(report func(context.Context, survey.Source, *config.Config, *show.Page, show.Voice) error) int {
	from, err := c.openSource()
	if err != nil {
		return c.failed(err)
	}
	defer from.Close()

	stops := make(chan os.Signal, 2)
	for _, sig := range []os.Signal{unix.SIGINT, unix.SIGTERM, unix.SIGHUP, unix.SIGQUIT} {
		if !signal.Ignored(sig) {
			signal.Notify(stops, sig)
		}
	}
	defer signal.Stop(stops)

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go awaitHangUp(ctx, ui.FdOf(c.io.Out), stops)

	p, ended := c.page(), make(chan error, 1)
	go func() { ended <- report(ctx, from, c.cfg, p, c.ui) }()

	select {
	case err := <-ended:
		if err != nil {
			return c.failed(err)
		}
		return c.printed(p.Flush(), codeOK)
	case sig := <-stops:
		cancel()
		select {
		case <-ended: // it has given the terminal back
		case <-time.After(time.Second): // nobody reads what it prints
		}
		return 128 + int(sig.(syscall.Signal))
	}
}

// awaitHangUp sends SIGPIPE on stops when nobody can read fd any more, even if there is nothing to write.
func awaitHangUp(ctx context.Context, fd int, stops chan<- os.Signal) {
	for backends.Sleep(ctx, 250*time.Millisecond) {
		fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		_, err := unix.Poll(fds, 0)
		if err == nil && fds[0].Revents&(unix.POLLERR|unix.POLLHUP) != 0 {
			stops <- unix.SIGPIPE
			return
		}
	}
}

// openSource opens the stores that the verb reports on.
func (c *call) openSource() (storeset.Report, error) {
	set, err := c.openStores()
	standIn := c.cfg.Verb == "status" || c.cfg.Verb == "history" || c.cfg.Verb == "logs"

	return storeset.Report{Set: set, StandIn: standIn}, err
}

// warnOnce returns a function that prints each warning only the first time.
func (c *call) warnOnce() func(format string, a ...any) {
	said := map[string]bool{}

	return func(format string, a ...any) {
		text := fmt.Sprintf(format, a...)
		if !said[text] {
			c.ui.Warn("%s", text)
		}
		said[text] = true
	}
}
