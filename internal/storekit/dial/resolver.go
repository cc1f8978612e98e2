package dial

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// retryDelay is how long a lookup runs before it is repeated. The delay doubles up to
	// maxRetryDelay.
	retryDelay    = 400 * time.Millisecond
	maxRetryDelay = 2 * time.Second

	// failoverDelay is how long the preferred name server has to respond before another server's
	// answer is accepted. It leaves a request with the default timeout enough time to complete.
	failoverDelay = 3500 * time.Millisecond

	// failoverLead is the most by which a failover may precede the name server timeout in
	// resolv.conf, which defaults to 5 s.
	failoverLead = 5*time.Second - failoverDelay

	// slowResultTTL is how long the result of a slow lookup is reused. Other results are not
	// cached.
	slowResultTTL = 5 * time.Second

	lookupLimit = time.Minute
)

// names is shared by all stores and credential providers, because they depend on the same name
// servers.
var names = newResolver()

// resolver runs one lookup at a time for each host. A lookup outlives the request that started it,
// so that a retry of that request continues to wait instead of starting again at the first name
// server.
type resolver struct {
	query      queryFunc
	configFile string    // the resolv.conf that query follows
	waiting    stopwatch // runs while any dial waits for a lookup

	mu         sync.Mutex
	lookups    map[string]*lookup // the latest for each host
	failedOver bool               // the preferred name server missed failoverDelay, and has not answered since
}

func newResolver() *resolver { return &resolver{query: querySystem, configFile: "/etc/resolv.conf"} }

type lookup struct {
	done chan struct{}

	// The fields below are guarded by resolver.mu until done is closed.
	ips     []net.IPAddr // if err is set, those of the last successful lookup, for comparison only
	err     error
	expires time.Time // zero while the lookup runs
}

// resolve returns the addresses of host. The caller must not modify them.
func (r *resolver) resolve(ctx context.Context, host string) ([]net.IPAddr, error) {
	r.waiting.start()
	defer r.waiting.stop()

	l := r.join(host)
	select {
	case <-l.done:
	case <-ctx.Done():
		err := ctx.Err()
		return nil, &net.DNSError{Name: host, Err: err.Error(), UnwrapErr: err, IsTimeout: IsTimeout(err)}
	}

	if l.err != nil {
		return nil, l.err
	}
	return l.ips, nil
}

// join returns the current lookup of host, and starts one if there is none.
func (r *resolver) join(host string) *lookup {
	r.mu.Lock()
	defer r.mu.Unlock()

	next := &lookup{done: make(chan struct{})}
	if last := r.lookups[host]; last != nil {
		if last.expires.IsZero() || time.Now().Before(last.expires) {
			return last
		}
		next.ips = last.ips
	}

	if r.lookups == nil {
		r.lookups = map[string]*lookup{}
	}
	r.lookups[host] = next
	go r.complete(next, host)

	return next
}

func (r *resolver) complete(l *lookup, host string) {
	defer close(l.done)

	began := time.Now()
	ips, err := r.search(host, l.ips)

	r.mu.Lock()
	defer r.mu.Unlock()

	l.err, l.expires = err, time.Now()
	if err != nil {
		return
	}

	l.ips = ips
	if time.Since(began) >= retryDelay {
		l.expires = l.expires.Add(slowResultTTL)
	}
}

// search looks up host as the system is configured to. While there is no answer, it repeats the
// query in two ways: unchanged, in case a packet was lost, and bypassing the name servers that have
// not responded.
//
// With split-horizon DNS, a later name server may not know the host, or may return the address of a
// different server. A bypassing query therefore never fails the lookup, and its answer has to wait
// for failoverDelay. The exception is an address that is also in previous, which lets a renewal or
// release reconnect quickly.
//
// An unchanged query that overtakes the first one is discarded, because it too may have a later
// name server's answer, unless the name servers rotate.
func (r *resolver) search(host string, previous []net.IPAddr) ([]net.IPAddr, error) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupLimit)
	defer cancel()

	q := &queries{query: r.query, host: host}
	first, repeated, bypassed := make(chan answer, 1), make(chan answer), make(chan answer)
	go func() { first <- q.run(ctx, true, nil) }()

	var fallback []net.IPAddr
	delay := retryDelay
	retry, failover := time.After(delay), time.After(failoverDelay)
	overdue := false

	for {
		select {
		case a := <-first:
			return r.accept(a)

		case a := <-repeated:
			dns, ok := errors.AsType[*net.DNSError](a.err)
			conclusive := a.err == nil || (ok && dns.IsNotFound)
			if conclusive && (!q.overtook(a) || r.rotates()) {
				return r.accept(a)
			}

		case a := <-bypassed:
			if confirmed := intersect(a.ips, previous); len(confirmed) > 0 {
				return confirmed, nil
			}
			if a.err == nil {
				fallback = a.ips
			}

		case <-retry:
			if servers := q.unresponsive(); len(servers) > 0 {
				go q.deliver(ctx, servers, bypassed)
			}
			go q.deliver(ctx, nil, repeated)

			delay = min(2*delay, maxRetryDelay)
			retry = time.After(delay)

		case <-failover:
			if wait := q.untilFailover(); wait > 0 {
				failover = time.After(wait)
			} else {
				overdue = true
			}
		}

		if fallback != nil && r.failOver(overdue) {
			return fallback, nil
		}
	}
}

// rotates reports whether each query starts at another name server, so that none has priority.
func (r *resolver) rotates() bool {
	config, _ := os.ReadFile(r.configFile) // without the file, the default is not to rotate
	for line := range strings.Lines(string(config)) {
		if words := strings.Fields(line); slices.Contains(words, "rotate") && words[0] == "options" {
			return true
		}
	}
	return false
}

// accept returns the answer of a query that bypassed no name server.
func (r *resolver) accept(a answer) ([]net.IPAddr, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.failedOver = false
	return a.ips, a.err
}

// failOver reports whether the preferred name server is considered down. That is remembered, so
// that a store that resolves several hosts in a row waits for failoverDelay only once.
func (r *resolver) failOver(overdue bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.failedOver = r.failedOver || overdue
	return r.failedOver
}

func intersect(ips, others []net.IPAddr) (both []net.IPAddr) {
	for _, ip := range ips {
		if slices.ContainsFunc(others, func(other net.IPAddr) bool { return other.IP.Equal(ip.IP) }) {
			both = append(both, ip)
		}
	}

	return both
}
