// Package run runs one run, from its request to its last event. It is the only code that does:
//
//	ask       name the run after its tick, request the lease, and wait for it     ask.go
//	hold      renew the lease, and tell the job when it has to stop               hold.go
//	work      let the job run                                                     job.go
//	judge     decide what the end means                                           ending.go
//	release   tell the stores                                                     release.go
//	events    say which hooks follow                                              events.go
//
// Only the [Job] differs. The command gives this package a process tree, package lock a Go function, and the simulator a
// simulated job. So the package knows nothing of flags, processes or printing, and it builds on every system.
package run

import (
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/catchup"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/client/storeset"
	"github.com/lockrun/lockrun/internal/full"
	"github.com/lockrun/lockrun/internal/snapshot"
)

// Run is one run. [New] makes it, and it is used once.
type Run struct {
	Spec   Spec
	Stores *storeset.Set

	// Replace these before the run begins. By default nobody listens, and there is no catch-up.
	Listener Listener
	Observer Observer
	Series   *catchup.Series // chooses the tick with --catch-up

	LiveOutput *LiveOutput // nil disables output snapshots

	// The rest is what the run has asked for, and what it got. Listeners and the job may read it.
	Request backends.Request
	Tick    holder.Tick   // zero without a schedule
	Store   full.Backend  // the stores that were asked, as one; nil if none could be opened
	Lease   *holder.Lease // nil if there is none
	Outage  error         // why the job runs without the lease of a backend
	Asked   time.Duration // how long the stores took to grant or refuse, waiting included

	clock    Clock
	shutdown Shutdown

	panicked    bool    // a store has a bug, and must not be used again
	unanswered  bool    // the run has given up on a store
	emitted     []Event // of the outcome, so far
	foundCrash  atomic.Bool
	stopRequest atomic.Pointer[string] // who has asked the job to stop
	wasFailed   func() bool            // see startHealthCheck; nil if nobody hears of a recovery
	snapshots   *snapshot.Writer       // nil unless the job has started with LiveOutput
}

// Clock returns the time on the clock of the lease's deadlines, like boottime.Now.
type Clock func() time.Duration

// New returns a run that has done nothing yet.
func New(spec Spec, stores *storeset.Set, clock Clock, shutdown Shutdown) *Run {
	return &Run{
		Spec: spec, Stores: stores, Listener: Silent{}, Observer: Silent{},
		Request: spec.request(), clock: clock, shutdown: shutdown,
	}
}

// Do runs the job under the lease, or says why not.
func (r *Run) Do(job Job) (e Ending) {
	if err := job.Check(); err != nil {
		return r.conclude(r.cannotStart(err))
	}
	if err := r.Ask(job); err != nil {
		return r.Refused(err)
	}

	// Once hold has begun, a late lease tells the job to stop. A quick renewal must not hide that, and let the job start.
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

// Overdue reports whether a job would have to be stopped as soon as it starts: the lease is lost, or this process was frozen.
func (r *Run) Overdue() bool { return r.Lease != nil && r.Lease.Overdue() }

// Close closes the stores, unless one has panicked: that may have left a mutex locked. It releases nothing.
func (r *Run) Close() {
	switch {
	case r.panicked, r.Lease != nil && r.Lease.Panicked():
	case r.unanswered: // a goodbye may hang as well, and the run has used up its time
		go r.Stores.Close()
	default:
		_ = r.Stores.Close() // all that matters has been answered
	}
}
