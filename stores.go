package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/backends/sqlite"
	"github.com/lockrun/lockrun/internal/cli/config"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/drivers"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/urlparams"
	"github.com/lockrun/lockrun/lease"
)

// opener opens the backend that a configuration names. It does not use the network. Tests bring their own.
type opener func(cfg *config.Config) (full.Backend, error)

// stores returns the stores that the configuration names. None of them is open yet.
func (c *call) stores() *storeset.Set {
	set := &storeset.Set{Timeout: c.cfg.BackendTimeout}
	add := func(st config.Store, roles storeset.Role) {
		m := storeset.Lazy(roles, func() (full.Backend, error) { return c.openMember(st, roles) })
		m.Shown, m.Embedded = backends.Redact(st.URL), st.URL == ""
		if m.Embedded {
			m.Shown = "sqlite"
		}
		if u, err := urlOf(st); err == nil { // else opening it fails
			m.Place = urlparams.Place(u)
		}
		set.Add(m)
	}

	for _, st := range c.cfg.Backends {
		add(st, storeset.Backend)
	}

	record, fallback := c.cfg.Record, c.cfg.Fallback
	if record != nil && fallback != nil && record.Same(*fallback) {
		add(*record, storeset.Record|storeset.Fallback)
		return set
	}

	if record != nil {
		add(*record, storeset.Record)
	}
	if fallback != nil {
		add(*fallback, storeset.Fallback)
	}
	return set
}

// openMember opens one store of the set.
func (c *call) openMember(st config.Store, _ storeset.Role) (full.Backend, error) {
	return c.openOne(st)
}

// openOne opens one of the stores that the configuration names.
func (c *call) openOne(st config.Store) (full.Backend, error) {
	cfg := *c.cfg
	cfg.Backends, cfg.Record, cfg.Fallback = []config.Store{st}, nil, nil

	return c.open(&cfg)
}

// openBackend opens the first store that cfg names.
func openBackend(cfg *config.Config) (full.Backend, error) {
	return openStore(cfg, cfg.Backends[0])
}

// openStore opens one store. If its URL is wrong, the error says where the URL was written.
func openStore(cfg *config.Config, st config.Store) (_ full.Backend, err error) {
	defer func() {
		if st.From != "" && codeOf(err) == codeUsage {
			err = fmt.Errorf("%s: %w", st.From, err)
		}
	}()
	u, err := urlOf(st)
	if err != nil {
		return nil, err
	}
	open, ok := drivers.ByScheme[u.Scheme]
	if !ok {
		return nil, &backends.UsageError{
			What: u.String(), Why: "there is no store called " + u.Scheme,
			Remedy: "use one of " + strings.Join(slices.Sorted(maps.Keys(drivers.ByScheme)), ", "),
		}
	}
	if !u.HasPassword {
		u.Password = st.Password
		u.PasswordFile = st.PasswordFile
	}
	o := backends.Options{Keep: cfg.Keep, ReadOnly: cfg.ReadOnly, Timeout: cfg.BackendTimeout}
	store, err := open(u, o)
	if err != nil {
		return nil, err
	}

	b := lease.New(store, o)
	if !cfg.KeepLayout { // a large old file takes longer than the timeout of the first request
		lease.Upgrade(context.Background(), b)
	}
	return full.Of(b), nil
}

// urlOf returns the store's URL, by default that of the embedded store.
func urlOf(st config.Store) (*backends.URL, error) {
	if st.URL != "" {
		return backends.ParseURL(st.URL)
	}
	path, err := sqlite.DefaultPath(os.Getenv, os.Geteuid())
	return &backends.URL{Scheme: "sqlite", Path: path}, err
}

// storeFailure returns the text of an error. If a store is down, it says that first. Whether lockrun was reading the clock or
// taking the lease just then is only a detail.
func storeFailure(err error) string {
	failure, ofStore := errors.AsType[*backends.Error](err)
	if !ofStore || failure.Permanent || errors.Is(err, backends.ErrLocal) {
		return err.Error()
	}
	return "the store does not answer: " + err.Error()
}
