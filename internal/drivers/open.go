package drivers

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
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/config"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
	"github.com/lockrun/lockrun/internal/storekit/secret"
	"github.com/lockrun/lockrun/internal/storekit/urlparams"
	"github.com/lockrun/lockrun/lease"
)

// Opener opens the store cfg.Backends[0] without using the network. Tests substitute their own
// Opener.
type Opener func(cfg *config.Config) (core.Backend, error)

// Stores returns the set of stores that cfg names. Each store is opened on first use.
func (open Opener) Stores(cfg *config.Config) *storeset.Set {
	set := &storeset.Set{Timeout: cfg.BackendTimeout}
	add := func(st config.Store, roles storeset.Role) {
		m := storeset.Lazy(roles, func() (core.Backend, error) { return open.One(cfg, st) })
		m.Shown, m.Embedded = backends.Redact(st.URL), st.URL == ""
		if m.Embedded {
			m.Shown = "sqlite"
		}
		if u, err := urlOf(st); err == nil { // an invalid URL is reported when the store is opened
			m.Place = urlparams.Place(u)
			m.KeepsOldVersions = slices.Contains(keepOldVersions, u.Scheme)
		}
		set.Add(m)
	}

	for _, st := range cfg.Backends {
		add(st, storeset.Backend)
	}

	record, fallback := cfg.Record, cfg.Fallback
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

// One opens st with the settings in cfg.
func (open Opener) One(cfg *config.Config, st config.Store) (core.Backend, error) {
	alone := *cfg
	alone.Backends, alone.Record, alone.Fallback = []config.Store{st}, nil, nil

	return open(&alone)
}

// Open is the Opener of the lockrun command. An error about an invalid URL includes where the URL
// was set.
func Open(cfg *config.Config) (_ core.Backend, err error) {
	st := cfg.Backends[0]
	defer func() {
		if st.From != "" && errors.As(err, new(*backends.UsageError)) {
			err = fmt.Errorf("%s: %w", st.From, err)
		}
	}()
	u, err := urlOf(st)
	if err != nil {
		return nil, err
	}
	open, err := driverOf(u)
	if err != nil {
		return nil, err
	}
	if !u.HasPassword {
		u.Password = st.Password
		u.PasswordFile = st.PasswordFile
	}
	secret.SetOrigin(u, st.Origin())

	o := backends.Options{Keep: cfg.Keep, ReadOnly: cfg.ReadOnly, NoCreate: cfg.NoCreate, Timeout: cfg.BackendTimeout}
	store, again, err := reopen.Open(open, u, o)
	if err != nil {
		return nil, err
	}

	b := reopen.Enable(lease.New(store, o), again)
	if !cfg.KeepLayout { // migrating a large file could exceed the first request's timeout
		lease.Upgrade(context.Background(), b)
	}
	return core.Of(b), nil
}

// CheckURL returns the error with which [Open] would reject the syntax or scheme of st.URL. It does
// not call the driver, which reads files that may exist only on other hosts.
func CheckURL(st config.Store) error {
	u, err := backends.ParseURL(st.URL)
	if err == nil {
		_, err = driverOf(u)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", st.From, err)
	}
	return nil
}

func driverOf(u *backends.URL) (backends.OpenFunc, error) {
	open, ok := ByScheme[u.Scheme]
	if !ok {
		return nil, &backends.UsageError{
			What: u.String(), Why: "unknown store type " + u.Scheme,
			Remedy: "use one of " + strings.Join(slices.Sorted(maps.Keys(ByScheme)), ", "),
		}
	}
	return open, nil
}

// urlOf returns the parsed URL of st, which defaults to the embedded store.
func urlOf(st config.Store) (*backends.URL, error) {
	if st.URL != "" {
		return backends.ParseURL(st.URL)
	}
	path, err := sqlite.DefaultPath(os.Getenv, os.Geteuid())
	return &backends.URL{Scheme: "sqlite", Path: path}, err
}
