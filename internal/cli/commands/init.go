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
	"github.com/lockrun/lockrun/internal/storekit/retry"
	"github.com/lockrun/lockrun/internal/storekit/secret"
)

var initRow = &config.Command{
	Name: "init",
	Help: "create the table, topic or bucket that a store needs",

	Access:  config.Writes,
	Options: "print",
}

// doInit creates the resources that each store needs. With --print, it only describes them.
func doInit(inv *invocation.Invocation) error { return withStores(inv, initStores) }

func initStores(_ context.Context, inv *invocation.Invocation, set *storeset.Set) error {
	var plans strings.Builder

	visit := set.Visit(storeset.Any)
	visit.Each(storeset.Any, func(m *storeset.Member, b core.Backend) error {
		switch {
		case m.Embedded && m.Roles == storeset.Fallback:
			// Each host and user has its own embedded fallback store, which a run creates on
			// demand.
			return nil
		case inv.Cfg.Print:
			plans.WriteString(initPlan(b))
			return nil
		}
		return initStore(inv, b)
	})

	if err := visit.Err(); err != nil || !inv.Cfg.Print {
		return err
	}
	return inv.Print(plans.String())
}

func initPlan(b core.Backend) string {
	if in, ok := b.(backends.Initer); ok {
		return strings.TrimSuffix(secret.MaskInMessage(b.Name(), in.InitPlan()), "\n") + "\n"
	}
	return b.Name() + " needs no initialisation\n"
}

func initStore(inv *invocation.Invocation, b core.Backend) error {
	in, ok := b.(backends.Initer)
	if !ok {
		inv.UI.Notice("%s needs no initialisation", b.Name())
		return nil
	}

	if err := create(inv, b, in); err != nil {
		return err
	}
	if w, ok := storeset.Whole(b).(interface{ InitWarning() string }); ok && w.InitWarning() != "" {
		inv.UI.Alarm("%s: %s", b.Name(), w.InitWarning())
	}
	inv.UI.Notice("%s is ready", b.Name())

	return nil
}

// createTimeout is how long a store may take to create a table.
const createTimeout = 2 * time.Minute

// create initialises b. It waits up to createTimeout if the store responds to a concurrent read,
// and otherwise gives up after the backend timeout.
func create(inv *invocation.Invocation, b core.Backend, in backends.Initer) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(createTimeout, inv.Cfg.BackendTimeout))
	defer cancel()

	created := make(chan error, 1)
	go func() { created <- in.Init(ctx) }()

	half, timeout := inv.Cfg.BackendTimeout/2, time.After(inv.Cfg.BackendTimeout)
	select {
	case err := <-created:
		return err
	case <-time.After(half):
	}

	_, probeErr := retry.Within(ctx, half, b.Now)
	if probeErr == nil || backends.IsPermanent(probeErr) { // an error like "no such table" is a response
		inv.UI.Notice("%s is still being created; this may take two minutes", b.Name())
		return <-created
	}

	select {
	case err := <-created:
		return err
	case <-timeout:
		return probeErr
	}
}
