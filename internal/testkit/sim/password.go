package sim

import (
	"slices"
	"time"

	"github.com/lockrun/lockrun/internal/storekit/backoff"
)

// A simulated client uses the real throttle for rejected passwords. It authenticates with every
// request, which is the worst case: a real client does so only on a new connection.

// These limits are from docs/security.md.
const (
	passwordAttempts = 3
	passwordWindow   = 2 * time.Minute
)

// reportAfterRejection is how long a holder whose password is rejected keeps reporting its result.
const reportAfterRejection = 250 * time.Second

// account is a client's authentication state for one server.
type account struct {
	throttle   backoff.Throttle
	rejections []time.Duration // since the password was last accepted
}

// rejectPassword records a rejection by the server, and checks that the client does not risk an
// account lockout.
func (c *connection) rejectPassword() {
	a := c.account
	a.throttle.Rejected()
	a.rejections = append(a.rejections, now())
	c.p.rejectedAt = append(c.p.rejectedAt, now())

	if n := len(a.rejections); n > passwordAttempts && now()-a.rejections[n-1-passwordAttempts] < passwordWindow {
		c.p.w.violate(NoLockout, "%s sends a rejected password at %v", c.p.name, a.rejections)
	}
}

// passwordHeldBack applies if the throttle may have kept r from reporting its result before another
// run got the lease. The server must have rejected the attempt that r makes just before a deadline,
// or a later attempt.
func (r *run) passwordHeldBack(granting span) exemption {
	const leadTime = 3 * time.Second

	// This is the earliest time at which the job can be stopped, because the last renewal was at
	// most one heartbeat before the first fault.
	firstDeadline := r.firstFaultAt - r.heartbeat() + r.TTL - r.grace() - 2*time.Second
	late := span{max(firstDeadline-leadTime, granting.from-passwordWindow), granting.to}

	return exemptIf(slices.ContainsFunc(r.rejectedAt, late.has), rejectedPassword)
}

// cutLockoutShort reports whether r was locked out too, and overran its wait limit to get the lease
// within two minutes of the password becoming valid again. The holder may then have had no chance
// to authenticate, so the passwordHeldBack exemption must not be used.
func (w *world) cutLockoutShort(r *run, granting span) bool {
	if len(r.rejectedAt) == 0 || len(r.mishaps) > 0 || r.Replace {
		return false
	}

	waitEnds := r.life.from + max(r.Wait, r.Standby)
	if w.awaitsError(r) {
		waitEnds = max(waitEnds, r.nextTick())
	}

	overran := granting.from-requestTimeout-w.reaction() > waitEnds
	endedRecently := func(o Outage) bool {
		return o.Says == Login && span{o.At, o.At + o.For + passwordWindow}.has(granting.to)
	}
	return overran && slices.ContainsFunc(w.outages, endedRecently)
}
