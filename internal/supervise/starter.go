//go:build unix

package supervise

import "sync"

// Starter starts jobs. It can start the guard and the gate of the first one ahead of time, while the store is asked.
// The zero value is ready, and any goroutine may use it.
type Starter struct {
	mu       sync.Mutex
	prepared *helpers
	used     bool // a running job would count new helpers as its processes
}

// Prepare starts the helper processes in the background, unless they are there. Start or Discard must follow.
func (s *Starter) Prepare() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.prepared == nil && !s.used {
		s.prepared = startHelpers()
	}
}

// PrepareIfIdle is Prepare for a run that may well be skipped. On a busy host it does nothing, because the work would
// only slow the other contenders.
func (s *Starter) PrepareIfIdle() {
	if !hostIsBusy() {
		s.Prepare()
	}
}

// Discard undoes Prepare. It does not touch a job that was started.
func (s *Starter) Discard() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.prepared != nil {
		s.prepared.discard()
		s.prepared = nil
	}
}

// take returns helpers that are ready. It starts new ones if the prepared ones were killed during a long wait.
func (s *Starter) take() (*helpers, error) {
	s.mu.Lock()
	h := s.prepared
	s.prepared = nil
	s.used = true
	s.mu.Unlock()

	if h != nil && h.awaitReady() == nil {
		return h, nil
	}

	h = startHelpers()
	return h, h.awaitReady()
}

// helpers are the two processes that one job needs.
type helpers struct {
	started     <-chan struct{} // closed when the other fields are set
	guard, gate helper
	err         error
}

func startHelpers() *helpers {
	h := new(helpers)
	h.started = onLastingThread(func() {
		adopts()

		h.guard, h.err = startGuard()
		if h.err == nil {
			h.gate, h.err = startGate()
		}
	})
	return h
}

// awaitReady discards both helpers if one of them fails.
func (h *helpers) awaitReady() error {
	<-h.started

	err := h.err
	if err == nil {
		err = h.guard.awaitReady()
	}
	if err == nil {
		err = h.gate.awaitReady()
	}

	if err != nil {
		h.discard()
	}
	return err
}

func (h *helpers) discard() {
	<-h.started
	h.guard.discard()
	h.gate.discard()
}
