package commands

import (
	"context"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/cli/invocation"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
)

var initRow = &config.Command{
	Name: "init",
	Help: "create the table, topic or bucket that a store needs",

	Access: config.Writes, Since: config.FirstRelease,
	Options: "print",
}

// doInit creates what each store needs, or shows it.
func doInit(c *invocation.Invocation) error { return withStores(c, initStores) }

func initStores(_ context.Context, c *invocation.Invocation, set *storeset.Set) error {
	var plans strings.Builder

	visit := set.Visit(storeset.Any)
	visit.Each(storeset.Any, func(m *storeset.Member, b core.Backend) error {
		switch {
		case m.Embedded && m.Roles == storeset.Fallback: // each host and user has its own, which a run creates
			return nil
		case c.Cfg.Print:
			plans.WriteString(initPlan(b))
			return nil
		}
		return initStore(c, b)
	})

	if err := visit.Err(); err != nil || !c.Cfg.Print {
		return err
	}
	return c.Print(plans.String())
}

func initPlan(b core.Backend) string {
	if in, ok := b.(backends.Initer); ok {
		return strings.TrimSuffix(in.InitPlan(), "\n") + "\n"
	}
	return b.Name() + " needs no initialisation\n"
}

func initStore(c *invocation.Invocation, b core.Backend) error {
	in, ok := b.(backends.Initer)
	if !ok {
		c.UI.Notice("%s needs no initialisation", b.Name())
		return nil
	}

	if err := create(c, b, in); err != nil {
		return err
	}
	c.UI.Notice("%s is ready", b.Name())

	return nil
}

// createTime is how long a store may take to create a table.
const createTime = 2 * time.Minute

// create gives a store that answers the time it needs. One that does not gets only the backend timeout.
func create(c *invocation.Invocation, b core.Backend, in backends.Initer) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(createTime, c.Cfg.BackendTimeout))
	defer cancel()

	created := make(chan error, 1)
	go func() { created <- in.Init(ctx) }()

	half, timeout := c.Cfg.BackendTimeout/2, time.After(c.Cfg.BackendTimeout)
	select {
	case err := <-created:
		return err
	case <-time.After(half):
	}

	_, unanswered := backends.Within(ctx, half, b.Now)
	if unanswered == nil || backends.IsPermanent(unanswered) { // "no such table" is an answer
		c.UI.Notice("%s is still being created; this may take two minutes", b.Name())
		return <-created
	}

	select {
	case err := <-created:
		return err
	case <-timeout:
		return unanswered
	}
}
