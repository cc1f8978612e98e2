package storeset

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/full"
)

// StopRequest says which jobs to stop.
type StopRequest struct {
	Key    string
	Token  int64 // 0: all runs of the key
	Reason string
	Wait   time.Duration
	Asked  func(job backends.State) // hears of each job that was asked; it may be nil
}

// Fate is what became of a job that was asked to stop.
type Fate int

// Only after Ended and Crashed is the job known to be gone.
const (
	Running     Fate = iota // when the wait was over
	Unstoppable             // it does not look for requests to stop
	Vanished                // the store has lost its lease, and no record says that it has ended
	Unlocked                // somebody broke its lease meanwhile
	Crashed
	Ended
)

// Stopped is a job with its fate.
type Stopped struct {
	Job    backends.State
	Fate   Fate
	Reason string // from its record
}

// Stop asks the holders of a key to stop their jobs, and waits until they have. It reads all stores first, so that it does
// not hit a successor. It returns the jobs that it has asked, also with an error, or ErrNotHeld. It needs the backends.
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

// askToStop leaves the request in the first store that answers, since the holder looks in all of them. It reports false if none
// does, or if that store knows of no job: it has just ended, or its run still lacks a key or a store.
func (v *Visit) askToStop(ctx context.Context, h runLeases, reason string) (asked bool) {
	for _, l := range h {
		tries := 0
		request := func(b full.Backend) error {
			return v.set.retry(ctx, func(ctx context.Context) error {
				_, err := b.RequestStop(ctx, l.Key, l.Token, reason)
				tries++
				asked = err == nil || tries > 1 // the job may have obeyed a try whose answer was lost
				return answered(err)
			})
		}

		if v.Ask(l.member, request) {
			return asked
		}
	}
	return false
}

// awaitStop waits for a record of the job. That its lease is gone proves nothing: if the store has lost it, the job runs
// on until its next heartbeat. Then it writes a record, so none is to be expected after one more TTL.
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
		if !open || !backends.Sleep(waitCtx, delays.Next()) {
			return now
		}
	}
}

// fateOf believes the first store that knows something about the job.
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
	const latest = 64 // with slots, others may have ended since

	b, err := l.member.Open()
	if err != nil {
		return Running, "", err
	}

	states, err := backends.Within(ctx, s.Timeout, func(ctx context.Context) ([]backends.State, error) { return b.Status(ctx, l.Key) })
	live := func(s backends.State) bool { return s.State == backends.Held && s.Token == l.Token && !s.Ended }
	if err != nil || slices.ContainsFunc(states, live) {
		return Running, "", err
	}

	// A further key has no records. The job's own key has that of the run.
	isRun := func(r backends.Record) bool {
		return (l.Job == "" && r.Token == l.Token) || (l.Job != "" && holder.AdditionalOwner(r.Owner, l.Key) == l.Owner)
	}

	records, err := backends.Within(ctx, s.Timeout, func(ctx context.Context) ([]backends.Record, error) {
		return b.History(ctx, backends.Query{Key: cmp.Or(l.Job, l.Key), Outcomes: backends.Runs, Limit: latest})
	})

	i := slices.IndexFunc(records, isRun)
	switch {
	case i < 0:
		return Vanished, "", err
	case records[i].Outcome == backends.Unlocked:
		return Unlocked, records[i].Reason, nil
	case records[i].Outcome == backends.Crashed:
		return Crashed, records[i].Reason, nil
	}
	return Ended, records[i].Reason, nil
}
