package observe

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
)

var (
	// dialer is isolated, so that a monitoring service's host name cannot affect how the stores'
	// names are resolved.
	dialer = dial.Isolated()

	proxyFor = dial.CheckedProxy(http.ProxyFromEnvironment)
)

// newClient returns the HTTP client for pings, pushes and traces.
func newClient() *http.Client {
	return &http.Client{Transport: &http.Transport{
		Proxy:             proxyFor,
		DialContext:       dialer.DialContext,
		ForceAttemptHTTP2: true, // setting DialContext would otherwise disable HTTP/2
		DisableKeepAlives: true,
	}}
}

// prefetch looks up the host that a request for target connects to, which may be a proxy.
func prefetch(ctx context.Context, target *url.URL) error {
	proxy, err := proxyFor(&http.Request{URL: target})
	if err != nil {
		return err
	}

	return dialer.Prefetch(ctx, cmp.Or(proxy, target).Hostname())
}

// unreachable describes an HTTP client's error without the request URL, which may be secret.
func unreachable(ctx context.Context, server string, err error) error {
	var why *backends.Error
	errors.As(neterror.Unreachable(ctx, server, err), &why)
	return why.Err
}
