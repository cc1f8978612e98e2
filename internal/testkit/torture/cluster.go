package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// cluster is the store under test, with the faults that can be injected into it.
type cluster struct {
	trial  *trial
	url    string // the backend URL that lockrun uses
	faults []fault
	heals  []func()                  // each ends any fault in progress
	cuts   []func() (restore func()) // calling all of them makes the store unavailable
}

// fault is one kind of store failure. do injects the fault and then ends it.
type fault struct {
	name      string
	losesData bool // the store may lose acknowledged writes
	oneKey    bool // affects only injection.key
	do        func(b *injection)
}

// injection holds the parameters of one occurrence of a fault.
type injection struct {
	*rand.Rand
	length time.Duration // duration of a temporary fault
	key    string        // one of the contended keys
	wait   func()        // sleeps for length, or until the trial ends
}

// addProxies puts a proxy in front of each server, and adds the faults of each server and its
// proxy. losesData indicates that killing a server can lose acknowledged writes.
func addProxies[S testserver.Server](cl *cluster, t testserver.TB, losesData bool, servers ...S) *cluster {
	t.Helper()
	for _, s := range servers {
		p := testserver.StartProxy(t, s.Addr())
		cl.url = strings.Replace(cl.url, s.Addr(), p.Addr(), 1)
		cl.addFaults(p, s, losesData, len(servers))
	}
	return cl
}

// addFaults adds the faults of s, which is one of n servers, and of its proxy p.
func (cl *cluster) addFaults(p *testserver.Proxy, s testserver.Server, losesData bool, n int) {
	cl.heals = append(cl.heals, func() { p.Heal(); revive(s) })
	cl.cuts = append(cl.cuts, func() func() {
		p.Refuse()
		p.Reset()
		return p.Heal
	})

	for _, f := range []fault{
		{name: "connections reset", do: func(inj *injection) { p.Reset(); inj.wait(); p.Reset() }},
		{name: "connections refused", do: func(inj *injection) { p.Refuse(); inj.wait() }},
		{name: "black hole", do: func(inj *injection) { p.BlackHole(); inj.wait(); p.Heal(); p.Reset() }},
		{name: "latency", do: func(inj *injection) { p.Delay(between(inj.Rand, time.Millisecond, 150*time.Millisecond)); inj.wait() }},
		{name: "replies lost", do: func(inj *injection) { lose(inj, p.LoseReply) }},
		{name: "requests lost", do: func(inj *injection) { lose(inj, p.LoseRequest) }},
		{name: "server frozen", do: func(inj *injection) { s.Freeze(); inj.wait(); s.Thaw() }},
		{name: "server killed", losesData: losesData, do: func(inj *injection) {
			s.Kill()
			inj.wait()
			if s.Restart(); losesData {
				cl.trial.init(cl.url)
			}
		}},
	} {
		if n > 1 {
			f.name = fmt.Sprintf("one of %d: %s", n, f.name)
		}
		cl.faults = append(cl.faults, fault{name: f.name, losesData: f.losesData, do: func(inj *injection) { defer p.Heal(); f.do(inj) }})
	}
}

// outage makes the store unavailable to all clients for the given time.
func (cl *cluster) outage(length time.Duration) {
	for _, cut := range cl.cuts {
		restore := cut()
		defer restore()
	}

	time.Sleep(length)
}

// lose drops the next 1 to 10 requests or replies by calling drop. Each loss also closes the
// connection with a probability of one half.
func lose(inj *injection, drop func(string, testserver.After) func() bool) {
	for range 1 + inj.IntN(10) {
		drop("", testserver.After(inj.IntN(2)))
	}
	inj.wait()
}

// revive restarts s if it was killed, and otherwise thaws it.
func revive(s testserver.Server) {
	if s.Running() {
		s.Thaw()
	} else {
		s.Restart()
	}
}
