package run

import (
	"errors"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
)

// hold controls the goroutines that renew a lease in the background.
type hold struct {
	timer  *time.Timer   // starts the renewals after Spec.KeepAfter; nil if they start immediately
	begun  chan struct{} // closed once the timer has started the renewals
	finish func()        // stops the goroutines; nil until they have started
}

// hold starts renewing the lease, if there is one, and notifies job of new deadlines, stop requests
// and the loss of the lease.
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

// settle must be called before releasing the lease, so that renewals delayed by Spec.KeepAfter
// cannot start during the release. It stops h.timer or, if the timer has already fired, waits until
// the renewals have started.
func (h *hold) settle() {
	if h.timer != nil && !h.timer.Stop() {
		<-h.begun
	}
}

// cancel stops the background goroutines. Call it after the release.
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
