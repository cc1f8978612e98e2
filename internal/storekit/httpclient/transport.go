package httpclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

// clients holds the HTTP clients for one set of CA certificates. They are replaced when the
// certificates change, because net/http cannot update an existing transport.
type clients struct {
	requests http.Client
	streams  http.Client // separate, so that streams do not count towards the connection limit
}

// errNewRoots aborts a dial after the clients have been replaced. [HTTP.send] then retries with the
// new clients.
var errNewRoots = errors.New("the CA certificates have changed")

func (c *HTTP) connect() {
	c.clients.Store(c.newClients(c.TLS))

	c.turns.Limit = c.Connections
	c.turns.Unconnected = func(err error) bool { return errors.As(err, new(unconnected)) }
}

// newClients creates clients that use HTTP/1.1, which drops a connection when a request on it times
// out. They inherit nothing from http.DefaultTransport, which the importing program may have
// modified.
func (c *HTTP) newClients(config *tls.Config) *clients {
	all := &clients{}

	connect := func(ctx context.Context, network, addr string) (net.Conn, error) {
		current, err := secret.Current(c.TLS)
		if err != nil {
			return nil, err
		}

		if config != nil && current.RootCAs != config.RootCAs {
			c.clients.CompareAndSwap(all, c.newClients(current))
			all.requests.CloseIdleConnections()
			return nil, errNewRoots
		}

		return dial.Dialer{}.DialContext(ctx, network, addr)
	}

	proxy := dial.CheckedProxy(http.ProxyFromEnvironment)
	if c.Direct {
		proxy = nil
	} else if c.Proxy != nil {
		proxy = dial.CheckedProxy(http.ProxyURL(c.Proxy))
	}

	transport := func() *http.Transport {
		t := &http.Transport{
			Proxy:               proxy,
			DialContext:         connect,
			TLSClientConfig:     config,
			TLSHandshakeTimeout: 10 * time.Second,
			IdleConnTimeout:     90 * time.Second,
			MaxIdleConnsPerHost: 32,
			Protocols:           new(http.Protocols),
		}
		t.Protocols.SetHTTP1(true)

		return t
	}

	requests, streams := transport(), transport()
	requests.MaxConnsPerHost = c.Connections
	streams.DisableKeepAlives = true

	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	all.requests = http.Client{Transport: requests, CheckRedirect: stay}
	all.streams = http.Client{Transport: streams, CheckRedirect: stay}

	return all
}

// send sends a request with one of the current clients.
func (c *HTTP) send(r *http.Request, choose func(*clients) *http.Client) (*http.Response, error) {
	for {
		answer, err := send(choose(c.clients.Load()), r)
		if !errors.Is(err, errNewRoots) {
			return answer, err
		}
	}
}

// exchange sends one request. It signs the request before waiting for a turn, because fetching
// credentials may require requests too.
func (c *HTTP) exchange(ctx context.Context, method, url string, header map[string]string, body []byte) (a *Answer, err error) {
	request, err := c.request(ctx, method, url, header, body)
	if err != nil {
		return nil, err
	}

	err = c.turns.Do(ctx, func() error {
		r, err := c.send(request, func(all *clients) *http.Client { return &all.requests })
		if err == nil {
			a, err = readAnswer(r)
		}

		return err
	})

	return a, neterror.Unreachable(ctx, request.URL.Host, err)
}

func (c *HTTP) request(ctx context.Context, method, url string, header map[string]string, body []byte) (*http.Request, error) {
	c.once.Do(c.connect)

	r, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	r.Header.Set("User-Agent", "lockrun")
	for name, value := range header {
		r.Header.Set(name, value)
	}

	if c.Sign != nil {
		err = c.Sign(r, body, c.Now())
	} else if c.Login != nil {
		err = c.Login.Sign(r, body, c.Now())
	}

	if c.Plain { // set after signing, because some proxies rewrite this header
		r.Header.Set("Accept-Encoding", "identity")
	}

	// An empty Idempotency-Key is not sent, but lets net/http retry a PUT or POST on a new
	// connection if the server has closed the idle connection.
	r.Header["Idempotency-Key"] = []string{}

	return r, err
}

// unconnected wraps the error of a request on a new connection. A server at its connection limit
// refuses new connections or closes them without responding.
type unconnected struct{ error }

func (u unconnected) Unwrap() error { return u.error }

// send sends a copy of r, so that r can be sent again.
func send(client *http.Client, r *http.Request) (*http.Response, error) {
	var trace requestTrace
	ctx := trace.context(r.Context())

	r = r.WithContext(ctx)
	if r.ContentLength > 0 {
		r.Body, _ = r.GetBody() // cannot fail: the body is in memory
	}

	a, err := client.Do(r)
	if err == nil {
		return a, nil
	}

	err = trace.attribute(client.Transport.(*http.Transport), r, err)
	if !trace.reused.Load() && retry.Ended(ctx) == nil {
		return nil, unconnected{err}
	}

	return nil, err
}
