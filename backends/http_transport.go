package backends

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// connect creates the clients. They use HTTP/1.1, which drops a connection when a request on it times out. They take nothing
// from http.DefaultTransport, which belongs to the program.
func (c *HTTP) connect() {
	proxy := http.ProxyFromEnvironment
	if c.Direct {
		proxy = nil
	} else if c.Proxy != nil {
		proxy = http.ProxyURL(c.Proxy)
	}

	transport := func() *http.Transport {
		t := &http.Transport{
			Proxy:               proxy,
			DialContext:         (&net.Dialer{Timeout: 30 * time.Second}).DialContext,
			TLSClientConfig:     c.TLS,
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
	c.client = http.Client{Transport: requests, CheckRedirect: stay}
	c.streams = http.Client{Transport: streams, CheckRedirect: stay}

	c.turns.Limit = c.Connections
	c.turns.Unconnected = func(err error) bool { return errors.As(err, new(unconnected)) }
}

// exchange sends one request. It is signed before its turn, since a login may send requests too.
func (c *HTTP) exchange(ctx context.Context, method, url string, header map[string]string, body []byte) (a *Answer, err error) {
	request, err := c.request(ctx, method, url, header, body)
	if err != nil {
		return nil, err
	}

	err = c.turns.Do(ctx, func() error {
		r, err := send(&c.client, request)
		if err == nil {
			a, err = readAnswer(r)
		}

		return err
	})

	return a, Unreachable(ctx, request.URL.Host, err)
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

	if c.Plain { // after the signature, since some proxies rewrite this header
		r.Header.Set("Accept-Encoding", "identity")
	}

	// This header is not sent, since it has no value. It allows net/http to repeat a PUT or POST on a new connection if the
	// server has closed the idle one.
	r.Header["Idempotency-Key"] = []string{}

	return r, err
}

// unconnected is the failure of a new connection. A server at its limit refuses it, or closes it without an answer.
type unconnected struct{ error }

func (u unconnected) Unwrap() error { return u.error }

// send leaves r as it is, so that it can be sent again.
func send(client *http.Client, r *http.Request) (*http.Response, error) {
	var connected, reused atomic.Bool
	ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GetConn: func(string) { reused.Store(false) },
		GotConn: func(info httptrace.GotConnInfo) {
			connected.Store(true)
			reused.Store(info.Reused)
		},
	})

	r = r.WithContext(ctx)
	if r.ContentLength > 0 {
		r.Body, _ = r.GetBody() // bytes in memory
	}

	a, err := client.Do(r)
	switch {
	case err == nil:
		return a, nil
	case !connected.Load() && Ended(ctx) == context.DeadlineExceeded:
		return nil, InWords("could not connect in time", err)
	case !reused.Load() && Ended(ctx) == nil:
		return nil, unconnected{err}
	}

	return nil, err
}
