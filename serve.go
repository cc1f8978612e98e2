package main

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/survey"
	"github.com/lockrun/lockrun/internal/web"
)

// doServe serves the web page until TERM or INT.
func doServe(c *call) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()

	b, err := c.openSource()
	if err == nil {
		_, err = b.Main().Open()
		_ = b.Close() // the page opens its own
	}
	if backends.IsPermanent(err) || codeOf(err) == codeUsage { // other errors may be temporary, and the page shows them
		return c.failed(err)
	}

	err = c.serve(ctx)
	if !errors.Is(err, http.ErrServerClosed) {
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
	c.announce(l.Addr())

	page := c.pageOptions()
	page.Hosts = c.admittedHosts(l.Addr())

	s := &http.Server{
		Handler: web.New(ctx, page), BaseContext: func(net.Listener) context.Context { return ctx }, // so that TERM ends all requests
		ReadHeaderTimeout: 5 * time.Second, WriteTimeout: time.Minute, IdleTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),
	}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	return s.Serve(l)
}

// admittedHosts limits the page's names if it listens on loopback. This host's name, and the one in --listen, are not foreign.
func (c *call) admittedHosts(addr net.Addr) web.Hosts {
	a, ok := addr.(*net.TCPAddr)
	if !ok || !a.IP.IsLoopback() {
		return web.Hosts{}
	}

	self, _ := os.Hostname()
	return web.Hosts{Port: a.Port, Names: append([]string{self, c.cfg.Listen}, c.cfg.AllowHosts...)}
}

func (c *call) announce(addr net.Addr) {
	if c.cfg.Verb == "metrics" {
		c.ui.Notice("serving metrics on http://%s/metrics", addr)
		return
	}

	if a, ok := addr.(*net.TCPAddr); !ok || !a.IP.IsLoopback() {
		c.ui.Warn("everybody who can reach %s can read the page: it has no login", addr)
	}
	c.ui.Notice("the page is at http://%s/", addr)
}

// doMetrics prints what the page has at /metrics, or serves only that.
func doMetrics(c *call) int {
	if c.cfg.Listen != "" {
		return doServe(c)
	}

	p := c.page()
	if err := web.WriteMetrics(context.Background(), c.pageOptions(), p.Untrusted()); err != nil {
		return c.failed(err)
	}

	return c.printed(p.Flush(), codeOK)
}

func (c *call) pageOptions() web.Options {
	return web.Options{
		Open:    func() (survey.Source, error) { return c.openSource() },
		Timeout: c.cfg.BackendTimeout, Zone: time.Local,
		Prefix: c.cfg.Prefix, Groups: c.cfg.Groups, MetricsOnly: c.cfg.Verb == "metrics",
	}
}
