// Package storeset has the stores of one job as one value: its backends, its record store and its fallback. No command
// makes a list of its own.
//
// The operator's operations are here too, so that they agree. Each looks at all stores before it stops or removes
// anything. visit.go has the rule for a store that is down, and identity.go says when two stores speak of the same run.
//
// The package knows nothing of options, messages or drivers, and asks one store at a time. So a simulator can run it.
package storeset

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/panics"
)

// Role is what a store does for a job. Roles can be combined with |.
type Role uint8

// The roles follow the options that name the store.
const (
	Backend  Role = 1 << iota // a run needs its lease
	Record                    // it gets a copy of each record
	Fallback                  // a run takes its lease too, and goes on with that alone if a backend is down

	Leases = Backend | Fallback
	Any    = Backend | Record | Fallback
)

// Member is one store of a job. A store with two roles is one member.
type Member struct {
	Roles    Role
	Shown    string // names it if it cannot be opened
	Place    string // which store it is, however its URL is written; "" leaves that to its name
	Embedded bool   // it is the default store of this host and user

	KeepsOldVersions bool // an overwritten document still takes up space on its server

	open    func() (full.Backend, error)
	mu      sync.Mutex
	backend full.Backend
}

// Lazy returns a member that is opened when it is first needed.
func Lazy(roles Role, open func() (full.Backend, error)) *Member {
	return &Member{Roles: roles, open: open}
}

// Opened returns a member for a store that is open already.
func Opened(roles Role, b full.Backend) *Member {
	return &Member{Roles: roles, backend: b}
}

// Is reports whether the member has one of these roles.
func (m *Member) Is(roles Role) bool { return m.Roles&roles != 0 }

// Open returns the store. After a failure, the next call tries again. [Set.Close] closes it.
func (m *Member) Open() (full.Backend, error) {
	if b := m.opened(); b != nil {
		return b, nil
	}

	b, err := m.open() // without the mutex: it may hang, and Close must not wait for it
	if err != nil {
		return nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	if m.backend != nil {
		_ = b.Close() // another call was faster, and this one was never used
	} else {
		m.backend = b
	}
	return m.backend, nil
}

// closeForNow closes a store that can be opened again.
func (m *Member) closeForNow() {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.open != nil && m.backend != nil {
		go holder.Close(m.backend)
		m.backend = nil
	}
}

// standInFor narrows a fallback to what belongs to main.
func (m *Member) standInFor(main *Member) {
	if m.backend != nil {
		m.backend = fallbackOf(main, m.backend)
		return
	}

	whole := m.open
	m.open = func() (full.Backend, error) {
		b, err := whole()
		if err != nil {
			return nil, err
		}
		return fallbackOf(main, b), nil
	}
}

func (m *Member) opened() full.Backend {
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

// Set is the stores of a job.
type Set struct {
	Members []*Member     // the backends in their order, then the record store, then the fallback
	Timeout time.Duration // of one request

	// LeftOut hears of a store that is down, if the operation can do without it. It may be nil.
	LeftOut func(m *Member, why error)

	// Skipped hears of a key that a listing leaves out, because a newer release wrote it. It may be nil.
	Skipped func(key string, why error)
}

// New returns the set of these members, with the default timeout. The first one must be a backend.
func New(members ...*Member) *Set {
	s := &Set{Timeout: backends.DefaultTimeout}
	for _, m := range members {
		s.Add(m)
	}

	return s
}

// Add appends a member. From then on, a fallback shows only what belongs to the main store. One that is the record store
// too stays whole, as any record store does.
func (s *Set) Add(m *Member) {
	s.Members = append(s.Members, m)
	if m.Roles == Fallback {
		m.standInFor(s.Main())
	}
}

// Main returns the first backend, which gives a run its token.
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

// Check opens all members, which does not use the network, and returns the first mistake in a URL. A member that cannot
// be opened for another reason counts as down when it is asked.
func (s *Set) Check() error {
	for _, m := range s.Members {
		_, err := m.Open()
		if errors.As(err, new(*backends.UsageError)) {
			return err
		}
	}

	return nil
}

// closeTime is how long Close waits for a client library that hangs.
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
