package sim

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/lockrun/lockrun/internal/client/storeset"
)

// process is one simulated lockrun process. Its goroutines run the real code, and access the world
// only through post and sync.
//
// Go cannot stop goroutines, so freezing a process defers its events, and killing a process makes
// its requests fail without being sent.
type process struct {
	w      *world
	name   string
	host   string
	mishap Mishap
	random *rand.Rand
	far    time.Duration // see Run.Far

	timeout time.Duration // of the stores; 0 selects the default

	clients   []client // nil until the process has opened its stores
	snapshots snapshotWrites

	ctx       context.Context // cancelled on SIGTERM or death
	interrupt context.CancelFunc
	onTerm    func()
	onDeath   func()

	life         span
	dead         bool
	gone         atomic.Bool // a copy of dead for use outside events
	calls        int         // calls to a store
	requests     int         // calls that were sent
	firstSentAt  time.Duration
	responses    int // successful responses
	frozen       span
	cutTill      time.Duration
	firstFaultAt time.Duration
	faults       []span          // each failed or delayed request, and the process's Harm
	mishaps      []span          // faults not caused by an outage; a request's span lasts until it ends
	errorPeriod  span            // the latest series of permanent errors
	downAt       []time.Duration // when requests met an outage
	timedOutAt   []time.Duration // when requests reached their deadline
	rejectedAt   []time.Duration // when a server rejected the password
	harmedAt     time.Duration
	copiedAt     time.Duration    // when the record store received the run's record
	missed       map[*server]bool // the servers with which a request had a fault
	sentAcquire  bool             // the process has sent a write that would grant it a lease
	acquireTimes []time.Duration  // the times of those writes
}

// newProcess gives each process its own random source, so that its delays and faults stay the same
// when other steps are removed from the plan.
func newProcess(w *world, kind, host string, mishap Mishap) *process {
	var stream uint64
	for _, p := range w.processes {
		if p.life.from == now() {
			stream++
		}
	}

	p := &process{
		w:            w,
		name:         fmt.Sprintf("%s%d", kind, len(w.processes)+1),
		host:         cmp.Or(host, "a"),
		mishap:       mishap,
		random:       rand.New(rand.NewPCG(w.plan.Seed, uint64(now())+stream)),
		onTerm:       func() {},
		onDeath:      func() {},
		life:         span{now(), never},
		frozen:       span{never, never},
		firstFaultAt: never,
		errorPeriod:  span{never, never},
		harmedAt:     never,
		copiedAt:     never,
		missed:       map[*server]bool{},
	}
	p.ctx, p.interrupt = context.WithCancel(context.Background())

	w.processes = append(w.processes, p)
	w.living++
	if mishap.Harm != "" && mishap.Request == 0 && !mishap.AtJob {
		w.after(mishap.After, p.harm)
	}

	return p
}

// launch runs main in a goroutine with the stores of p's host. The process exits when main returns.
func (p *process) launch(main func(*storeset.Set)) {
	set := storeset.New()
	set.Timeout = cmp.Or(p.timeout, set.Timeout)
	for _, c := range p.openClients() {
		set.Add(storeset.Opened(cmp.Or(c.server.Role, storeset.Backend), c.backend))
	}

	go func() {
		main(set)
		_ = set.Close() // simulated stores close without an error
		p.post("exit", p.die)
	}()
}

// post schedules do as an event, deferred while p is frozen.
func (p *process) post(label string, do func()) {
	p.w.post(p.name+" "+label, func() { p.whenAwake(do) })
}

// sync runs do as an event, unless the process is dead, and waits for it.
func (p *process) sync(do func()) {
	done := make(chan struct{})
	p.post("sync", func() {
		defer close(done)
		if !p.dead {
			do()
		}
	})

	<-done
}

func (p *process) whenAwake(do func()) {
	if p.frozen.has(now()) && !p.dead {
		p.w.after(p.frozen.to-now(), do)
		return
	}

	do()
}

// recordFault records and logs a fault that affected p.
func (p *process) recordFault(format string, args ...any) {
	p.firstFaultAt = min(p.firstFaultAt, now())
	p.faults = append(p.faults, span{now(), now()})
	p.w.log(p.name, "! "+format, args...)
}

func (p *process) faulted() bool { return p.firstFaultAt != never }

func (p *process) faultedDuring(s span) bool { return slices.ContainsFunc(p.faults, s.meets) }

func (p *process) nextFate(to *server) fate {
	switch {
	case now() < p.cutTill && to.index == 0:
		return requestLost
	case now() < p.w.calmAt && p.random.IntN(100) < p.mishap.Flaky:
		return pick(p.random, badFates...)
	}
	return delivered
}

func (p *process) sent() {
	if p.requests++; p.requests == 1 {
		p.firstSentAt = now()
	}
	if p.mishap.Harm != "" && p.requests == p.mishap.Request {
		p.harm()
	}
}

func (p *process) harm() {
	if p.dead || now() >= p.w.calmAt {
		return
	}
	p.harmedAt = now()
	p.recordFault("%s %v", p.mishap.Harm, p.mishap.For)

	harm := span{now(), now() + cmp.Or(p.mishap.For, never)}
	p.faults, p.mishaps = append(p.faults, harm), append(p.mishaps, harm)

	switch p.mishap.Harm {
	case Kill, KillLockrun:
		p.die()
	case Term:
		p.interrupt()
		p.onTerm()
	case Freeze, FreezeHost:
		p.frozen = span{now(), now() + p.mishap.For}
	case Cut:
		p.cutTill = now() + p.mishap.For
	}
}

func (p *process) die() {
	if p.dead {
		return
	}

	p.dead = true
	p.gone.Store(true)
	p.life.to = now()
	p.w.living--

	p.onDeath()
	p.interrupt()
}
