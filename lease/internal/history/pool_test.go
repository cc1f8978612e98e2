package history_test

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/testkit/testutil"
	. "github.com/lockrun/lockrun/lease/internal/leasetest"
	"github.com/lockrun/lockrun/lease/internal/state"
)

// pool runs the jobs of one key with several slots.
type pool struct {
	t       *testing.T
	b       backends.Backend
	key     string
	slots   int
	running []core.Lease
	ended   []endedJob // jobs whose results have not reached the store
}

type endedJob struct {
	lease core.Lease
	at    time.Time
}

// step keeps most timestamps distinct.
const step = 10 * time.Millisecond

// start starts up to n jobs, and records a refusal if the key is full. No lease is renewed.
func (p *pool) start(n int, ttl time.Duration) {
	for range n {
		time.Sleep(step)
		r := Request("")
		r.Key, r.Slots, r.TTL, r.Last = p.key, p.slots, ttl, true

		l, err := p.b.Acquire(p.t.Context(), r)
		if _, full := errors.AsType[*backends.HeldError](err); full {
			return
		}
		testutil.Check(p.t, err)
		p.running = append(p.running, l.(core.Lease))
	}
}

// end ends up to n of the most recently started jobs. Their results are not reported.
func (p *pool) end(n int) (jobs []endedJob) {
	for ; n > 0 && len(p.running) > 0; n-- {
		time.Sleep(step)
		jobs = append(jobs, endedJob{p.running[len(p.running)-1], time.Now()})
		p.running = p.running[:len(p.running)-1]
	}
	return jobs
}

func (p *pool) report(jobs []endedJob) {
	for _, job := range jobs {
		end := Success
		if job.lease.Grant().Token/step.Microseconds()%4 == 0 {
			end.Outcome = backends.Failed
		}
		if _, err := job.lease.Report(p.t.Context(), end, time.Since(job.at)); !errors.Is(err, backends.ErrLost) {
			testutil.Check(p.t, err)
		}
		time.Sleep(step)
	}
}

// wave runs n jobs concurrently, and reports each result on time.
func (p *pool) wave(n int) {
	before := len(p.running)
	p.start(n, time.Hour)
	for len(p.running) > before {
		p.report(p.end(1))
	}
}

// work runs n jobs, one after another.
func (p *pool) work(n int) {
	for range n {
		p.wave(1)
	}
}

// act takes one random action.
func (p *pool) act(random *rand.Rand) {
	n := 1 + random.IntN(p.slots)

	switch random.IntN(10) {
	case 0, 1:
		p.work(random.IntN(2 * state.PageSize))
	case 2:
		p.wave(n)
	case 3:
		p.start(n, time.Duration(1+random.IntN(8))*time.Second)
	case 4: // crashes
		p.start(n, time.Second)
		p.end(n)
		time.Sleep(time.Second)
	case 5: // jobs that cannot reach the store
		p.start(n, time.Duration(1+random.IntN(8))*time.Second)
		p.ended = append(p.ended, p.end(n)...)
	case 6:
		random.Shuffle(len(p.ended), func(i, j int) { p.ended[i], p.ended[j] = p.ended[j], p.ended[i] })
		n = min(n, len(p.ended))
		p.report(p.ended[:n])
		p.ended = p.ended[n:]
	case 7: // some of these jobs have outlived their leases
		for range n {
			p.report(p.end(1))
		}
	case 8:
		if len(p.running) > 0 {
			_, err := p.b.Break(p.t.Context(), p.key, p.running[random.IntN(len(p.running))].Grant().Token, "operator")
			if !errors.Is(err, backends.ErrNotHeld) {
				testutil.Check(p.t, err)
			}
		}
	case 9:
		time.Sleep(time.Duration(random.IntN(5)) * time.Second)
	}
}
