package sim

import (
	"time"

	"github.com/lockrun/lockrun/backends"
	"github.com/lockrun/lockrun/internal/client/holder"
	"github.com/lockrun/lockrun/internal/core"
	"github.com/lockrun/lockrun/internal/storekit/reopen"
	"github.com/lockrun/lockrun/lease"
)

// client is an open store, which may outlive the process that opened it.
type client struct {
	*connection
	backend core.Backend
	opened  time.Duration
}

// openClients returns a client for each store of the process's host.
func (p *process) openClients() []client {
	if p.clients != nil {
		return p.clients
	}

	for _, s := range p.w.serversOf(p.host) {
		c := &connection{p: p, server: s, account: new(account)}
		backend := lease.New(connect(c), backends.Options{Keep: backends.Keep{Runs: p.w.plan.Keep}, Timeout: p.timeout})
		if !s.Witnesses { // the embedded store has no connections
			reopen.Enable(backend, c.reopen)
		}
		p.clients = append(p.clients, client{connection: c, backend: core.Of(backend), opened: now()})
	}
	return p.clients
}

func (c *connection) reopen() (backends.Store, error) {
	return connect(&connection{p: c.p, server: c.server, account: c.account, spare: true}), nil
}

func (spec Program) play(w *world) {
	p := newProcess(w, "app", spec.Host, Mishap{})
	clients := p.openClients()

	go func() {
		for _, c := range clients {
			for _, key := range []string{"order1", "order2"} {
				_ = holder.Probe(p.ctx, c.backend, backends.Request{Key: key, Slots: 1}, holder.Options{}) // only the effect on the client matters
			}
		}

		p.sync(func() { w.programs[p.host] = clients })
		p.post("exit", p.die)
	}()
}

// joinProgram gives p the clients that a Program left on its host, including their cached state.
func (p *process) joinProgram() {
	p.clients = p.w.programs[p.host]
	delete(p.w.programs, p.host)

	for _, c := range p.clients {
		c.p = p
	}
}

// sinceOpened returns the period in which p's clients may have read a store's clock.
func (p *process) sinceOpened() span { return span{p.clients[0].opened, p.life.to} }
