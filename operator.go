package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/doctor"
	"github.com/lockrun/lockrun/internal/holder"
	"github.com/lockrun/lockrun/internal/show"
	"github.com/lockrun/lockrun/internal/storeset"
	"github.com/lockrun/lockrun/lease"
)

// openOne opens one of the stores that the configuration names.
func (c *call) openOne(st config.Store) (backends.Backend, error) {
	cfg := *c.cfg
	cfg.Backends, cfg.Record, cfg.Fallback = []config.Store{st}, nil, nil

	return c.open(&cfg)
}

// failed prints an error and returns its exit code.
func (c *call) failed(err error) int {
	if c.cfg.Key != "" {
		c.ui.Err("%v (key %q)", err, c.cfg.Key)
	} else {
		c.ui.Err("%v", err)
	}
	return exitAs(c.cfg, codeOf(err))
}

// doDoctor checks the stores, this host and, with --key, the settings of a job. Advice does not count as a failure.
func doDoctor(c *call) int {
	checks, err := (&doctor.Exam{Cfg: c.cfg, Env: c.io.Env, Open: c.open, ExitCode: codeNamed, Timing: timingOf}).Checks()
	if err != nil {
		return c.failed(err)
	}
	code := codeOK
	if slices.ContainsFunc(checks, func(k backends.Check) bool { return !k.OK }) {
		code = codeNo
	}
	p := c.page()
	show.Findings(p, checks)
	return c.printed(p.Flush(), code)
}

// timingOf returns the timing that a run with this configuration would get.
func timingOf(cfg *config.Config) doctor.Timing {
	grant := backends.Grant{TTL: cfg.TTL, Drift: lease.Drift(cfg.TTL)}
	t := holder.NewTiming(grant, holder.Options{Heartbeat: cfg.Heartbeat, Grace: cfg.Grace})

	return doctor.Timing{Every: t.Heartbeat, Grace: t.Grace, Term: t.Deadlines(0).Stop}
}

// doUnlock breaks a lease.
func doUnlock(c *call) int {
	key := c.cfg.Keys[0]
	return c.withStores(func(ctx context.Context, set *storeset.Set) (int, error) {
		broken, err := set.Unlock(ctx, key, c.cfg.Token, "broken by "+c.operator())

		switch notHeld := errors.Is(err, backends.ErrNotHeld); {
		case notHeld && c.cfg.Token == 0:
			c.ui.Err("nothing to unlock: %q is not held", key)
			return codeNo, nil
		case notHeld:
			c.ui.Err("nothing to unlock: %q has no lease with token %d; see lockrun status", key, c.cfg.Token)
			return codeNo, nil
		}

		for _, s := range broken {
			c.ui.Notice("unlocked %q; the job on %s is stopped at its next heartbeat", key, s.Holder)
		}
		return codeOK, err
	})
}

// operator returns the name to record for a pause or an unlock.
func (c *call) operator() string {
	if c.cfg.Named {
		return c.cfg.Holder
	}
	for _, name := range []string{config.Variable(c.io.Env, "SUDO_USER"), config.Variable(c.io.Env, "USER")} {
		if name != "" && backends.CheckHolder(name+"@"+c.cfg.Holder) == nil {
			return name + "@" + c.cfg.Holder
		}
	}
	return c.cfg.Holder
}

// doInit creates what each backend and the --record store need, or shows it.
func doInit(c *call) int {
	stores := slices.Clone(c.cfg.Backends)
	if r := c.cfg.Record; r != nil && !slices.ContainsFunc(stores, func(st config.Store) bool { return st.URL == r.URL }) {
		stores = append(stores, *r)
	}

	for _, st := range stores {
		code := c.initStore(st)
		if code != codeOK {
			return code
		}
	}

	return codeOK
}

func (c *call) initStore(st config.Store) int {
	b, err := c.openOne(st)
	if err != nil {
		return c.failed(err)
	}
	defer b.Close()

	in, ok := b.(backends.Initer)
	switch {
	case !ok && c.cfg.Print:
		return c.print(b.Name() + " needs nothing to be created\n")
	case !ok:
		c.ui.Notice("%s needs nothing to be created", b.Name())
		return codeOK
	case c.cfg.Print:
		return c.print(strings.TrimSuffix(in.InitPlan(), "\n") + "\n")
	}

	if err := c.create(b, in); err != nil {
		return c.failed(err)
	}
	c.ui.Notice("%s is ready", b.Name())

	return codeOK
}

// createTime is how long a store may take to create a table.
const createTime = 2 * time.Minute

// create gives a store that answers the time it needs. One that does not gets only the backend timeout.
func (c *call) create(b backends.Backend, in backends.Initer) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(createTime, c.cfg.BackendTimeout))
	defer cancel()

	created := make(chan error, 1)
	go func() { created <- in.Init(ctx) }()

	half, timeout := c.cfg.BackendTimeout/2, time.After(c.cfg.BackendTimeout)
	select {
	case err := <-created:
		return err
	case <-time.After(half):
	}

	_, unanswered := backends.Within(ctx, half, b.Now)
	if unanswered == nil || backends.IsPermanent(unanswered) { // "no such table" is an answer
		c.ui.Notice("%s is still being created; this may take two minutes", b.Name())
		return <-created
	}

	select {
	case err := <-created:
		return err
	case <-timeout:
		return unanswered
	}
}
