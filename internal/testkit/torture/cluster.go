package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// arena is a store to contend for, and what can go wrong with it.
type arena struct {
	g      *game
	url    string // as lockrun is told
	faults []fault
	heals  []func()               // end whatever fault is going on
	cuts   []func() (mend func()) // together they keep everybody from the store
}

// fault is one thing that can go wrong with a store. do makes it happen and ends it again.
type fault struct {
	name    string
	forgets bool // the store may lose what it had acknowledged
	oneKey  bool // it hits only the key of the blow
	do      func(b *blow)
}

// blow is one time that a fault happens.
type blow struct {
	*rand.Rand
	length time.Duration // of what has an end
	key    string        // one of those that are contended for
	wait   func()        // lets the fault last
}

// server is a program that can be stopped.
type server interface {
	Addr() string
	Freeze()
	Thaw()
	Kill()
	Restart()
	Running() bool
}

// behind puts a proxy in front of each server, and lets all of them fail, one at a time. Those that keep nothing on disk forget all when
// they are killed.
func behind[S server](a *arena, t testserver.TB, forgets bool, servers ...S) *arena {
	t.Helper()
	for _, s := range servers {
		p := testserver.StartProxy(t, s.Addr())
		a.url = strings.Replace(a.url, s.Addr(), p.Addr(), 1)
		a.attack(p, s, forgets, len(servers))
	}
	return a
}

// attack adds the faults of one of n servers and of the network in front of it.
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

// outage keeps everybody from the store for a while.
func (a *arena) outage(length time.Duration) {
	for _, cut := range a.cuts {
		mend := cut()
		defer mend()
	}

	time.Sleep(length)
}

// lose loses some of what passes, with its connection or without.
func lose(b *blow, how func(string, testserver.After) func() bool) {
	for range 1 + b.IntN(10) {
		how("", testserver.After(b.IntN(2)))
	}
	b.wait()
}

// revive starts a server that was killed and lets a frozen one go on.
func revive(s server) {
	if s.Running() {
		s.Thaw()
	} else {
		s.Restart()
	}
}
