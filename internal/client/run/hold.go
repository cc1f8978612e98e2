package run

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// hold is the background work that keeps a lease.
type hold struct {
	timer  *time.Timer   // starts it; nil unless Spec.KeepAfter delays that
	begun  chan struct{} // closed when the timer has done so
	finish func()        // nil until it has begun
}

// hold renews the lease, if there is one, and tells the job what becomes of it.
func (r *Run) hold(job Job) *hold {
	h := &hold{}
	if r.Lease == nil {
		return h
	}

	keep := func() { h.finish = r.Lease.Keep(r.leaseListener(job)) }
	if r.Spec.KeepAfter == 0 {
		keep()
		return h
	}

	h.begun = make(chan struct{})
	h.timer = time.AfterFunc(min(r.Spec.KeepAfter, r.Lease.Deadlines().Stop-r.clock()), func() {
		defer close(h.begun)
		keep()
	})
	return h
}

// settle returns when the background work has begun, or never will. It must come before the release.
func (h *hold) settle() {
	if h.timer != nil && !h.timer.Stop() {
		<-h.begun
	}
}

// cancel ends the background work. It must come after the release.
func (h *hold) cancel() {
	if h.finish != nil {
		h.finish()
	}
}

func (r *Run) leaseListener(job Job) holder.Listener {
	l := holder.Listener{
		Stop: func(reason string) {
			r.stopRequest.Store(&reason)
			job.Stop(StopAsked, errors.New(reason))
		},
		State: func(s holder.State, cause error) {
			switch {
			case s != holder.Lost:
			case r.Spec.ContinueIfLost:
				job.Stop(NoNewStart, cause)
				r.Observer.Event(EventLost, r.record(backends.Lost, cause.Error()))
			default:
				job.Stop(LeaseLost, cause)
			}

			r.Listener.Renewal(s, cause)
		},
	}

	if !r.Spec.ContinueIfLost {
		l.Deadlines = job.Deadlines
	}
	return l
}
