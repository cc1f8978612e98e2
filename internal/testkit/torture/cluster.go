package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// cluster is the store under test, with the faults that can be injected into it.
type arena struct {
	g      *game
	url    string // the backend URL that lockrun uses
	faults []fault
	heals  []func()               // each ends any fault in progress
	cuts   []func() (mend func()) // calling all of them makes the store unavailable
}

// fault is one kind of store failure. do injects the fault and then ends it.
type fault struct {
	name    string
	forgets bool // the store may lose acknowledged writes
	oneKey  bool // affects only injection.key
	do      func(b *blow)
}

// injection holds the parameters of one occurrence of a fault.
type blow struct {
	*rand.Rand
	length time.Duration // duration of a temporary fault
	key    string        // one of the contended keys
	wait   func()        // sleeps for length, or until the trial ends
}

// server is a server process that can be frozen, killed and restarted.
type server interface {
	Addr() string
	Freeze()
	Thaw()
	Kill()
	Restart()
	Running() bool
}

// addProxies puts a proxy in front of each server, and adds the faults of each server and its
// proxy. losesData indicates that killing a server can lose acknowledged writes.
func behind[S server](a *arena, t testserver.TB, forgets bool, servers ...S) *arena {
	t.Helper()
	for _, s := range servers {
		p := testserver.StartProxy(t, s.Addr())
		a.url = strings.Replace(a.url, s.Addr(), p.Addr(), 1)
		a.attack(p, s, forgets, len(servers))
	}
	return a
}

// addFaults adds the faults of s, which is one of n servers, and of its proxy p.
func (a *arena) attack(p *testserver.Proxy, s server, forgets bool, n int) {
	a.heals = append(a.heals, func() { p.Heal(); revive(s) })
	a.cuts = append(a.cuts, func() func() {
		p.Refuse()
		p.Reset()
		return p.Heal
	})

	for _, f := range []fault{
		{name: "connections reset", do: func(b *blow) { p.Reset(); b.wait(); p.Reset() }},
		{name: "connections refused", do: func(b *blow) { p.Refuse(); b.wait() }},
		{name: "black hole", do: func(b *blow) { p.BlackHole(); b.wait(); p.Heal(); p.Reset() }},
		{name: "latency", do: func(b *blow) { p.Delay(between(b.Rand, time.Millisecond, 150*time.Millisecond)); b.wait() }},
		{name: "replies lost", do: func(b *blow) { lose(b, p.LoseReply) }},
		{name: "requests lost", do: func(b *blow) { lose(b, p.LoseRequest) }},
		{name: "server frozen", do: func(b *blow) { s.Freeze(); b.wait(); s.Thaw() }},
		{name: "server killed", forgets: forgets, do: func(b *blow) {
			s.Kill()
			b.wait()
			if s.Restart(); forgets {
				a.g.init(a.url)
			}
		}},
	} {
		if n > 1 {
			f.name = fmt.Sprintf("one of %d: %s", n, f.name)
		}
		a.faults = append(a.faults, fault{name: f.name, forgets: f.forgets, do: func(b *blow) { defer p.Heal(); f.do(b) }})
	}
}

// outage makes the store unavailable to all clients for the given time.
func (a *arena) outage(length time.Duration) {
	for _, cut := range a.cuts {
		mend := cut()
		defer mend()
	}

	time.Sleep(length)
}

// lose drops the next 1 to 10 requests or replies by calling drop. Each loss also closes the
// connection with a probability of one half.
func lose(b *blow, how func(string, testserver.After) func() bool) {
	for range 1 + b.IntN(10) {
		how("", testserver.After(b.IntN(2)))
	}
	b.wait()
}

// revive restarts s if it was killed, and otherwise thaws it.
func revive(s server) {
	if s.Running() {
		s.Thaw()
	} else {
		s.Restart()
	}
}
