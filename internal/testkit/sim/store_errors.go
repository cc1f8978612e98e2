package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// A store may be up, and still serve nobody. Its error then sounds as if it would last, and yet it ends by itself. This file has
// those errors, draws them, and judges how long a run waits through one.

// Complaint is what a store says during an [Outage].
type Complaint string

// All but Quota sound permanent.
const (
	Login       Complaint = "login"       // its password has changed
	Rights      Complaint = "rights"      // with ReadOnly, only the right to write is missing
	Certificate Complaint = "certificate" // it has expired
	Starting    Complaint = "starting"    // it has not loaded its users, roles and tables yet, and denies any of them
	Quota       Complaint = "quota"       // it asks for fewer requests
)

var (
	errLogin       = error(&backends.Error{Err: backends.ErrLogin, Permanent: true})
	errRights      = backends.Permanent("permission denied", "")
	errCertificate = backends.Permanent("the certificate has expired", "")
	errMissing     = backends.Permanent("the table does not exist", "")
	errQuota       = error(&backends.Error{Err: backends.InWords("the quota is used up", backends.ErrThrottled)})

	wrongAnswers = []error{errLogin, errRights, errCertificate, errMissing}
)

// answer returns the error for one request.
func (c Complaint) answer(random *rand.Rand) error {
	switch c {
	case Login:
		return errLogin
	case Rights:
		return errRights
	case Certificate:
		return errCertificate
	case Starting:
		return pick(random, errLogin, errRights, errMissing)
	case Quota:
		return errQuota
	}
	return errors.New("the plan has an unknown complaint")
}

// soundsPermanent reports whether the store's answers are errors that are no outage.
func (o Outage) soundsPermanent() bool { return o.Says != "" && o.Says != Quota }

// complaining returns the outage with some complaint.
func (d *drawing) complaining(o Outage) Outage {
	o.Says, o.Silent = pick(d.Rand, Login, Rights, Rights, Certificate, Quota), false
	o.ReadOnly = (o.Says == Rights || o.Says == Quota) && d.either()
	return o
}

// restart draws an outage after which the store gives wrong answers for a moment.
func (d *drawing) restart(o Outage) {
	d.add(o)
	d.add(Outage{At: o.At + o.For, Store: o.Store, For: d.upTo(pick(d.Rand, time.Second, 15*time.Second)), Says: Starting})
}

// errorTime is what the manual gives a store for an error that is no outage.
const errorTime = 2 * time.Minute

// noteWrongAnswer notes such an error. Answers that are less than a reserve's pause apart may be taken for one error.
func (p *process) noteWrongAnswer() {
	if p.wrong.from == never || now() > p.wrong.to+reserveDelay {
		p.wrong.from = now()
	}
	p.wrong.to = now()
}

// awaitsError reports whether the run is to wait through such an error even at its first request.
func (w *world) awaitsError(r *run) bool { return (r.Standby > 0 || r.CatchUp > 0) && !w.mayGoOn(r) }

// errorWaitEnds returns until when a run must have waited whose last requests have met such an error. outageEnds is the same for
// a store that is down.
func (w *world) errorWaitEnds(r *run, outageEnds time.Duration) time.Duration {
	sameTry := len(r.keyNames()) > 1 && r.wrong.from-r.troubledAt < w.reaction() // the requests for its keys go out together
	wasDown := len(w.plan.Stores) == 1 && len(r.mishaps) == 0 && r.troubledAt < r.wrong.from && !sameTry
	waitsAlready := wasDown || r.waitingAt != never || r.storeDownAt != never

	end := r.life.from
	switch {
	case w.awaitsError(r):
		end = r.nextTick()
	case waitsAlready:
		end = outageEnds
	}
	return min(end, r.wrong.from+errorTime)
}

// judgeLastingError checks that a run gives up if its main store keeps such an error. It may be a mistake, and a person has to
// hear of that.
func (w *world) judgeLastingError(r *run) {
	if w.mayGoOn(r) || len(r.mishaps) > 0 {
		return
	}

	for _, o := range w.outages {
		met := max(o.At, r.life.from)
		due := met + errorTime + reserveDelay + 2*faultLasts // a reserve notices it late
		lasts := span{met, due}

		hidden := func(other Outage) bool { return other != o && lasts.meets(span{other.At, other.At + other.For}) }
		if o.Store != 0 || !o.soundsPermanent() || o.ReadOnly || o.At+o.For < due || slices.ContainsFunc(w.outages, hidden) {
			continue
		}

		if r.asking().has(met + errorTime/2) {
			w.reach("a run waits through a lasting error")
		}
		if r.asking().has(due) {
			w.violate(AwaitsStore, "%s still waits at %v, although its store has said %q since %v", r.name, due, o.Says, met)
		}
	}
}
