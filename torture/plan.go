package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"
)

// plan is everything about one run that is decided beforehand, from the seed, the worker and the number of the run alone.
// So the same seed asks for the same again, whatever the machine does meanwhile.
type plan struct {
	key     string
	slots   int
	runID   string
	ttl     time.Duration
	wait    time.Duration
	timeout time.Duration // of the job; 0: none
	work    time.Duration
	clock   time.Duration // how far the clock of its host is off
	mode    string        // of the job
	harm    harm
}

// harm is what is done to one run.
type harm struct {
	kind   string        // "" for nothing
	after  time.Duration // since the beginning of the job
	length time.Duration // of what has an end
}

// harms are what can be done to a run, with how often in a hundred harmed runs.
var harms = map[string]int{killRun: 16, stopRun: 20, killJob: 8, stopJob: 8, killBoth: 10, stopBoth: 12, freezeTree: 8, storm: 12, killGuard: 6}

const (
	killRun    = "kill -9 lockrun"
	stopRun    = "stop lockrun"
	killJob    = "kill -9 job"
	stopJob    = "stop job"
	killBoth   = "kill -9 both"
	stopBoth   = "stop both"
	freezeTree = "freeze whole tree"
	storm      = "storm of signals"
	killGuard  = "kill -9 guard"
)

// shared are the keys that runs contend for. The rest is lonely: each is asked for by one run only, so that whoever is
// told that somebody else holds it has been told a lie.
var shared = []struct {
	key   string
	slots int
	share int
}{{"hot-a", 1, 12}, {"hot-b", 1, 12}, {"hot-slots", 2, 12}, {"tick", 3, 14}, {"warm-a", 1, 12}, {"warm-b", 1, 12}, {"warm-slots", 3, 12}}

// perID is how many runs of each worker ask for the same run id.
const perID = 4

// newPlan decides about run n of a worker.
func (c *config) newPlan(worker, n int) plan {
	r := rand.New(rand.NewPCG(c.seed, uint64(worker+1)<<32|uint64(n)))
	p := plan{key: fmt.Sprintf("lonely-%d-%d", worker, n), slots: 1, ttl: c.ttls[r.IntN(len(c.ttls))], mode: "plain"}
	p.clock = time.Duration(worker%3-1) * c.skew
	at := r.IntN(100)
	if c.crowded {
		at /= 2
	}
	for _, s := range shared {
		if at -= s.share; at < 0 {
			p.key, p.slots = s.key, s.slots
			break
		}
	}
	if p.key == "tick" {
		p.runID = strconv.Itoa(n / perID)
	}
	if r.IntN(3) > 0 {
		p.wait = between(r, 50*time.Millisecond, 3*time.Second)
	}
	p.work = between(r, 0, 40*time.Millisecond)
	if r.IntN(6) == 0 {
		p.work = between(r, 0, 2*p.ttl)
	}
	if c.crowded { // somebody is to be there when another comes back late
		p.work, p.wait = max(p.work, between(r, 0, p.ttl)), max(p.wait, p.ttl)
	}
	if r.IntN(30) == 0 {
		p.timeout, p.work = between(r, 10*time.Millisecond, 100*time.Millisecond), 20*time.Second
	}
	switch r.IntN(20) {
	case 0:
		p.mode = "stubborn"
	case 1:
		p.mode = "linger"
	}
	if r.IntN(100) < c.harmed {
		p.beHarmed(r)
	}
	return p
}

func (p *plan) beHarmed(r *rand.Rand) {
	at := r.IntN(100)
	for _, kind := range sorted(harms) {
		if at -= harms[kind]; at < 0 {
			p.harm = harm{kind, between(r, 0, 20*time.Millisecond), between(r, p.ttl/10, p.ttl*5/2)}
			break
		}
	}
	if r.IntN(2) == 0 {
		p.harm.after = between(r, 0, p.ttl)
	}
	p.work = max(p.work, p.harm.after+p.ttl/4) // or it is over by then
	if kind := p.harm.kind; kind == stopRun || kind == stopBoth || kind == freezeTree {
		p.work = max(p.work, p.harm.after+p.harm.length)
	}
}

// between is a duration of at least from and less than to.
func between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(max(to-from, 1))))
}
