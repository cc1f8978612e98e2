package main

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/doctor"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/show"
	"github.com/lockrun/lockrun/internal/ui"
	"github.com/lockrun/lockrun/internal/web"
	"github.com/lockrun/lockrun/lease"
)

// withBackend opens the store and calls do within the backend timeout. It returns the exit code of do, or that of its
// error.
func (c *call) withBackend(do func(ctx context.Context, b backends.Backend) (int, error)) int {
	b, err := c.open(c.cfg)
	if err != nil {
		return c.failed(err)
	}
	defer func() { _ = b.Close() }() // everything that was asked for has been answered by then
	code, err := backends.Within(context.Background(), c.cfg.BackendTimeout, func(ctx context.Context) (int, error) { return do(ctx, b) })
	if err != nil {
		return c.failed(err)
	}
	return exitAs(c.cfg, code)
}

// failed prints an error and returns its exit code.
func (c *call) failed(err error) int {
	if c.cfg.Key != "" {
		c.ui.Err("%v (key %q)", err, c.cfg.Key)
	} else {
		c.ui.Err("%v", err)
	}
	return exitAs(c.cfg, codeOf(err))
}

func (c *call) page() *show.Page { return show.NewPage(c.io.Out, c.io.Env, c.cfg.JSON) }

// show prints the answer of ask, and exits 1 if the answer is no.
func (c *call) show(ask func(context.Context, backends.Backend, *config.Config, *show.Page) (bool, error)) int {
	return c.withBackend(func(ctx context.Context, b backends.Backend) (int, error) {
		p, code := c.page(), codeOK
		yes, err := ask(ctx, b, c.cfg, p)
		if err != nil {
			return 0, err
		}
		if !yes {
			code = codeNo
		}
		return c.printed(p.Flush(), code), nil
	})
}

// doLogs prints the last output of a run that did not succeed.
func doLogs(c *call) int {
	return c.show(func(ctx context.Context, b backends.Backend, cfg *config.Config, p *show.Page) (bool, error) {
		found, err := show.Logs(ctx, b, cfg, p)
		if err == nil && !found {
			c.ui.Err("no output was kept for %q; to keep what failed runs print, use --keep-output 16KB", cfg.Keys[0])
		}
		return found, err
	})
}

// doDoctor checks the stores, this host and, with --key, the settings of a job. Advice does not count as a failure.
func doDoctor(c *call) int {
	checks, err := (&doctor.Exam{Cfg: c.cfg, Env: c.io.Env, Open: c.open, ExitCode: codeNamed, Timing: timingOf}).Checks()
	if err != nil {
		return c.failed(err)
	}
	code := codeOK
	if slices.ContainsFunc(checks, func(k backends.Check) bool { return !k.OK }) {
		code = codeNo
	}
	p := c.page()
	show.Findings(p, checks)
	return c.printed(p.Flush(), code)
}

// timingOf returns the timing that a run with this configuration would get.
func timingOf(cfg *config.Config) doctor.Timing {
	grant := backends.Grant{TTL: cfg.TTL, Drift: lease.Drift(cfg.TTL)}
	t := holder.NewTiming(grant, holder.Options{Heartbeat: cfg.Heartbeat, Grace: cfg.Grace})

	return doctor.Timing{Every: t.Heartbeat, Grace: t.Grace, Term: t.Deadlines(0).Stop}
}

// doServe serves the web page until TERM or INT.
func doServe(c *call) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	b, err := c.open(c.cfg)
	if backends.IsPermanent(err) || codeOf(err) == codeUsage { // other errors may be temporary, and the page shows them
		return c.failed(err)
	}
	if err == nil {
		_ = b.Close() // the page opens its own
	}
	if err := c.serve(ctx); !errors.Is(err, http.ErrServerClosed) {
		c.ui.Err("cannot serve the page: %v; choose another address with --listen HOST:PORT", err)
		return codeNo
	}
	return codeOK
}

func (c *call) serve(ctx context.Context) error {
	l, err := net.Listen("tcp", c.cfg.Listen)
	if err != nil {
		return err
	}
	if a, ok := l.Addr().(*net.TCPAddr); !ok || !a.IP.IsLoopback() {
		c.ui.Warn("everybody who can reach %s can read the page: it has no login", l.Addr())
	}
	c.ui.Notice("the page is at http://%s/", l.Addr())
	s := &http.Server{
		Handler: web.New(ctx, c.pageOptions()), BaseContext: func(net.Listener) context.Context { return ctx }, // so that TERM ends all requests
		ReadHeaderTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),
	}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	return s.Serve(l)
}

// doMetrics prints what the page has at /metrics.
func doMetrics(c *call) int {
	var text strings.Builder
	if err := web.WriteMetrics(context.Background(), c.pageOptions(), &text); err != nil {
		return c.failed(err)
	}
	p := c.page()
	p.Untrusted(text.String())
	return c.printed(p.Flush(), codeOK)
}

func (c *call) pageOptions() web.Options {
	return web.Options{
		Open:    func() (web.Source, error) { return c.open(c.cfg) },
		Timeout: c.cfg.BackendTimeout, Zone: time.Local,
	}
}

// doUnlock breaks a lease.
func doUnlock(c *call) int {
	key := c.cfg.Keys[0]
	return c.withBackend(func(ctx context.Context, b backends.Backend) (int, error) {
		broken, err := b.Break(ctx, key, c.cfg.Token, "broken by "+c.operator())
		switch notHeld := errors.Is(err, backends.ErrNotHeld); {
		case notHeld && c.cfg.Token == 0:
			c.ui.Err("nothing to unlock: %q is not held", key)
			return codeNo, nil
		case notHeld:
			c.ui.Err("nothing to unlock: %q has no lease with token %d; see lockrun status", key, c.cfg.Token)
			return codeNo, nil
		case err != nil:
			return 0, err
		}
		for _, s := range broken {
			c.ui.Notice("unlocked %q; the job on %s is stopped at its next heartbeat", key, s.Holder)
		}
		return codeOK, nil
	})
}

// doPause keeps a key from being acquired.
func doPause(c *call) int {
	p := backends.Pause{By: c.operator(), Reason: c.cfg.Reason, For: c.cfg.For}
	return c.withBackend(func(ctx context.Context, b backends.Backend) (int, error) {
		if err := b.Pause(ctx, c.cfg.Keys[0], p); err != nil {
			return 0, err
		}
		until := "until it is resumed"
		if p.For > 0 {
			until = "for " + ui.Duration(p.For)
		}
		c.ui.Notice("paused: runs of %q are skipped %s", c.cfg.Keys[0], until)
		return codeOK, nil
	})
}

// doResume ends a pause.
func doResume(c *call) int {
	return c.withBackend(func(ctx context.Context, b backends.Backend) (int, error) {
		err := b.Resume(ctx, c.cfg.Keys[0])
		if errors.Is(err, backends.ErrNotHeld) {
			c.ui.Err("nothing to resume: %q is not paused", c.cfg.Keys[0])
			return codeNo, nil
		}
		if err == nil {
			c.ui.Notice("resumed: %q can run again", c.cfg.Keys[0])
		}
		return codeOK, err
	})
}

// operator returns the name to record for a pause or an unlock.
func (c *call) operator() string {
	if c.cfg.Named {
		return c.cfg.Holder
	}
	for _, name := range []string{config.Variable(c.io.Env, "SUDO_USER"), config.Variable(c.io.Env, "USER")} {
		if name != "" && backends.CheckHolder(name+"@"+c.cfg.Holder) == nil {
			return name + "@" + c.cfg.Holder
		}
	}
	return c.cfg.Holder
}

// doInit creates what each backend needs, or shows it.
func doInit(c *call) int {
	for _, st := range c.cfg.Backends {
		one, cfg := *c, *c.cfg
		one.cfg, cfg.Backends = &cfg, []config.Store{st}
		if code := one.withBackend(one.initStore); code != codeOK {
			return code
		}
	}
	return codeOK
}

func (c *call) initStore(ctx context.Context, b backends.Backend) (int, error) {
	in, ok := b.(backends.Initer)
	switch {
	case !ok && c.cfg.Print:
		return c.print(b.Name() + " needs nothing to be created\n"), nil
	case !ok:
		c.ui.Notice("%s needs nothing to be created", b.Name())
		return codeOK, nil
	case c.cfg.Print:
		return c.print(strings.TrimSuffix(in.InitPlan(), "\n") + "\n"), nil
	}
	err := in.Init(ctx)
	if err == nil {
		c.ui.Notice("%s is ready", b.Name())
	}
	return codeOK, err
}

func doStatus(c *call) int { return c.show(show.Status) }

func doHistory(c *call) int { return c.show(show.History) }

func doCheck(c *call) int { return c.show(show.Check) }
