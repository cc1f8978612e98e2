package main

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/lockrun/lockrun/internal/testkit/testserver"
)

// fault is a failure of the network path. It is never repaired: the end of its event only opens
// another path to the store, which lockrun must find.
type fault struct {
	name    string
	stage   func(*scenario) event
	moments []moment
}

var networkFaults = []fault{
	{"unresponsive first name server", func(s *scenario) event {
		return event{begin: func() { s.faulty.firstServerDown.Store(true); s.faulty.resetConnections() }}
	}, withRecipe(plainStart, plainEnd)},

	{"lost DNS packet", func(s *scenario) event {
		return event{begin: func() { s.faulty.loseOneQuery.Store(true); s.faulty.resetConnections() }}
	}, withRecipe(plainStart, plainEnd)},

	{"unreachable first address", func(s *scenario) event {
		// Connections that precede the fault must use address 1, even if the client shuffles
		// addresses.
		s.faulty.resolveTo(1)
		return event{begin: func() {
			s.dependsOnAddressOrder = s.faulty.nameServers == 0 // no process has connected yet
			s.faulty.resolveTo(1, 2, 3)
			s.faulty.dropAddress(1)
		}}
	}, withRecipe(plainStart, plainEnd)},

	{"name moves to another address", func(s *scenario) event {
		s.faulty.resolveTo(1)
		return event{begin: func() { s.faulty.dropAddress(1) }, end: func() { s.faulty.resolveTo(2) }}
	}, withRecipe()},

	{"connections die silently", func(s *scenario) event {
		return event{begin: s.faulty.dropConnections, end: s.faulty.spareNewConnections}
	}, withRecipe(plainEnd)},
}

// playNetworkFaults runs all scenarios against one server.
func playNetworkFaults(h *host, st store) {
	needPrivateNetwork(h)
	testserver.Need(h, "nft", "ss")

	h.byName = true
	st.stage(h, network)
	initThrough(newRoute(h))

	playScenarios(h, networkFaults, func(s *scenario) {
		mayAvoidFault := st.shuffles && s.dependsOnAddressOrder
		if !mayAvoidFault && !s.faulty.hasDropped() {
			s.Fatalf("the fault affected no packet")
		}
	})
}

// playSwitchover gives each scenario its own pair of servers behind HAProxy.
func playSwitchover(h *host, st store) {
	needPrivateNetwork(h)
	testserver.Need(h, "nft", "haproxy")

	stage := func(s *scenario) event {
		pair := st.pair(s)
		proxy := testserver.StartHAProxy(s, pair.Primary)

		s.byName = true
		s.env = append(s.env, "LOCKRUN_CONFIG="+s.path("config.toml"))
		s.use(strings.Replace(pair.URL, pair.Primary, proxy.Addr(), 1))
		initThrough(s.healthy)

		return event{begin: pair.Switch, end: func() { proxy.SwitchTo(pair.Replica) }}
	}

	playScenarios(h, []fault{{"switchover", stage, withRecipe(plainEnd, plainStop)}}, func(*scenario) {})
}

func initThrough(r *route) {
	r.host.await("lockrun init succeeds", func() bool { return r.spawn("init", "lockrun init --backend-timeout 30s").wait() == 0 })
}

// playScenarios runs each fault at each of its moments, concurrently, and then calls verify for the
// scenario.
func playScenarios(parent *host, faults []fault, verify func(*scenario)) {
	wanted, err := regexp.Compile(*scenarios)
	parent.must(err)

	var (
		running  sync.WaitGroup
		mu       sync.Mutex
		failures []error
	)
	for _, f := range faults {
		for _, m := range f.moments {
			name := f.name + ", " + m.name
			if !wanted.MatchString(name) {
				continue
			}

			running.Go(func() {
				var s scenario
				err := testserver.Run(func(t testserver.TB) {
					s.prepare(t, parent)
					s.fault = f.stage(&s)
					m.play(&s)
					verify(&s)
				})
				if err != nil {
					mu.Lock()
					defer mu.Unlock()
					failures = append(failures, fmt.Errorf("  %s: %w\n%s", name, err, s.transcript()))
				}
			})
			time.Sleep(time.Second) // spread the load, which would otherwise cause timeouts of its own
		}
	}

	running.Wait()
	parent.must(errors.Join(failures...))
}
