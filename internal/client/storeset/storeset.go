// Package storeset groups the stores that one job uses; see [Role] for their purposes. All commands
// access the stores through a [Set].
//
// The package also implements operator commands such as stop and unlock, so that they treat the
// stores consistently. Each command reads all stores before it stops or removes anything. visit.go
// handles unavailable stores, and identity.go matches a run across stores.
//
// So that simulation tests can run this package, it contacts one store at a time, and does not
// parse options, print messages or load drivers.
package storeset

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/sys/panics"
)

// Role is a bit mask that says how a job uses a store: to acquire leases (Backend), to keep a copy
// of its run history (Record), or to acquire a lease when a backend is unavailable (Fallback). One
// store can have several roles.
type Role uint8

// The roles that a store can have. Each role is configured by a separate option.
const (
	Backend  Role = 1 << iota // a run must acquire a lease from this store
	Record                    // the store receives a copy of each record
	Fallback                  // a run also acquires a lease here, and relies on it if a Backend store is unavailable

	Leases = Backend | Fallback
	Any    = Backend | Record | Fallback
)

// Member is one of a job's stores. A store that has several roles is represented by a single
// Member.
type Member struct {
	Roles    Role
	Shown    string // the name to display if the store cannot be opened
	Place    string // the store's identity, independent of how its URL is written; defaults to its name
	Embedded bool   // this is the default store for this host and user

	KeepsOldVersions bool // the store retains old versions, so overwriting a document does not free its space

	open    func() (core.Backend, error)
	mu      sync.Mutex
	backend core.Backend
}

// Lazy returns a member that is opened when it is first needed.
func Lazy(roles Role, open func() (core.Backend, error)) *Member {
	return &Member{Roles: roles, open: open}
}

// Opened returns a member for a store that is open already.
func Opened(roles Role, b core.Backend) *Member {
	return &Member{Roles: roles, backend: b}
}

// Is reports whether the member has one of these roles.
func (m *Member) Is(roles Role) bool { return m.Roles&roles != 0 }

// Open returns the store's client, creating it on first use. If that fails, the next call tries
// again. The client stays open until [Set.Close].
func (m *Member) Open() (core.Backend, error) {
	if b := m.opened(); b != nil {
		return b, nil
	}

	b, err := m.open() // do not hold the mutex: opening may hang, and must not block Close
	if err != nil {
		return nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.backend != nil {
		_ = b.Close() // a concurrent call opened the store first, so discard this unused client
	} else {
		m.backend = b
	}
	return m.backend, nil
}

// closeForNow closes the store until the next call to Open. It does nothing if the store cannot be
// reopened.
func (m *Member) closeForNow() {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.open != nil && m.backend != nil {
		go holder.Close(m.backend)
		m.backend = nil
	}
}

// standInFor makes m the fallback store for main, to be used when main is unavailable. Several main
// stores can share one fallback, so m is wrapped to expose only the keys that belong to main.
func (m *Member) standInFor(main *Member) {
	if m.backend != nil {
		m.backend = fallbackOf(main, m.backend)
		return
	}

	whole := m.open
	m.open = func() (core.Backend, error) {
		b, err := whole()
		if err != nil {
			return nil, err
		}
		return fallbackOf(main, b), nil
	}
}

func (m *Member) opened() core.Backend {
	m.mu.Lock()
	defer m.mu.Unlock()

	return m.backend
}

// Name returns the store's name for messages. It does not open the store.
func (m *Member) Name() string {
	if b := m.opened(); b != nil {
		return b.Name()
	}
	return m.Shown
}

// Set holds the stores of a job.
type Set struct {
	Members []*Member     // the backends in their order, then the record store, then the fallback
	Timeout time.Duration // the timeout of each request

	// LeftOut, if not nil, is called when an operation continues without an unavailable store.
	LeftOut func(m *Member, why error)

	// Skipped, if not nil, is called when a listing omits a key because the key's data requires a
	// newer version of lockrun.
	Skipped func(key string, why error)
}

// New returns a Set of the given stores, with the default timeout. The first member becomes the
// main store, so its Roles must include Backend.
func New(members ...*Member) *Set {
	s := &Set{Timeout: backends.DefaultTimeout}
	for _, m := range members {
		s.Add(m)
	}

	return s
}

// Add adds the store m to the set. Jobs with different main stores can share a fallback store, so
// if m is only a fallback, Add wraps it to hide the keys that belong to main stores other than
// s.Main().
func (s *Set) Add(m *Member) {
	s.Members = append(s.Members, m)
	if m.Roles == Fallback {
		m.standInFor(s.Main())
	}
}

// Main returns the main store, which is the first backend and issues the run's fencing token.
func (s *Set) Main() *Member { return s.Members[0] }

// With returns the members that have one of these roles, in order.
func (s *Set) With(roles Role) []*Member {
	return slices.DeleteFunc(slices.Clone(s.Members), func(m *Member) bool { return !m.Is(roles) })
}

// One returns the first member that has this role, or nil.
func (s *Set) One(role Role) *Member {
	if all := s.With(role); len(all) > 0 {
		return all[0]
	}
	return nil
}

// Name returns the name of the main store.
func (s *Set) Name() string { return s.Main().Name() }

// Check validates the URL of each store by opening it, which does not use the network. If a store
// cannot be opened for another reason, Check ignores the error, and the store is treated as
// unavailable when it is used.
func (s *Set) Check() error {
	for _, m := range s.Members {
		if _, err := m.Open(); errors.As(err, new(*backends.UsageError)) {
			return err
		}
	}

	return nil
}

// closeTime is the timeout of Close, in case a store's client library hangs.
const closeTime = time.Second

// Close closes the members that are open. It releases no lease.
func (s *Set) Close() error {
	closed := make(chan error, 1)
	go func() {
		defer panics.Catch(func(bug error) { closed <- bug })

		var errs []error
		for _, m := range s.Members {
			if b := m.opened(); b != nil {
				errs = append(errs, b.Close())
			}
		}
		closed <- errors.Join(errs...)
	}()

	select {
	case err := <-closed:
		return err
	case <-time.After(closeTime):
		return errors.New("a store did not close in time")
	}
}
