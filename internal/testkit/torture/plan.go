package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// plan holds the parameters of one run. They depend only on the seed, the worker and the run's
// number, so the same seed produces the same plans regardless of timing.
type plan struct {
	host    int
	older   string // the previous release's binary; empty for the current build
	options []string
	key     string
	with    []string // additional keys
	slots   int
	runID   string
	ttl     time.Duration
	wait    time.Duration
	timeout time.Duration // --timeout; 0 for none
	work    time.Duration
	clock   time.Duration // offset of the host's clock
	mode    string        // the job's MODE argument; see job/main.go
	fault   runFault
	setting string // the configuration of a failover run
	follows int    // in a failover's successor, the number of the killed run

	liveOutput bool
}

// runFault is a fault to inject into one run.
type runFault struct {
	kind   string        // "" for none
	after  time.Duration // delay after the job starts
	length time.Duration // duration of a temporary fault
}

// runFaultWeights gives each kind's percentage of the runs that get a fault. The weights must add
// up to 100.
var runFaultWeights = map[string]int{
	killRun: 14, freezeRun: 18, killJob: 10, freezeJob: 6, killBoth: 10, freezeBoth: 10, freezeTree: 8, storm: 10, killGuard: 6, askToStop: 8,
}

const (
	killRun    = "kill -9 lockrun"
	freezeRun  = "send SIGSTOP to lockrun"
	killJob    = "kill -9 job"
	freezeJob  = "send SIGSTOP to job"
	killBoth   = "kill -9 both"
	freezeBoth = "send SIGSTOP to both"
	freezeTree = "freeze whole tree"
	storm      = "signal storm"
	killGuard  = "kill -9 guard"
	askToStop  = "lockrun stop"

	outageAtRelease = "outage at a release"
)

// shared lists the keys that runs compete for. Their shares add up to 94%. Each remaining run gets
// a "lonely" key that no other run requests, so skipping that run is always a bug.
var shared = []sharedKey{
	{key: "hot-a", slots: 1, share: 10},
	{key: "hot-b", slots: 1, share: 10},
	{key: "hot-slots", slots: 2, share: 10},
	{key: "tick", slots: 3, share: 12, runIDs: true},
	{key: "warm", slots: 1, share: 8},
	{key: "replaced", slots: 1, share: 8},
	{key: "alone-or-not", slots: 3, share: 8},
	{key: "standby", slots: 1, share: 10, runIDs: true},
	{key: severalStores, slots: 2, share: 8, runIDs: true},
	{key: overlappingSets, slots: 1, share: 6},
	{key: withFallback, slots: 1, share: 4},
}

type sharedKey struct {
	key    string
	slots  int
	share  int // percentage of runs that use the key
	runIDs bool
}

// severalStores is the key whose runs use two stores: a SQLite file per host, and then the store
// under test.
const severalStores = "several-stores"

// overlappingSets stands for the four keysOfSets, of which each run requests one to three in random
// order.
const overlappingSets = "overlapping-sets"

var keysOfSets = []string{overlappingSets, "set-b", "set-c", "set-d"}

// withFallback is the key whose runs share a SQLite fallback, as if they were all on one host. Half
// of them cannot reach their main store.
const withFallback = "with-fallback"

// jobFailure is the job's exit code in the "failing" mode.
const jobFailure = 3

// perID is the number of consecutive runs of a worker that map to the same run id.
const perID = 4

// newPlan generates the plan for a worker's nth run.
func (c *config) newPlan(worker, n int) plan {
	r := rand.New(rand.NewPCG(c.seed, uint64(worker+1)<<32|uint64(n)))
	if c.key == failover || c.key == "" && r.IntN(100) < c.failovers {
		return newFailover(worker, n, r)
	}
	if c.key == unlockWorker || c.key == "" && r.IntN(100) < c.failovers {
		return newUnlockedWorker(worker, n, r)
	}

	p := plan{key: fmt.Sprintf("lonely-%d-%d", worker, n), slots: 1, ttl: c.ttls[r.IntN(len(c.ttls))], mode: "plain"}
	p.clock = time.Duration(worker%3-1) * c.skew
	p.host = worker
	// Only the hosts without clock skew run the previous release, because it is built without the
	// WRONG_CLOCK overlay.
	if worker%3 == 1 {
		p.older = c.older
	}
	if key, ok := c.pickKey(r); ok {
		p.contendFor(key, n, r)
	}

	// Two runs in three wait for a held key; the others skip their job.
	if r.IntN(3) > 0 {
		p.wait = between(r, 50*time.Millisecond, 3*time.Second)
	}
	// Most jobs are short. One in six lasts up to two TTLs, so that it may need renewals.
	p.work = between(r, 0, 40*time.Millisecond)
	if r.IntN(6) == 0 {
		p.work = between(r, 0, 2*p.ttl)
	}
	// Make jobs and waits longer, so that another run is likely to hold the key when a delayed run
	// resumes.
	if c.crowded {
		p.work, p.wait = max(p.work, between(r, 0, p.ttl)), max(p.wait, p.ttl)
	}
	if r.IntN(30) == 0 { // this job exceeds its --timeout
		p.timeout, p.work = between(r, 10*time.Millisecond, 100*time.Millisecond), 20*time.Second
	}
	// 5% of the jobs ignore SIGTERM, 5% leave a process behind, and 15% fail.
	switch r.IntN(20) {
	case 0:
		p.mode = "stubborn"
	case 1:
		p.mode = "linger"
	case 2, 3, 4:
		p.mode = "failing"
	}
	if r.IntN(100) < c.faultPercent {
		p.pickFault(r)
	}
	if p.fault.kind == killJob {
		p.mode = "script"
	}
	p.liveOutput = p.older == "" && r.IntN(4) == 0

	return p
}

// pickKey picks a shared key according to the shares, or returns false if the run should use a
// lonely key.
func (c *config) pickKey(r *rand.Rand) (sharedKey, bool) {
	at := r.IntN(100)
	if c.crowded {
		at /= 2 // only the keys that make up the first 50%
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
	case s.key == "replaced":
		p.options = []string{"--replace"}
	case s.key == "alone-or-not" && r.IntN(2) == 0:
		p.slots = 1
	}
}

func (p *plan) pickSet(r *rand.Rand) {
	order, additional := r.Perm(len(keysOfSets)), r.IntN(3)

	p.key = keysOfSets[order[0]]
	for _, i := range order[1 : 1+additional] {
		p.with = append(p.with, keysOfSets[i])
		p.options = append(p.options, "--with", keysOfSets[i])
	}
}

// isHitBy reports whether w affects any of the run's keys.
func (p *plan) isHitBy(w window) bool { return w.hits(p.key) || slices.ContainsFunc(p.with, w.hits) }

func (p *plan) pickFault(r *rand.Rand) {
	// A freeze lasts between 0.1 and 2.5 TTLs, so some leases survive it and others expire.
	at := r.IntN(100)
	for _, kind := range sorted(runFaultWeights) {
		if at -= runFaultWeights[kind]; at < 0 {
			p.fault = runFault{kind, between(r, 0, 20*time.Millisecond), between(r, p.ttl/10, p.ttl*5/2)}
			break
		}
	}
	// Half of the faults occur within 20 ms of the job's start, and the rest within one TTL.
	if r.IntN(2) == 0 {
		p.fault.after = between(r, 0, p.ttl)
	}
	p.work = max(p.work, p.fault.after+p.ttl/4) // the job must outlast the injection
	if kind := p.fault.kind; kind == freezeRun || kind == freezeBoth || kind == freezeTree {
		p.work = max(p.work, p.fault.after+p.fault.length)
	}
	if p.fault.kind == askToStop || p.key == "replaced" {
		p.work = max(p.work, p.fault.after+6*time.Second) // long enough to notice the request
	}
}

// between returns a random duration in [from, to).
func between(r *rand.Rand, from, to time.Duration) time.Duration {
	return from + time.Duration(r.Int64N(int64(max(to-from, 1))))
}
