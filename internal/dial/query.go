package dial

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"
)

// queryFunc looks up host. It calls permit before each exchange with a name server, and skips that server if the result is false.
// The context passed to permit is cancelled when the server has responded.
type queryFunc func(ctx context.Context, host string, permit func(ctx context.Context, server string) bool) ([]net.IPAddr, error)

var errBypassed = errors.New("the name server is unresponsive")

// querySystem is the queryFunc of Go's resolver. It uses a copy of net.DefaultResolver, because a resolver merges concurrent
// lookups of the same host. Where Go delegates to the C library, as on macOS, permit is never called.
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
	exchanges []exchange
}

type exchange struct {
	ctx    context.Context
	server string
	sent   time.Time
}

type answer struct {
	ips []net.IPAddr
	err error
}

// run makes one attempt, without the name servers in bypass.
func (q *queries) run(ctx context.Context, bypass []string) answer {
	ips, err := q.query(ctx, q.host, func(ctx context.Context, server string) bool {
		if slices.Contains(bypass, server) {
			return false
		}

		q.mu.Lock()
		defer q.mu.Unlock()

		q.exchanges = append(q.exchanges, exchange{ctx: ctx, server: server, sent: time.Now()})
		return true
	})

	return answer{ips: ips, err: err}
}

// deliver sends the result of run to answers, unless ctx ends first.
func (q *queries) deliver(ctx context.Context, bypass []string, answers chan<- answer) {
	a := q.run(ctx, bypass)

	select {
	case answers <- a:
	case <-ctx.Done():
	}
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

// untilFailover returns how much longer to wait before a name server can be considered down. Each DNS request is timed
// separately, because a lookup with several search domains can be slow even though the server responds to every request.
func (q *queries) untilFailover() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()

	wait := failoverDelay
	for _, e := range q.exchanges {
		if deadline, ok := e.ctx.Deadline(); ok && e.ctx.Err() == nil {
			wait = min(wait, max(failoverDelay-time.Since(e.sent), time.Until(deadline.Add(-failoverLead))))
		}
	}

	return wait
}
