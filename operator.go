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
	"github.com/lockrun/lockrun/internal/survey"
	"github.com/lockrun/lockrun/lease"
)

// withBackend opens the store and calls do within the backend timeout. It returns the exit code of do, or that of its
// error.
func (c *call) withBackend(do func(ctx context.Context, b backends.Backend) (int, error)) int {
	b, err := c.open(c.cfg)
	if err != nil {
		return c.failed(err)
	}
	defer func() { _ = b.Close() }() // everything that was asked for has been answered by then
	code, err := backends.Within(context.Background(), c.cfg.BackendTimeout, func(ctx context.Context) (int, error) { return do(ctx, b) })
	if err != nil {
		return c.failed(err)
	}
	return exitAs(c.cfg, code)
}

// openOne opens one of the stores that the configuration names.
func (c *call) openOne(st config.Store) (backends.Backend, error) {
	cfg := *c.cfg
	cfg.Backends, cfg.Record, cfg.Fallback = []config.Store{st}, nil, nil

	return c.open(&cfg)
}

// request calls do within the backend timeout.
func (c *call) request(do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), c.cfg.BackendTimeout)
	defer cancel()

	return do(ctx)
}

// requestOn opens a store for one request.
func (c *call) requestOn(st config.Store, do func(context.Context, backends.Backend) error) error {
	b, err := c.openOne(st)
	if err != nil {
		return err
	}
	defer b.Close()

	return c.request(func(ctx context.Context) error { return do(ctx, b) })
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
	return c.withBackend(func(ctx context.Context, b backends.Backend) (int, error) {
		reason := "broken by " + c.operator()
		broken, err := b.Break(ctx, key, c.cfg.Token, reason)
		if c.cfg.Fallback != nil {
			more := c.unlockFallback(broken, reason)
			if len(more) > 0 && errors.Is(err, backends.ErrNotHeld) {
				broken, err = more, nil
			}
		}

		switch notHeld := errors.Is(err, backends.ErrNotHeld); {
		case notHeld && c.cfg.Token == 0:
			c.ui.Err("nothing to unlock: %q is not held", key)
			return codeNo, nil
		case notHeld:
			c.ui.Err("nothing to unlock: %q has no lease with token %d; see lockrun status", key, c.cfg.Token)
			return codeNo, nil
		case err != nil:
			return 0, err
		}

		for _, s := range broken {
			c.ui.Notice("unlocked %q; the job on %s is stopped at its next heartbeat", key, s.Holder)
			if c.cfg.Record != nil && !s.Ended {
				c.recordUnlock(s, b.Name(), reason)
			}
		}
		return codeOK, nil
	})
}

// unlockFallback breaks the fallback's leases that were asked for, and those that the broken runs hold there.
func (c *call) unlockFallback(broken []backends.State, reason string) (more []backends.State) {
	err := c.requestOn(*c.cfg.Fallback, func(ctx context.Context, b backends.Backend) error {
		states, err := b.Status(ctx, c.cfg.Keys[0])
		for _, s := range states {
			beside := slices.ContainsFunc(broken, func(o backends.State) bool { return survey.SameHolder(o, s) })
			meant := beside || c.cfg.Token == 0 || c.cfg.Token == s.Token
			if s.State != backends.Held || !meant {
				continue
			}

			some, err := b.Break(ctx, s.Key, s.Token, reason)
			if err != nil && !errors.Is(err, backends.ErrNotHeld) {
				return err
			}
			more = append(more, some...)
		}
		return err
	})

	if err != nil {
		c.ui.Warn("the fallback's lease may still be held: %v", err)
	}

	return more
}

// recordUnlock tells the --record store of a broken lease, since its holder may be gone.
func (c *call) recordUnlock(s backends.State, store, reason string) {
	err := c.requestOn(*c.cfg.Record, func(ctx context.Context, b backends.Backend) error {
		return b.Record(ctx, backends.Record{
			Key: s.Key, RunID: s.RunID, Schedule: s.Schedule, Zone: s.Zone, Attempt: s.Attempt,
			Holder: s.Holder, Host: s.Host, PID: s.PID, Token: s.Token, Slot: s.Slot,
			Outcome: backends.Unlocked, Reason: reason, StartedAt: *s.AcquiredAt, Backend: store,
		})
	})

	if err != nil {
		c.ui.Warn("the lease is broken, but the --record store does not say so: %v", err)
	}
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
