package storeset

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/retry"
)

// StopRequest says which jobs to stop.
type StopRequest struct {
	Key    string
	Token  int64 // the fencing token of the run to stop, or 0 for all runs of the key
	Reason string
	Wait   time.Duration
	Asked  func(job backends.State) // if not nil, called for each job that was sent a stop request
}

// Fate is what became of a job that was asked to stop.
type Fate int

// Only Ended and Crashed guarantee that the job is no longer running.
const (
	Running     Fate = iota // the job was still running when the wait ended
	Unstoppable             // the holder does not check for stop requests
	Vanished                // the lease is missing from the store, but no record shows that the job ended
	Unlocked                // an operator broke the lease during the wait
	Crashed
	Ended
)

// Stopped is the result of a stop request for one job.
type Stopped struct {
	Job    backends.State
	Fate   Fate
	Reason string // the reason in the job's record
}

// Stop sends a stop request to the holders of a key, and waits for their jobs to end. It lists the
// holders in all stores before sending any request, to avoid stopping a new run that acquires the
// key in the meantime.
//
// Stop returns the jobs that were sent a request, even if it also returns an error because a
// required store is unavailable. If no job is running, it returns ErrNotHeld.
func (s *Set) Stop(ctx context.Context, r StopRequest) ([]Stopped, error) {
	v := s.Visit(Backend)

	var asked []runLeases
	for _, h := range v.holders(ctx, r.Key, r.Token) {
		h = slices.DeleteFunc(h, func(l lease) bool { return l.Ended })
		if v.askToStop(ctx, h, r.Reason) {
			asked = append(asked, h)
		}
	}
	if len(asked) == 0 && v.Err() == nil {
		return nil, backends.ErrNotHeld
	}

	waitCtx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()

	var all []Stopped
	for _, h := range asked {
		if !h[0].Stoppable {
			all = append(all, Stopped{Job: h[0].State, Fate: Unstoppable})
			continue
		}

		if r.Asked != nil {
			r.Asked(h[0].State)
		}
		all = append(all, s.awaitStop(ctx, waitCtx, h))
	}

	return all, v.Err()
}

// askToStop writes the stop request to the first available store. One store is enough, because the
// lease holder watches all of its stores.
//
// It returns false if no store responds, or if the store reports that the lease is not held. The
// latter happens when the job has just ended, or when the run is still acquiring its leases.
func (v *Visit) askToStop(ctx context.Context, h runLeases, reason string) (asked bool) {
	for _, l := range h {
		tries := 0
		request := func(b core.Backend) error {
			return v.set.retry(ctx, func(ctx context.Context) error {
				_, err := b.RequestStop(ctx, l.Key, l.Token, reason)
				tries++
				asked = err == nil || tries > 1 // an earlier try whose response was lost may have stopped the job
				return answered(err)
			})
		}

		if v.Ask(l.member, request) {
			return asked
		}
	}
	return false
}

// awaitStop waits for a record that shows that the job has ended. A missing lease is not proof: if
// the store has lost the lease, the job continues until its next heartbeat and only then writes a
// record. awaitStop therefore waits up to one more TTL after the lease disappears.
func (s *Set) awaitStop(ctx, waitCtx context.Context, h runLeases) Stopped {
	ttl := h[0].ExpiresAt.Sub(*h[0].RenewedAt)

	var vanished time.Time
	for delays := pollDelays(); ; {
		now := s.fateOf(ctx, h)
		if now.Fate == Vanished && vanished.IsZero() {
			vanished = time.Now()
		}

		recordMayCome := now.Fate == Vanished && time.Since(vanished) < ttl
		open := now.Fate == Running || recordMayCome
		if !open || !retry.Sleep(waitCtx, delays.Next()) {
			return now
		}
	}
}

// fateOf determines whether the job that held the leases h is still running, and if not, how it
// ended. It queries the stores in order until it finds the job's lease or history record.
func (s *Set) fateOf(ctx context.Context, h runLeases) Stopped {
	job := Stopped{Job: h[0].State, Fate: Running}

	for _, l := range h {
		fate, reason, err := s.fateIn(ctx, l)
		if err != nil {
			continue
		}

		job.Fate, job.Reason = fate, reason
		if fate != Vanished {
			break
		}
	}

	return job
}

func (s *Set) fateIn(ctx context.Context, l lease) (_ Fate, reason string, _ error) {
	b, err := l.member.Open()
	if err != nil {
		return Running, "", err
	}

	states, err := retry.Within(ctx, s.Timeout, func(ctx context.Context) ([]backends.State, error) { return b.Status(ctx, l.Key) })
	live := func(s backends.State) bool { return s.State == backends.Held && s.Token == l.Token && !s.Ended }
	if err != nil || slices.ContainsFunc(states, live) {
		return Running, "", err
	}

	rec, err := s.recordOf(ctx, b, l)
	switch {
	case rec == nil:
		return Vanished, "", err
	case rec.Outcome == backends.Unlocked:
		return Unlocked, rec.Reason, nil
	case rec.Outcome == backends.Crashed:
		return Crashed, rec.Reason, nil
	}
	return Ended, rec.Reason, nil
}

// recordOf returns the record in b of the run that held lease l, or nil.
func (s *Set) recordOf(ctx context.Context, b core.Backend, l lease) (*backends.Record, error) {
	const latest = 64 // with multiple slots, other runs may have finished after this one

	records, err := retry.Within(ctx, s.Timeout, func(ctx context.Context) ([]backends.Record, error) {
		return b.History(ctx, backends.Query{Key: cmp.Or(l.Job, l.Key), Outcomes: backends.Runs, Limit: latest})
	})

	// A run can lock additional keys (--with), but is recorded only under its main key. For a lease
	// on an additional key, l.Job names that main key, and the record is matched by owner instead
	// of by token.
	for _, r := range records {
		if (l.Job == "" && r.Token == l.Token) || (l.Job != "" && holder.AdditionalOwner(r.Owner, l.Key) == l.Owner) {
			return &r, nil
		}
	}
	return nil, err
}
