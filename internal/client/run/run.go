// Package run implements the life cycle of one run, from the request for its lease to its last
// event:
//
//	ask       resolve the tick, request the lease, and wait for it    acquire.go
//	hold      renew the lease, and pass its deadlines to the job      hold.go
//	work      run the job                                             job.go
//	classify  determine the outcome                                   ending.go
//	release   record the result, and release the lease                release.go
//	events    emit the events that trigger hooks                      events.go
//
// All callers share this code, and differ only in the [Job]: a process tree for the command, a Go
// function for package lock, and a simulated job for the simulator. The package therefore does not
// deal with flags, processes or printing, and builds on every platform.
package run

import (
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/core/snapshot"
)

// Run is a single execution of a job under a lease. Create it with [New], and do not reuse it.
type Run struct {
	Spec   Spec
	Stores *storeset.Set

	// Set these optional fields before the run begins. By default, events are discarded and
	// catch-up is disabled.
	Listener Listener
	Observer Observer
	Series   *catchup.Series // chooses the tick with --catch-up

	LiveOutput *LiveOutput // nil disables output snapshots

	// The run fills in the following fields while it acquires the lease. Listeners and the job may
	// read them.
	Request backends.Request
	Tick    holder.Tick   // zero if the job has no schedule
	Store   core.Backend  // the stores in use, combined into one backend; nil if none could be opened
	Lease   *holder.Lease // nil if the run has no lease
	Outage  error         // the store failure that made the job run without one of its backends
	Asked   time.Duration // the time until the lease was granted or refused, including any wait

	clock    Clock
	shutdown Shutdown

	panicked    bool                   // a store client panicked, and must not be used again
	unanswered  bool                   // the run has given up on a store
	emitted     []Event                // the outcome events that have already been emitted
	foundPause  atomic.Bool            // the run has reported that crashes paused the job
	stopRequest atomic.Pointer[string] // describes who requested that the job stop
	wasFailed   func() bool            // waits for the result of startHealthCheck; nil if no check was started
	snapshots   *snapshot.Writer       // nil unless the job has started with LiveOutput
}

// Clock returns the current time on the clock used for lease deadlines, normally boottime.Now.
type Clock func() time.Duration

// New returns a Run for spec. It does not contact the stores.
func New(spec Spec, stores *storeset.Set, clock Clock, shutdown Shutdown) *Run {
	return &Run{
		Spec: spec, Stores: stores, Listener: Silent{}, Observer: Silent{},
		Request: spec.request(), clock: clock, shutdown: shutdown,
	}
}

// Do acquires the lease, runs the job and releases the lease. If the job did not run, the Ending
// gives the reason.
func (r *Run) Do(job Job) (e Ending) {
	if err := job.Check(); err != nil {
		return r.conclude(r.cannotStart(err))
	}
	if err := r.Ask(job); err != nil {
		return r.Refused(err)
	}

	// Do not start the job if the lease is already about to expire, for example after a slow
	// response from the store.
	//
	// Checking only after r.hold has started the renewals would be a race: r.hold could cancel the
	// job because the lease is expiring, a renewal could then succeed, and the check would let the
	// cancelled job start.
	cameLate := r.Overdue()

	hold := r.hold(job)
	defer hold.cancel()

	r.startHealthCheck()

	started := func() {
		r.started()
		r.startSnapshots()
	}
	ended := func(result Result) {
		r.stopSnapshots()
		hold.settle()
		e = r.conclude(r.release(r.classify(result)))
	}

	if cameLate || r.Overdue() {
		ended(Result{Cause: LeaseLost})
	} else {
		job.Work(started, ended)
	}

	r.finishSnapshots(e)
	return e
}

// Overdue reports whether it is too late to start the job, because the lease is lost or about to
// expire. That can happen if the store responded slowly or this process was frozen.
func (r *Run) Overdue() bool { return r.Lease != nil && r.Lease.Overdue() }

// Close closes the stores without releasing any lease. It does nothing after a store client has
// panicked, because the panic may have left a mutex locked.
func (r *Run) Close() {
	switch {
	case r.panicked, r.Lease != nil && r.Lease.Panicked():
	case r.unanswered: // do not wait: closing an unresponsive store may hang, and the timeout is used up
		go r.Stores.Close()
	default:
		_ = r.Stores.Close() // ignore the error: all important requests have completed
	}
}
