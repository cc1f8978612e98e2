package testserver

import (
	"bytes"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Proxy forwards TCP connections to a server, and injects faults on demand.
//
// toxiproxy cannot do what matters most here: drop the reply to one particular request.
//
// A request is whatever one read from the client returns. That works because our clients write
// small requests in one piece, and then wait for the reply. Requests under TLS cannot be matched by
// content.
type Proxy struct {
	t        TB
	upstream string
	ip       string
	port     int

	mu       sync.Mutex
	listener net.Listener // nil while connections are refused
	links    map[*link]bool
	faults   []*fault
	mute     bool          // discard all traffic
	banned   []byte        // if set, discard all traffic of connections whose first request contains this
	full     bool          // close new connections
	delay    time.Duration // applied to all forwarded data
	accepted int
	requests int
	traffic  *bytes.Buffer // nil unless the proxy records
}

// link is one proxied connection. Proxy.mu guards it.
type link struct {
	client *net.TCPConn
	server net.Conn
	first  []byte // the first request
	dead   bool   // discard all traffic
	losing *fault // if set, discard replies until the next request

	held chan struct{} // if set, the latest request is forwarded only once this is closed
}

// fault is a pending instruction to drop one request or reply, or to hold one request.
type fault struct {
	match []byte // the request must contain this
	reply bool   // drop the reply instead of the request
	after After
	hold  chan struct{} // if set, forward the request once this is closed
	taken bool          // a connection is waiting for the reply to drop
	done  bool
}

// After specifies what happens to a connection after a request or reply is dropped.
type After int

const (
	// KeepOpen leaves the connection open, so the client keeps waiting.
	KeepOpen After = iota
	// CloseIt closes the connection to client and server.
	CloseIt
)

// StartProxy starts a proxy for upstream ("127.0.0.1:6379"), with no faults. It stops when the test
// ends.
func StartProxy(t TB, upstream string) *Proxy {
	t.Helper()
	return startProxy(&Proxy{t: t, upstream: upstream, ip: "127.0.0.1"})
}

func startProxy(p *Proxy) *Proxy {
	p.t.Helper()
	p.port, p.links = freePort(p.t), map[*link]bool{}
	p.Heal()
	p.t.Cleanup(p.Refuse)
	return p
}

func (p *Proxy) set(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// Addr returns the address for clients.
func (p *Proxy) Addr() string { return net.JoinHostPort(p.ip, strconv.Itoa(p.port)) }

// Accepted counts the connections so far.
func (p *Proxy) Accepted() (n int) { p.set(func() { n = p.accepted }); return n }

// Requests counts the requests so far, including lost ones. A pipeline counts once, since it is one
// round trip.
func (p *Proxy) Requests() (n int) { p.set(func() { n = p.requests }); return n }

// LoseReply forwards the next request that contains match, and drops its reply. An empty match
// matches any request. If the connection ends before the reply arrives, the fault applies to the
// next such request instead. The returned function reports whether a reply has been dropped.
func (p *Proxy) LoseReply(match string, after After) func() bool {
	return p.arm(&fault{match: []byte(match), reply: true, after: after})
}

// LoseRequest drops the next request that contains match, so that the server never receives it. The
// returned function reports whether a request has been dropped.
func (p *Proxy) LoseRequest(match string, after After) func() bool {
	return p.arm(&fault{match: []byte(match), after: after})
}

// HoldRequest keeps the next request that contains match from the server until resume is called or
// the test ends. isHeld reports whether such a request has arrived.
func (p *Proxy) HoldRequest(match string) (isHeld func() bool, resume func()) {
	hold := make(chan struct{})
	resume = sync.OnceFunc(func() { close(hold) })
	p.t.Cleanup(resume)
	return p.arm(&fault{match: []byte(match), hold: hold}), resume
}

func (p *Proxy) arm(f *fault) func() bool {
	p.set(func() { p.faults = append(p.faults, f) })
	return func() (done bool) { p.set(func() { done = f.done }); return done }
}

// BlackHole discards all traffic on current and new connections, until Heal.
func (p *Proxy) BlackHole() { p.set(func() { p.mute = true }) }

// DropExisting permanently discards all traffic on the current connections, like a firewall that
// has lost its state. New connections work.
func (p *Proxy) DropExisting() {
	p.set(func() {
		for l := range p.links {
			l.dead = true
		}
	})
}

// DropClient discards all traffic on the current and new connections whose first request contains
// match, until Heal.
func (p *Proxy) DropClient(match string) { p.set(func() { p.banned = []byte(match) }) }

func (p *Proxy) discards(l *link) bool {
	return p.mute || (p.banned != nil && bytes.Contains(l.first, p.banned))
}

// TurnAway closes each new connection until Heal is called, like a server at its connection limit.
// Existing connections keep working.
func (p *Proxy) TurnAway() { p.set(func() { p.full = true }) }

// Delay delays the traffic in each direction by d, so that a round trip takes 2d longer.
func (p *Proxy) Delay(d time.Duration) { p.set(func() { p.delay = d }) }

// Reset ends all connections with a TCP reset. New ones are accepted.
func (p *Proxy) Reset() {
	p.set(func() {
		for l := range p.links {
			_ = l.client.SetLinger(0)
		}
	})
	p.HangUp()
}

// HangUp closes all connections cleanly, like a server's idle timeout. Clients notice at their next
// request.
func (p *Proxy) HangUp() {
	p.set(func() {
		for l := range p.links {
			l.close()
		}
	})
}

// Refuse closes all connections and refuses new ones, as if the server were down.
func (p *Proxy) Refuse() {
	p.set(func() {
		if p.listener != nil {
			p.listener.Close()
			p.listener = nil
		}
	})
	p.HangUp()
}

// Heal removes all faults, including those that have not been triggered yet.
func (p *Proxy) Heal() {
	p.t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mute, p.banned, p.full, p.delay, p.faults = false, nil, false, 0, nil
	if p.listener != nil {
		return
	}
	// Retry, because a child that is being forked may still hold the previous listener.
	var l net.Listener
	await(p.t, "the port of a proxy", func() (err error) { l, err = net.Listen("tcp", p.Addr()); return err })
	p.listener = l
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go p.connect(c.(*net.TCPConn))
		}
	}()
}

// Redirect sends new connections to another server and leaves open connections alone, as a load
// balancer does after a failover.
func (p *Proxy) Redirect(upstream string) { p.set(func() { p.upstream = upstream }) }

// connect links a client to the server. If the server is unreachable, it closes the client's
// connection.
func (p *Proxy) connect(client *net.TCPConn) {
	var full bool
	var upstream string
	p.set(func() {
		p.accepted++
		full, upstream = p.full, p.upstream
	})
	if full {
		client.Close()
		return
	}

	server, err := net.DialTimeout("tcp", upstream, 5*time.Second)
	if err != nil {
		client.Close()
		return
	}
	l := &link{client: client, server: server}
	p.set(func() {
		if p.links[l] = true; p.listener == nil {
			l.close()
		}
	})
	go p.pump(l, client, server, l.request)
	p.pump(l, server, client, l.reply)
	p.set(func() { delete(p.links, l) })
}

func (l *link) close() {
	l.client.Close()
	l.server.Close()
}

// end closes the connection, and frees a fault that was waiting for a reply on it.
func (l *link) end() {
	l.close()
	if l.losing != nil {
		l.losing.taken, l.losing = false, nil
	}
}

// pump forwards the data for which passes returns true, until either side closes the connection.
func (p *Proxy) pump(l *link, from, to net.Conn, passes func(p *Proxy, b []byte) bool) {
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		pass, delay := false, time.Duration(0)
		var held chan struct{}
		p.set(func() {
			pass, delay = n > 0 && !l.dead && passes(p, buf[:n]), p.delay
			held, l.held = l.held, nil
			if pass && p.traffic != nil {
				p.traffic.Write(buf[:n])
			}
		})
		if held != nil {
			<-held
		}
		if pass {
			time.Sleep(delay)
			// If this fails, the other pump ends the link, once it has forwarded that side's last data.
			_, _ = to.Write(buf[:n])
		}
		if err != nil {
			p.set(l.end)
			return
		}
	}
}

// request reports whether to forward b from the client to the server.
func (l *link) request(p *Proxy, b []byte) bool {
	p.requests++
	if l.first == nil {
		l.first = bytes.Clone(b)
	}
	if l.losing != nil && l.losing.done {
		l.losing = nil
	}
	i := slices.IndexFunc(p.faults, func(f *fault) bool { return !f.taken && !f.done && bytes.Contains(b, f.match) })
	if p.discards(l) || i < 0 {
		return !p.discards(l)
	}
	f := p.faults[i]
	if f.hold != nil {
		l.held, f.done = f.hold, true
		return true
	}
	if f.reply {
		l.losing, f.taken = f, true
		return true
	}
	l.lose(f)
	return false
}

// reply reports whether to forward data from the server to the client.
func (l *link) reply(p *Proxy, _ []byte) bool {
	if l.losing != nil {
		l.lose(l.losing)
		return false
	}
	return !p.discards(l)
}

func (l *link) lose(f *fault) {
	if f.done = true; f.after == CloseIt {
		l.close()
	}
}
