package httpclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"

	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
)

// requestTrace records how far an HTTP request has got.
type requestTrace struct {
	dial                           dial.Trace
	handshaking, connected, reused atomic.Bool
}

func (t *requestTrace) context(ctx context.Context) context.Context {
	return httptrace.WithClientTrace(t.dial.Context(ctx), &httptrace.ClientTrace{
		GetConn: func(string) {
			t.connected.Store(false)
			t.reused.Store(false)
		},
		TLSHandshakeStart: func() { t.handshaking.Store(true) },
		TLSHandshakeDone:  func(_ tls.ConnectionState, err error) { t.handshaking.Store(err != nil) },
		GotConn: func(info httptrace.GotConnInfo) {
			t.connected.Store(true)
			t.reused.Store(info.Reused)
		},
	})
}

// attribute adds the failed step to the error of request r.
func (t *requestTrace) attribute(transport *http.Transport, r *http.Request, err error) error {
	if t.connected.Load() {
		return err
	}

	if t.handshaking.Load() {
		err = &dial.Error{Step: dial.Handshake, Err: err}
		if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "proxyconnect" {
			return err
		}
	}

	err = dial.During(dial.Connect, t.dial.Attribute(r.Context(), err))
	if transport.Proxy == nil {
		return err
	}
	if proxy, _ := transport.Proxy(r); proxy != nil {
		return &neterror.ProxyError{Addr: proxy.Host, Err: err}
	}

	return err
}
