package dial

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// queryFunc looks up host. It calls permit before each exchange with a name server, and skips that
// server if the result is false. The context passed to permit is cancelled when the server has
// responded.
type queryFunc func(ctx context.Context, host string, permit func(ctx context.Context, server string) bool) ([]net.IPAddr, error)

var errBypassed = errors.New("the name server is unresponsive")

// querySystem is the queryFunc of Go's resolver. It uses a copy of net.DefaultResolver, because a
// resolver merges concurrent lookups of the same host. Where Go delegates to the C library, as on
// macOS, permit is never called.
func querySystem(ctx context.Context, host string, permit func(context.Context, string) bool) ([]net.IPAddr, error) {
	system := net.DefaultResolver
	connect := system.Dial
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}

	r := &net.Resolver{PreferGo: system.PreferGo, StrictErrors: system.StrictErrors}
	r.Dial = func(ctx context.Context, network, server string) (net.Conn, error) {
		if !permit(ctx, server) {
			return nil, errBypassed
		}
		return connect(ctx, network, server)
	}

	ips, err := r.LookupIPAddr(ctx, host)
	if err == nil && len(ips) == 0 {
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}

	return ips, err
}

// queries are the concurrent attempts of one lookup.
type queries struct {
	query queryFunc
	host  string

	mu        sync.Mutex
	exchanges []*exchange
}

// exchange is one DNS request. Its context ends when the server responds or the request times out.
type exchange struct {
	ctx       context.Context
	server    string
	sent      time.Time
	first     bool        // it belongs to the first attempt
	responded atomic.Bool // it ended before its deadline
}

type answer struct {
	ips     []net.IPAddr
	err     error
	servers []string // the name servers that the attempt contacted
}

// run makes one attempt, without the name servers in bypass.
func (q *queries) run(ctx context.Context, first bool, bypass []string) answer {
	var servers []string
	ips, err := q.query(ctx, q.host, func(ctx context.Context, server string) bool {
		if slices.Contains(bypass, server) {
			return false
		}

		// ctx.Err cannot identify a timeout, because the resolver cancels ctx if the socket's
		// deadline fires before the context's.
		e := &exchange{ctx: ctx, server: server, sent: time.Now(), first: first}
		context.AfterFunc(ctx, func() {
			deadline, _ := ctx.Deadline()
			e.responded.Store(time.Now().Before(deadline))
		})

		q.mu.Lock()
		defer q.mu.Unlock()

		q.exchanges, servers = append(q.exchanges, e), append(servers, server)
		return true
	})

	q.mu.Lock() // a cancelled query may still call permit
	defer q.mu.Unlock()

	return answer{ips: ips, err: err, servers: servers}
}

// deliver sends the result of run to answers, unless ctx ends first.
func (q *queries) deliver(ctx context.Context, bypass []string, answers chan<- answer) {
	a := q.run(ctx, false, bypass)

	select {
	case answers <- a:
	case <-ctx.Done():
	}
}

// overtook reports whether a involved a name server that the first attempt has not contacted. That
// happens if an overloaded server refuses a repeated query while it works on the first.
func (q *queries) overtook(a answer) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	return slices.ContainsFunc(a.servers, func(server string) bool {
		return !slices.ContainsFunc(q.exchanges, func(e *exchange) bool { return e.first && e.server == server })
	})
}

// unresponsive returns the name servers for which an attempt is waiting.
func (q *queries) unresponsive() (servers []string) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for _, e := range q.exchanges {
		if e.ctx.Err() == nil {
			servers = append(servers, e.server)
		}
	}

	return servers
}

// untilFailover returns how much longer to wait before a name server can be considered down. Each
// DNS request is timed separately, because a lookup with several search domains can be slow even
// though the server responds to every request. A request that has timed out still counts, because
// the timeout may be shorter than failoverDelay, unless the server has responded to a later one.
func (q *queries) untilFailover() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	wait := failoverDelay
	responsive := map[string]bool{}
	for _, e := range slices.Backward(q.exchanges) {
		if e.responded.Load() {
			responsive[e.server] = true
		}

		pending := e.ctx.Err() == nil
		if deadline, ok := e.ctx.Deadline(); ok && (pending || !responsive[e.server]) {
			wait = min(wait, max(failoverDelay-time.Since(e.sent), time.Until(deadline.Add(-failoverLead))))
		}
	}

	return wait
}
