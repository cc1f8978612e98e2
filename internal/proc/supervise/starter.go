//go:build unix

package supervise

import (
	"sync"
	"syscall"

	"github.com/lockrun/lockrun/internal/proc/guard"
)

// Starter starts jobs, one at a time. To save time, it can start a job's helper processes (the
// guard and the gate) while the lease is still being acquired. The zero value is ready to use, and
// is safe for concurrent use.
type Starter struct {
	mu       sync.Mutex
	prepared *helpers
	running  bool               // a job is running, so new helpers would be mistaken for its processes
	orders   *guard.CrashOrders // nil if there are none
	retired  helper             // the previous job's guard, kept to release the lease if lockrun dies
	killed   int                // PID of the retired guard that Close must reap, or 0
}

// Prepare starts the helper processes in the background, unless they are already running. The
// caller must later call Start or Discard.
func (s *Starter) Prepare() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.prepared == nil && !s.running {
		s.prepared = startHelpers(s.orders)
	}
}

// SetCrashOrders gives the guard (watchdog) process instructions to follow if lockrun dies, such as
// which lease to release. They remain in effect until Discard is called, even while no job is
// running.
//
// If lockrun dies, the guard first verifies that all of the job's processes are dead. The guard is
// the same binary as lockrun, and goes on to run the main function, which gets `text` from
// [guard.Orders] and carries it out.
//
// SetCrashOrders does nothing on systems that cannot list all of a job's processes.
func (s *Starter) SetCrashOrders(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	unchanged := s.orders != nil && s.orders.Text == text
	if text == "" || s.running || unchanged {
		return
	}

	s.orders = newCrashOrders(text)
	if s.orders != nil && s.prepared != nil {
		s.prepared.setCrashOrders(*s.orders)
	}
}

// newCrashOrders prepares the cleanup that the guard process performs if lockrun dies. `text` holds
// the instructions, such as which lease to release, and newCrashOrders adds the working directory
// and environment. It returns nil if the result is too large to send, or if this system cannot list
// all of a job's processes.
func newCrashOrders(text string) *guard.CrashOrders {
	if !seesAll() {
		return nil
	}

	dir, _ := syscall.Getwd() // ignore the error: relative paths are already unusable in a deleted directory
	orders := &guard.CrashOrders{Text: text, Dir: dir, Env: syscall.Environ()}
	if !orders.Fits() {
		return nil
	}
	return orders
}

// Discard kills any idle helper processes and clears the instructions set by SetCrashOrders. It
// does not affect a running job. Call Close afterwards.
func (s *Starter) Discard() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.prepared != nil {
		s.prepared.discard()
	}
	if s.retired.pid != 0 {
		s.retired.kill()
		s.killed = s.retired.pid
	}
	s.prepared, s.retired, s.orders = nil, helper{}, nil
}

// Close reaps the finished job's guard, which Discard has killed. The guard takes a noticeable part
// of a short run to exit, so the caller should do its remaining work first.
func (s *Starter) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.killed != 0 {
		wait4(s.killed, nil, 0)
		s.killed = 0
	}
}

// take returns helper processes that are ready to start a job. It uses the helpers from Prepare if
// they are still alive, and otherwise starts new helpers.
func (s *Starter) take() (*helpers, error) {
	s.mu.Lock()
	h, retired, orders := s.prepared, s.retired, s.orders
	s.prepared, s.retired, s.running = nil, helper{}, true
	s.mu.Unlock()

	defer retired.discard() // kill the previous job's guard, which could release the new job's lease if lockrun crashed

	if h != nil && h.awaitReady() == nil {
		return h, nil
	}

	h = startHelpers(orders)
	return h, h.awaitReady()
}

func (s *Starter) currentCrashOrders() *guard.CrashOrders {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.orders
}

// retire records that the job has finished. It keeps the job's guard process g alive until the next
// Start or Discard, so that the guard can still release the lease if lockrun dies. g is the zero
// value if there is no guard to keep.
func (s *Starter) retire(g helper) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.retired, s.running = g, false
}

// helpers holds a job's two helper processes: the guard (a watchdog) and the gate (which execs the
// command).
type helpers struct {
	started     <-chan struct{} // closed when the other fields are set
	guard, gate helper
	err         error
}

func startHelpers(orders *guard.CrashOrders) *helpers {
	h := new(helpers)
	h.started = onPermanentThread(func() {
		adopts()

		h.guard, h.err = startGuard(orders)
		if h.err == nil {
			h.gate, h.err = startGate()
		}
	})
	return h
}

// setCrashOrders sends the guard its instructions for cleaning up if lockrun dies. They are sent in
// the background, once the guard has started.
func (h *helpers) setCrashOrders(orders guard.CrashOrders) {
	h.started = onPermanentThread(func() {
		if h.err == nil {
			h.err = h.guard.SetCrashOrders(orders)
		}
	})
}

// awaitReady waits until both helper processes are ready. If either fails, it kills both.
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
