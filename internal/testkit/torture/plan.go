package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// plan is everything about one run that is decided beforehand, from the seed, the worker and the number of the run alone.
// So the same seed asks for the same again, whatever the machine does meanwhile.
type plan struct {
	host    int
	older   release
	options []string
	key     string
	with    []string // further keys
	slots   int
	runID   string
	ttl     time.Duration
	wait    time.Duration
	timeout time.Duration // of the job; 0: none
	work    time.Duration
	clock   time.Duration // how far the clock of its host is off
	mode    string        // of the job
	harm    harm
	setting string // of a failover
	follows int    // the run whose successor it is in a failover

	liveOutput bool
}

// harm is what is done to one run.
type harm struct {
	kind   string        // "" for nothing
	after  time.Duration // since the beginning of the job
	length time.Duration // of what has an end
}

// harms are what can be done to a run, with how often in a hundred harmed runs.
var harms = map[string]int{
	killRun: 14, stopRun: 18, killJob: 10, stopJob: 6, killBoth: 10, stopBoth: 10, freezeTree: 8, storm: 10, killGuard: 6, askToStop: 8,
}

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
	askToStop  = "lockrun stop"

	outageAtRelease = "outage at a release"
)

// shared are the keys that runs contend for. The rest is lonely: each is asked for by one run only, so that whoever is
// told that somebody else holds it has been told a lie.
var shared = []sharedKey{
	{key: "hot-a", slots: 1, share: 10},
	{key: "hot-b", slots: 1, share: 10},
	{key: "hot-slots", slots: 2, share: 10},
	{key: "tick", slots: 3, share: 12, runIDs: true},
	{key: "warm", slots: 1, share: 8},
	{key: "replaced", slots: 1, share: 8},
	{key: "alone-or-not", slots: 3, share: 8, fleet: true},
	{key: "standby", slots: 1, share: 10, runIDs: true, fleet: true},
	{key: severalStores, slots: 2, share: 8, runIDs: true, fleet: true},
	{key: overlappingSets, slots: 1, share: 6},
	{key: withFallback, slots: 1, share: 4, fleet: true},
}

type sharedKey struct {
	key    string
	slots  int
	share  int // of a hundred runs
	runIDs bool
	fleet  bool // a basic release does not keep its promise
}

// severalStores is the key for which each host names a store of its own first.
const severalStores = "several-stores"

// overlappingSets stands for four keys, of which each run names one to three, in any order. An earlier release names one.
const overlappingSets = "overlapping-sets"

var keysOfSets = []string{overlappingSets, "set-b", "set-c", "set-d"}

// withFallback is the key whose runs are all on one host. Half of them cannot reach the store.
const withFallback = "with-fallback"

// jobFailure is the exit code of a job in the mode failing.
const jobFailure = 3

// perID is how many runs of each worker ask for the same run id.
const perID = 4

// newPlan decides about run n of a worker.
func (c *config) newPlan(worker, n int) plan {
	r := rand.New(rand.NewPCG(c.seed, uint64(worker+1)<<32|uint64(n)))
	if c.key == failover || c.key == "" && r.IntN(100) < c.failovers {
		return newFailover(worker, n, r)
	}

	p := plan{key: fmt.Sprintf("lonely-%d-%d", worker, n), slots: 1, ttl: c.ttls[r.IntN(len(c.ttls))], mode: "plain"}
	p.clock = time.Duration(worker%3-1) * c.skew
	p.host = worker
	if len(c.older) > 0 && worker%3 == 1 { // those whose clock is right, which is all that a release can have
		p.older = c.older[n%len(c.older)]
	}
	if key, ok := c.pickKey(r); ok {
		p.contendFor(key, n, r)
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
	case 2, 3, 4:
		p.mode = "failing"
	}
	if r.IntN(100) < c.harmed {
		p.beHarmed(r)
	}
	if p.harm.kind == killJob && !p.older.basic {
		p.mode = "script"
	}
	p.liveOutput = p.older.program == "" && r.IntN(4) == 0

	return p
}

// pickKey returns false for a lonely run.
func (c *config) pickKey(r *rand.Rand) (sharedKey, bool) {
	at := r.IntN(100)
	if c.crowded {
		at /= 2
	}

	for _, s := range shared {
		at -= s.share
		if c.key == s.key || c.key == "" && at < 0 {
			return s, true
		}
	}
	return sharedKey{}, false
}

func (p *plan) contendFor(s sharedKey, n int, r *rand.Rand) {
	p.key = s.key
	p.slots = s.slots
	if s.fleet && p.older.basic {
		p.older = release{}
	}
	if s.runIDs {
		p.runID = strconv.Itoa(n / perID)
	}

	switch {
	case s.key == withFallback:
		p.clock = 0
	case s.key == overlappingSets:
		p.pickSet(r)
	case s.key == "standby":
		p.options = []string{"--standby", "3s"}
	case s.key == "replaced" && !p.older.basic:
		p.options = []string{"--replace"}
	case s.key == "alone-or-not" && r.IntN(2) == 0:
		p.slots = 1
	}
}

func (p *plan) pickSet(r *rand.Rand) {
	order, further := r.Perm(len(keysOfSets)), r.IntN(3)
	if p.older.program != "" {
		further = 0
	}

	p.key = keysOfSets[order[0]]
	for _, i := range order[1 : 1+further] {
		p.with = append(p.with, keysOfSets[i])
		p.options = append(p.options, "--with", keysOfSets[i])
	}
}

// isHitBy reports whether a fault has hit any of the run's keys.
func (p *plan) isHitBy(w window) bool { return w.hits(p.key) || slices.ContainsFunc(p.with, w.hits) }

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
	if p.harm.kind == askToStop || p.key == "replaced" {
		p.work = max(p.work, p.harm.after+6*time.Second) // long enough to notice the request
	}
}

// between is a duration of at least from and less than to.
func between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(max(to-from, 1))))
}
