package redis

import (
	"context"
	"sync"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// client keeps one go-redis client for each address, all with the same login. go-redis's own Sentinel and cluster clients notice
// a failover late, so master.go finds the master.
type client struct {
	goredis.Options
	mu  sync.Mutex
	all map[string]*goredis.Client // by address
}

// silence the library once, since stderr belongs to the job.
var silence = sync.OnceFunc(func() { goredis.SetLogger(silent{}) })

type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

// newClient allows each connection and each answer this long: --backend-timeout, by default backends.DefaultTimeout.
func newClient(timeout time.Duration) *client {
	silence()
	return &client{all: map[string]*goredis.Client{}, Options: goredis.Options{
		Protocol: 2, MaxRetries: 1, MinRetryBackoff: -1, DialerRetries: 1, ContextTimeoutEnabled: true, DisableIdentity: true,
		DialTimeout: timeout, ReadTimeout: timeout, // the library would cut longer deadlines than these
		ReadBufferSize: 8 << 10, WriteBufferSize: 8 << 10,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled}}}
}

func (c *client) at(addr string) *goredis.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all[addr] == nil {
		o := c.Options
		if o.Addr = addr; addr[0] == '/' {
			o.Network = "unix"
		}
		c.all[addr] = goredis.NewClient(&o)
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

// ask sends commands as a pipeline and returns their answers. The error may be the first refusal among them.
func (c *client) ask(ctx context.Context, addr string, commands ...[]any) (answers []any, err error) {
	p, got := c.at(addr).Pipeline(), make([]*goredis.Cmd, len(commands))
	for i, words := range commands {
		got[i] = p.Do(ctx, words...)
	}
	all := within(ctx, func() error { _, err := p.Exec(ctx); return err })
	if all != nil && !refused(all, "") && all != goredis.Nil {
		return nil, all
	}
	for _, one := range got {
		a, refusal := one.Result()
		if refusal != nil && refusal != goredis.Nil && err == nil {
			err = refusal
		}
		answers = append(answers, a)
	}
	if err == nil && refused(all, "") { // the login
		err = all
	}
	return answers, err
}

// within returns when ctx ends, even if f does not. The library only notices deadlines.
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

// changed waits for a message about a document. It calls look once it has subscribed, to ask whether to wait at all.
func (c *client) changed(ctx context.Context, addr, channel string, look func() (wait bool, err error)) error {
	sub := c.at(addr).Subscribe(ctx)
	defer func() { go sub.Close() }() // it waits for a server that does not answer
	err := within(ctx, func() error {
		if err := sub.Subscribe(ctx, channel); err != nil {
			return err
		}
		_, err := sub.ReceiveTimeout(ctx, time.Minute)
		return err
	})
	if err != nil {
		return err
	}
	if wait, err := look(); err != nil || !wait {
		return err
	}
	return within(ctx, func() error { _, err := sub.ReceiveMessage(ctx); return err })
}
