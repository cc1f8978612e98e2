package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/storekit/httpclient"
	"github.com/lockrun/lockrun/internal/storekit/reword"
)

// A store may be up and still reject every request, with an error that looks permanent but later
// clears. This file defines and generates those errors, and checks how long a run waits for one to
// clear.

// StoreError is the kind of error that a store returns during an [Outage].
type StoreError string

// All errors but Quota look permanent to the client.
const (
	Login       StoreError = "login"       // the password has changed
	Rights      StoreError = "rights"      // permission denied; with ReadOnly, only for writes
	Certificate StoreError = "certificate" // the certificate has expired
	Starting    StoreError = "starting"    // users, roles and tables are not loaded yet
	Quota       StoreError = "quota"       // the store is throttling requests

	// Only scenarios use these errors, to which --on-unavailable does not apply.
	Outdated      StoreError = "outdated"      // the store needs lockrun migrate
	Misconfigured StoreError = "misconfigured" // a password file is missing on the host
)

var (
	errLogin         = error(&backends.Error{Err: backends.ErrLogin, Permanent: true})
	errPermission    = backends.Permanent("permission denied", "")
	errCertificate   = backends.Permanent("the certificate has expired", "")
	errMissing       = backends.Permanent("the table does not exist", "")
	errQuota         = error(&backends.Error{Err: reword.Wrap("the quota is used up", httpclient.ErrThrottled)})
	errOutdated      = error(&backends.Error{Err: backends.ErrVersion, Permanent: true})
	errMisconfigured = error(&backends.Error{Err: backends.ErrLocal, Permanent: true})

	permanentErrors = []error{errLogin, errPermission, errCertificate, errMissing, errOutdated, errMisconfigured}
)

// err returns the error for one request.
func (e StoreError) err(random *rand.Rand) error {
	switch e {
	case Login:
		return errLogin
	case Rights:
		return errPermission
	case Certificate:
		return errCertificate
	case Starting:
		return pick(random, errLogin, errPermission, errMissing)
	case Quota:
		return errQuota
	case Outdated:
		return errOutdated
	case Misconfigured:
		return errMisconfigured
	}
	return errors.New("the plan has an unknown complaint")
}

// soundsPermanent reports whether the store returns errors that clients classify as permanent.
func (o Outage) soundsPermanent() bool { return o.Says != "" && o.Says != Quota }

// withStoreError returns o with a random StoreError.
func (g *generator) withStoreError(o Outage) Outage {
	o.Says, o.Silent = pick(g.Rand, Login, Rights, Rights, Certificate, Quota), false
	o.ReadOnly = (o.Says == Rights || o.Says == Quota) && g.either()
	return o
}

// restart adds the outage o, followed by a short period of Starting errors.
func (g *generator) restart(o Outage) {
	g.add(o)
	g.add(Outage{At: o.At + o.For, Store: o.Store, For: g.upTo(pick(g.Rand, time.Second, 15*time.Second)), Says: Starting})
}

// errorTime is how long the manual lets a run wait for a permanent error to clear.
const errorTime = 2 * time.Minute

// recordPermanentError extends p.errorPeriod, or starts a new period. A run may treat errors as one
// if they are closer together than a reserve standby's polling interval.
func (p *process) recordPermanentError() {
	if p.errorPeriod.from == never || now() > p.errorPeriod.to+reserveDelay {
		p.errorPeriod.from = now()
	}
	p.errorPeriod.to = now()
}

// awaitsError reports whether r must wait for a permanent error to clear, even if its first request
// gets the error.
func (w *world) awaitsError(r *run) bool {
	return (r.Standby > 0 || r.CatchUp > 0) && !w.mayRunWithoutStore(r)
}

// errorWaitEnds returns the earliest time at which r may give up after a permanent error.
// outageEnds is the corresponding time for a store that is down.
func (w *world) errorWaitEnds(r *run, outageEnds time.Duration) time.Duration {
	sameTry := len(r.keyNames()) > 1 && r.errorPeriod.from-r.firstFaultAt < w.reaction() // the requests for all keys are sent concurrently
	wasDown := len(w.plan.Stores) == 1 && len(r.mishaps) == 0 && r.firstFaultAt < r.errorPeriod.from && !sameTry
	waitsAlready := wasDown || r.waitingAt != never || r.storeDownAt != never

	end := r.life.from
	switch {
	case w.awaitsError(r):
		end = r.nextTick()
	case waitsAlready:
		end = outageEnds
	}
	return min(end, r.errorPeriod.from+errorTime)
}

// checkLastingError checks that r gives up if its main store keeps returning a permanent error,
// because the cause may be a misconfiguration that someone must be alerted to.
func (w *world) checkLastingError(r *run) {
	if w.mayRunWithoutStore(r) || len(r.mishaps) > 0 {
		return
	}

	for _, o := range w.outages {
		met := max(o.At, r.life.from)
		due := met + errorTime + reserveDelay + 2*faultLasts // a reserve standby notices the error late
		lasts := span{met, due}

		hidden := func(other Outage) bool { return other != o && lasts.meets(span{other.At, other.At + other.For}) }
		if o.Store != 0 || !o.soundsPermanent() || o.ReadOnly || o.At+o.For < due || slices.ContainsFunc(w.outages, hidden) {
			continue
		}

		// A run whose key is paused in another store waits for that pause, not for the main store.
		paused := exemptIf(len(w.plan.Stores) > 1 && w.mayBePausedFor(r, lasts), pausedElsewhere)

		if paused == "" && r.acquiring().has(met+errorTime/2) {
			w.reach("a run waits through a lasting error")
		}
		if r.acquiring().has(due) {
			w.violateUnless([]exemption{paused}, AwaitsStore, "%s still waits at %v, although its store has returned a %q error since %v", r.name, due, o.Says, met)
		}
	}
}
