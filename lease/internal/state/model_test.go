package state

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
)

// model is the reference model. It tracks who holds the key using only the leases that were
// granted, and never reads the key's document.
type model struct {
	leases map[string]*modelLease // by owner
	slots  int
	last   int64           // highest token granted
	done   map[string]bool // run ids that have succeeded
}

type modelLease struct {
	token int64
	runID string
	until time.Time
}

// live returns the unexpired leases of all owners other than except.
func (m *model) live(now time.Time, except string) (all []*modelLease) {
	for owner, p := range m.leases {
		if owner != except && now.Before(p.until) {
			all = append(all, p)
		}
	}
	return all
}

// grant records a granted lease, or returns an error if the grant is unsafe.
func (m *model) grant(r backends.Request, l *Slot, now time.Time) error {
	if old := m.leases[r.Owner]; old != nil && now.Before(old.until) {
		if old.token != l.Token {
			return fmt.Errorf("a repeated request got token %d, want %d", l.Token, old.token)
		}
		old.until = now.Add(r.TTL)
		return nil
	}
	others := m.live(now, r.Owner)
	for _, p := range others {
		if r.RunID != "" && p.runID == r.RunID {
			return fmt.Errorf("run id %s runs twice", r.RunID)
		}
	}
	switch {
	case len(others) >= m.slots:
		return fmt.Errorf("%d others hold the key, and there are %d slots", len(others), m.slots)
	case l.Token <= m.last:
		return fmt.Errorf("token %d came after %d", l.Token, m.last)
	case m.done[r.RunID]:
		return fmt.Errorf("run id %s has succeeded before", r.RunID)
	}
	m.last = l.Token
	m.leases[r.Owner] = &modelLease{l.Token, r.RunID, now.Add(r.TTL)}
	return nil
}

// refuse returns an error if the refusal err is unjustified.
func (m *model) refuse(r backends.Request, err error, now time.Time) error {
	var held *backends.HeldError
	if errors.As(err, &held) && len(m.live(now, r.Owner)) == 0 {
		return fmt.Errorf("refused although nobody holds the key: %w", err)
	}
	if !errors.As(err, &held) && !m.done[r.RunID] {
		return fmt.Errorf("%s is wrongly reported as done: %w", r.RunID, err)
	}
	return nil
}

// checkHistory applies a sequence of requests chosen by the random source next, and returns the
// first violation that the model detects.
func checkHistory(next func(m int) int) error {
	d, _ := Decode("k", nil)
	m := &model{leases: map[string]*modelLease{}, slots: 1 + next(3), done: map[string]bool{}}
	var sent []backends.Request // earlier requests, replayed as late or duplicate ones
	for now := time.Duration(0); len(sent) < 60; now += time.Duration(next(40)) * time.Second {
		at := clock(now)
		var r backends.Request
		if len(sent) > 0 && next(2) == 0 {
			r = sent[next(len(sent))]
		} else {
			r = request([]string{"", "", "a", "b", "c"}[next(5)])
			r.Owner, r.Slots = fmt.Sprintf("%032x", len(sent)), m.slots
		}
		sent = append(sent, r)
		if err := step(d, m, r, next(6), at); err != nil {
			return fmt.Errorf("after %v: %w", now, err)
		}
		if next(10) == 0 { // all state must survive encoding
			var err error
			if d, err = Decode("k", d.Encode(at)); err != nil {
				return err
			}
		}
	}
	return nil
}

// step applies one acquire, renew, release or abandon request, and checks the result against the
// model.
func step(d *Document, m *model, r backends.Request, what int, at Moment) error {
	p := m.leases[r.Owner]
	switch {
	case what < 3 || p == nil:
		l, err := d.Acquire(r, backends.DefaultKeep, at)
		if err != nil {
			return m.refuse(r, err, at.Now)
		}
		return m.grant(r, l, at.Now)
	case what == 3:
		if err := d.Renew(r.Owner, p.token, r.TTL, at); err == nil {
			p.until = at.Now.Add(r.TTL)
		} else if at.Now.Before(p.until) {
			return fmt.Errorf("token %d was lost %v early", p.token, p.until.Sub(at.Now))
		}
	case what == 4:
		err := d.Release(r.Owner, p.token, backends.End{Outcome: backends.Succeeded}, backends.DefaultKeep, at, nil)
		if live := at.Now.Before(p.until); live != (err == nil) {
			return fmt.Errorf("release of token %d, live %v: %w", p.token, live, err)
		}
		if p.until = at.Now; err == nil && p.runID != "" {
			m.done[p.runID] = true
		}
	default:
		d.Abandon(r.Owner, at)
		p.until = at.Now
	}
	return nil
}

func TestRandomHistories(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		if err := checkHistory(r.IntN); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func FuzzHistories(f *testing.F) {
	f.Add([]byte("lockrun"))
	f.Fuzz(func(t *testing.T, b []byte) {
		i := 0
		err := checkHistory(func(n int) int {
			if len(b) == 0 {
				return n - 1
			}
			i++
			return int(b[i%len(b)]+byte(i/len(b))) % n
		})
		if err != nil {
			t.Error(err)
		}
	})
}
