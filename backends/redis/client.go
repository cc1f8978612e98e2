package redis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/internal/poll"
	"github.com/lockrun/lockrun/internal/storekit/dial"
	"github.com/lockrun/lockrun/internal/storekit/limiter"
	"github.com/lockrun/lockrun/internal/storekit/neterror"
	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// client keeps one go-redis client per address, all with the same credentials. The Sentinel and
// cluster clients of go-redis are slow to detect a failover, so master.go locates the master
// instead.
type client struct {
	goredis.Options
	login login

	needsMaster bool // see server.checksRole

	mu  sync.Mutex
	all map[string]*server // by address

	// idle maps an address to an unsubscribed *goredis.PubSub that is kept for reuse. Closing the
	// go-redis client also closes the PubSub.
	idle sync.Map
}

// keepAlive detects a dead connection after 45 seconds, like the dialer of go-redis.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 5 * time.Second, Count: 3}

// newClient returns a client that allows o.Timeout for each dial and each reply.
func newClient(l login, secure *tls.Config, o backends.Options) *client {
	return &client{login: l, all: map[string]*server{}, Options: goredis.Options{
		TLSConfig: secure,
		Protocol:  2, MaxRetries: 1, MinRetryBackoff: -1, DialerRetries: 1, ContextTimeoutEnabled: true, DisableIdentity: true,
		PoolSize:         poll.ForRequests(o.Connections),
		PipelinePoolSize: -1,                                // otherwise pipelines get a second pool
		DialTimeout:      o.Timeout, ReadTimeout: o.Timeout, // go-redis caps context deadlines at these
		ReadBufferSize: 8 << 10, WriteBufferSize: 8 << 10,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}}}
}

func (c *client) at(addr string) *server {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all[addr] == nil {
		o := c.Options
		trace := new(dial.Trace)
		o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return dial.Dialer{TLS: c.TLSConfig, KeepAlive: keepAlive}.DialContext(trace.Context(ctx), network, addr)
		}
		o.OnConnect = c.login.onConnect(addr, trace)
		if o.Addr = addr; addr[0] == '/' {
			o.Network = "unix"
		}
		c.all[addr] = &server{Client: goredis.NewClient(&o), trace: trace, turns: limiter.Turns{Limit: c.PoolSize, Unconnected: unconnected}}
		c.all[addr].AddHook(skipHello{})
		c.all[addr].checksRole.Store(c.needsMaster)
	}
	return c.all[addr]
}

func (c *client) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, one := range c.all {
		_ = one.Close()
	}
}

// send sends commands in a pipeline and returns their replies. An error reply is returned as an
// element of the slice, not as the error.
func (c *client) send(ctx context.Context, addr string, commands ...[]any) ([]any, error) {
	server := c.at(addr)
	sent, err := server.exchange(ctx, commands)
	if rejected, ok := errors.AsType[*rejection](err); ok {
		return nil, rejected.cause
	}
	if err != nil && !refused(err, "") {
		return nil, server.trace.Attribute(ctx, err)
	}

	answers := make([]any, len(sent))
	for i, command := range sent {
		answers[i] = command.Val()
		if err := command.Err(); err != nil && err != goredis.Nil {
			answers[i] = err
		}
	}

	return answers, nil
}

// unconnected reports whether a request may have failed because no new connection could be
// established.
func unconnected(err error) bool {
	failed, isNet := errors.AsType[*net.OpError](err)

	return errors.As(err, new(*rejection)) || neterror.IsHangUp(err) || isNet && failed.Op == "dial"
}

// rejection means that the server rejected a connection or its authentication. It has no Unwrap
// method, because go-redis would then report the cause as the reply to every command.
type rejection struct{ cause error }

func (r *rejection) Error() string { return r.cause.Error() }

// call is like send, but also returns the first error reply as its error.
func (c *client) call(ctx context.Context, addr string, commands ...[]any) ([]any, error) {
	answers, err := c.send(ctx, addr, commands...)
	return answers, cmp.Or(err, firstRefusal(answers))
}

// asError returns answer if it is an error reply, and nil otherwise.
func asError(answer any) error {
	err, _ := answer.(error)
	return err
}

func firstRefusal(answers []any) error {
	for _, answer := range answers {
		if err := asError(answer); err != nil {
			return err
		}
	}

	return nil
}

// within runs f, but returns as soon as ctx ends, because go-redis honours deadlines but not
// cancellation.
func within(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// awaitMessage subscribes to channel and returns the next message. After subscribing it calls
// shouldWait, and returns "" without waiting if the result is false.
func (c *client) awaitMessage(ctx context.Context, addr, channel string, shouldWait func() (wait bool, err error)) (string, error) {
	sub, err := c.subscribe(ctx, addr, channel)
	if err != nil {
		return "", err
	}

	message := &goredis.Message{}
	wait, err := shouldWait()
	if err == nil && wait {
		err = within(ctx, func() (err error) {
			message, err = sub.ReceiveMessage(ctx)
			return err
		})
	}
	if err != nil {
		go sub.Close() // Close blocks if the server is unresponsive
		return "", err
	}

	_ = within(ctx, func() error { return sub.Unsubscribe(ctx, channel) }) // the next subscribe detects a failure
	if other, found := c.idle.Swap(addr, sub); found {
		go other.(*goredis.PubSub).Close()
	}

	return message.Payload, nil
}

// subscribe subscribes to channel, reusing the previous subscription's connection if it still
// works.
func (c *client) subscribe(ctx context.Context, addr, channel string) (*goredis.PubSub, error) {
	if idle, found := c.idle.LoadAndDelete(addr); found {
		sub := idle.(*goredis.PubSub)

		err := subscribeOn(ctx, sub, channel)
		if err == nil || ctx.Err() != nil {
			return sub, err
		}
	}

	sub := c.at(addr).Subscribe(ctx)
	return sub, subscribeOn(ctx, sub, channel)
}

// subscribeOn subscribes to channel and waits for the server's confirmation, discarding any
// messages left from an earlier subscription. On failure it closes sub.
func subscribeOn(ctx context.Context, sub *goredis.PubSub, channel string) error {
	err := within(ctx, func() error {
		err := sub.Subscribe(ctx, channel)
		for err == nil {
			var answer any
			answer, err = sub.ReceiveTimeout(ctx, time.Minute)
			if s, ok := answer.(*goredis.Subscription); ok && s.Kind == "subscribe" && s.Channel == channel {
				return nil
			}
		}

		return err
	})
	if err != nil {
		go sub.Close()
	}

	if rejected, ok := errors.AsType[*rejection](err); ok {
		return rejected.cause
	}

	return err
}
