package lease

import (
	"sync"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
)

// spare is a second backend for the same store, with its own connection. It is open only while a
// slow lease release is being retried on it (see hedge.go). Concurrent releases share it, so that a
// program with many leases does not flood a slow server with connections.
type spare struct {
	open    reopen.Func // nil if the store cannot be opened again
	options backends.Options

	mu      sync.Mutex
	backend *backend
	users   int
}

// SetReopen lets reopen.Enable supply the function that opens a second connection to the store.
func (p public) SetReopen(open reopen.Func) { p.spare.open = open }

// get returns the second connection to the store, opening it if necessary. If get succeeds, the
// caller must call put.
func (s *spare) get() (*backend, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.users == 0 {
		store, err := s.open()
		if err != nil {
			return nil, err
		}
		s.backend = newBackend(store, s.options)
	}

	s.users++
	return s.backend, nil
}

// put releases the backend that get returned. When no users remain, the backend is closed rather
// than kept, because an idle connection could be dead by the time it is needed again.
func (s *spare) put() {
	var unused *backend

	s.mu.Lock()
	s.users--
	if s.users == 0 {
		unused, s.backend = s.backend, nil
	}
	s.mu.Unlock()

	if unused != nil {
		_ = unused.Close() // an error here cannot affect the completed release
	}
}
