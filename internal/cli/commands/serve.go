package commands

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"os/user"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/survey"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/report/terminal"
	"github.com/lockrun/lockrun/internal/report/web"
	"github.com/lockrun/lockrun/internal/sys/home"
	"github.com/lockrun/lockrun/internal/ui"
)

var serveRow = &config.Command{
	Name: "serve",
	Help: "serve a web dashboard of all jobs",
	Long: "The page shows running, failed and late jobs on all hosts that use the store. It is read-only and has no authentication. " +
		"Prometheus metrics are at /metrics.",

	Access:  config.Reads,
	Options: "prefix group listen allow-host allow-user",
	Check:   func(in *config.Input) { in.Listen = cmp.Or(in.Listen, config.DefaultListen) },
}

// doServe serves the web dashboard until it receives SIGTERM or SIGINT.
func doServe(inv *invocation.Invocation) (err error) {
	page := pageOptions(inv)
	page.Advise = terminal.AdviserForAnyShell(inv.Cfg, embeddedURL())
	if page.Viewers, err = viewers(inv.Cfg.AllowUsers); err != nil {
		return err
	}
	return serveUntilStopped(inv, page)
}

// embeddedURL returns the URL of this user's embedded store. If the user has none and no other
// store is selected, serve exits before it suggests any command.
func embeddedURL() string {
	embedded := url.URL{Scheme: "sqlite", Path: home.Database(os.Getenv, os.Geteuid())}
	return embedded.String()
}

// viewers returns the IDs of root, this user and the named users.
func viewers(names []string) (web.Viewers, error) {
	all := web.Viewers{"0", strconv.Itoa(os.Geteuid())}
	for _, name := range names {
		if account, err := user.Lookup(name); err == nil {
			all = append(all, account.Uid)
		} else if uid, err := strconv.ParseUint(name, 10, 32); err == nil {
			all = append(all, strconv.FormatUint(uid, 10))
		} else {
			return nil, &backends.UsageError{What: "--allow-user", Why: "there is no user " + ui.Quoted(name) + " in /etc/passwd",
				Remedy: "give the user's numeric ID, which id -u NAME prints"}
		}
	}
	return all, nil
}

func serveUntilStopped(inv *invocation.Invocation, page web.Options) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()

	b, err := openSource(inv, requireMain)
	if err == nil {
		_, err = b.Main().Open()
		_ = b.Close() // the dashboard opens its own connections
	}
	// Other errors may be temporary, so the dashboard starts anyway and displays them.
	if backends.IsPermanent(err) || isUsage(err) {
		return err
	}

	err = serve(ctx, inv, page)
	if !errors.Is(err, http.ErrServerClosed) {
		inv.UI.Err("cannot serve the page: %v; choose another address with --listen HOST:PORT", err)
		return invocation.ErrFailed
	}
	return nil
}

func serve(ctx context.Context, inv *invocation.Invocation, page web.Options) error {
	l, err := net.Listen("tcp", inv.Cfg.Listen)
	if err != nil {
		return err
	}
	announce(inv, page, l.Addr())

	page.Hosts = allowedHosts(inv, l.Addr())
	if !isLoopback(l.Addr()) || runtime.GOOS != "linux" { // the client's user cannot be identified
		page.Viewers = nil
	}

	s := &http.Server{
		Handler: web.New(ctx, page), BaseContext: func(net.Listener) context.Context { return ctx }, // so that SIGTERM cancels all requests
		ReadTimeout:  5 * time.Second, // applies only to reading the request, not to an event stream
		WriteTimeout: time.Minute, IdleTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0),

		ConnContext:    web.ConnContext,
		MaxHeaderBytes: 64 << 10, // also limits the query string, which the page repeats many times
	}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	return s.Serve(l)
}

func isLoopback(addr net.Addr) bool { return addr.(*net.TCPAddr).IP.IsLoopback() }

// allowedHosts restricts the accepted Host headers if the server listens on loopback. This host's
// name and the name in --listen are always allowed.
func allowedHosts(inv *invocation.Invocation, addr net.Addr) web.AllowedHosts {
	if !isLoopback(addr) {
		return web.AllowedHosts{}
	}

	self, _ := os.Hostname()
	return web.AllowedHosts{Port: addr.(*net.TCPAddr).Port, Names: append([]string{self, inv.Cfg.Listen}, inv.Cfg.AllowHosts...)}
}

func announce(inv *invocation.Invocation, page web.Options, addr net.Addr) {
	if page.MetricsOnly {
		inv.UI.Notice("serving metrics on http://%s/metrics", addr)
		return
	}

	if !isLoopback(addr) {
		inv.UI.Warn("anyone who can reach %s can view the dashboard, because it has no authentication", addr)
	}
	inv.UI.Notice("the page is at http://%s/", addr)
}

func pageOptions(inv *invocation.Invocation) web.Options {
	return web.Options{
		Open:    func() (survey.Source, error) { return openSource(inv, requireMain) },
		Timeout: inv.Cfg.BackendTimeout, Zone: time.Local,
		Prefix: inv.Cfg.Prefix, Groups: inv.Cfg.Groups,
	}
}
