package verbs

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
)

// doInit creates what each backend and the --record store need, or shows it.
func doInit(c *Call) error {
	stores := slices.Clone(c.Cfg.Backends)
	if r := c.Cfg.Record; r != nil && !slices.ContainsFunc(stores, func(st config.Store) bool { return st.URL == r.URL }) {
		stores = append(stores, *r)
	}

	for _, st := range stores {
		if err := initStore(c, st); err != nil {
			return err
		}
	}

	return nil
}

func initStore(c *Call, st config.Store) error {
	b, err := c.Open(st)
	if err != nil {
		return err
	}
	defer b.Close()

	in, ok := b.(backends.Initer)
	switch {
	case !ok && c.Cfg.Print:
		return c.print(b.Name() + " needs nothing to be created\n")
	case !ok:
		c.UI.Notice("%s needs nothing to be created", b.Name())
		return nil
	case c.Cfg.Print:
		return c.print(strings.TrimSuffix(in.InitPlan(), "\n") + "\n")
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
func create(c *Call, b backends.Backend, in backends.Initer) error {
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
